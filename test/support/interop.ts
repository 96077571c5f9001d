import { describe } from 'vitest';
import { needs, programPath } from './machine.ts';

/** The path of `serf`, from `SERF_BIN` or the PATH. It is undefined if Serf is not installed. */
export const SERF_BIN: string | undefined = process.env['SERF_BIN'] ?? programPath('serf');

/** The path of `haproxy`, or undefined if HAProxy is not installed. */
export const HAPROXY_BIN: string | undefined = programPath('haproxy');

/** The path of Chromium or a compatible browser. `CHROMIUM_BIN` overrides the search of the PATH. */
export const CHROMIUM_BIN: string | undefined =
  process.env['CHROMIUM_BIN'] ??
  programPath('chromium') ??
  programPath('chromium-browser') ??
  programPath('google-chrome');

/** The path of `prometheus`, or undefined if Prometheus is not installed. */
export const PROMETHEUS_BIN: string | undefined = programPath('prometheus');

function describeWith(program: string, path: string | undefined, more = needs()) {
  const options = path === undefined ? needs({ program }) : more;
  return (title: string, suite: () => void): void => void describe(title, options, suite);
}

/**
 * Defines a suite that needs `serf`. If Serf is not installed, the suite is skipped and the summary gives the reason.
 * With `REEVE_REQUIRE_INTEROP=1` a skip fails the run.
 */
export const describeWithSerf = describeWith('serf', SERF_BIN);

/** Like `describeWithSerf`, for tests that need `haproxy`. */
export const describeWithHaproxy = describeWith('haproxy', HAPROXY_BIN);

/** Like `describeWithSerf`, for tests that need a browser. */
export const describeWithChromium = describeWith('chromium', CHROMIUM_BIN, needs('/proc'));

/** Like `describeWithSerf`, for tests that need `prometheus`. */
export const describeWithPrometheus = describeWith('prometheus', PROMETHEUS_BIN);
