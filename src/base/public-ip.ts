import { anyOf } from './regexp.ts';

const { raw } = String;

/** The blocks that the Internet does not route. A pattern is used because every datagram of a plain cluster is tested. */
const NOT_ROUTED = new RegExp(
  `^(?:${anyOf(
    raw`(?:0|10|127|169\.254|192\.168|192\.0\.0)\.`, // 10.0.0.1
    raw`172\.(?:1[6-9]|2\d|3[01])\.`, // 172.16.0.0/12
    raw`100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.`, // 100.64.0.0/10
    raw`198\.1[89]\.`, // 198.18.0.0/15
    raw`2[45]\d\.`, // 240.0.0.0/4
    'f[c-e]..:', // fd00::1, fe80::1
    '::1?$',
  )})`,
);

/** True if the Internet can route the address. `ip` is in canonical form, as `ipText` returns it. */
export function isPublicIp(ip: string): boolean {
  return ip !== '' && !NOT_ROUTED.test(ip);
}
