import { describe } from 'vitest';
import { needs, programPath } from './machine.ts';

/** The real `serf` to test against: `SERF_BIN`, or the one on the PATH; undefined when there is none. */
export const SERF_BIN: string | undefined = process.env['SERF_BIN'] ?? programPath('serf');

/** The real `haproxy`; undefined when there is none. */
export const HAPROXY_BIN: string | undefined = programPath('haproxy');

/** Debian's Chromium, or another browser of its kind; `CHROMIUM_BIN` names one elsewhere. */
export const CHROMIUM_BIN: string | undefined =
  process.env['CHROMIUM_BIN'] ??
  programPath('chromium') ??
  programPath('chromium-browser') ??
  programPath('google-chrome');

/** The real `prometheus`; undefined when there is none. */
export const PROMETHEUS_BIN: string | undefined = programPath('prometheus');

function describeWith(program: string, path: string | undefined, more = needs()) {
  const options = path === undefined ? needs({ program }) : more;
  return (title: string, suite: () => void): void => void describe(title, options, suite);
}

/**
 * `describe` for tests that need the real `serf`: without one they are skipped, and the run says why at its end.
 * With `REEVE_REQUIRE_INTEROP=1` a skip fails the run.
 */
export const describeWithSerf = describeWith('serf', SERF_BIN);

/** The same for tests that need the real `haproxy`. */
export const describeWithHaproxy = describeWith('haproxy', HAPROXY_BIN);

/** The same for tests that look at pages. */
export const describeWithChromium = describeWith('chromium', CHROMIUM_BIN, needs('/proc'));

/** The same for tests that need the real `prometheus`. */
export const describeWithPrometheus = describeWith('prometheus', PROMETHEUS_BIN);
