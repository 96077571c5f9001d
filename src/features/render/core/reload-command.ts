// Everything that reeve concludes from the text of a reload command. No other file inspects that text.

const RELOAD_VERB = /^(?:try-)?(?:reload|restart|reload-or-restart)$/;
const UNIT_NAME = /^\w[\w:.@-]*$/;
/** Any other option may select another service manager, as `--user` does. */
const IGNORED_OPTIONS = ['-q', '--quiet', '--no-block', '--no-ask-password', '--system', '--'];
/** Other wrappers, such as ssh and docker, may run the command on another system. */
const LOCAL_WRAPPER = /^(?:sudo|timeout|.*\.sh)$/;
const NEUTRAL_WORD = /^(?:sudo|timeout|-.*|[\d.]+[sm]?)$/;
/** `SCRIPT --reload NGINX CONFIG PREFIX DIRECTIVES` precedes the reload command. */
const NGINX_SCRIPT_WORDS = 6;

export interface ReloadCommand {
  /** The local units that the command reloads or restarts with systemctl. */
  readonly units: readonly string[];
  /** What runs in place of systemctl. A wrapper may avoid the reload, and a script may read `REEVE_OLD`. */
  readonly wrapper: 'none' | 'script' | 'other';
  /** True if systemctl returns before the reload has begun. */
  readonly returnsEarly: boolean;
  /**
   * Whether one run can serve several files. With `nginx-script`, that also depends on the text of the script. An unknown
   * wrapper shares nothing, because it or a program that it calls may act on `REEVE_TARGET`.
   */
  readonly sharing: 'always' | 'nginx-script' | 'never';
}

export function classifyReload(argv: readonly string[] = []): ReloadCommand {
  const names = argv.map((word) => word.slice(word.lastIndexOf('/') + 1));
  const [first = ''] = names;
  const start = names.indexOf('systemctl');
  const [verb = '', ...units] = argv.slice(start + 1).filter((word) => !IGNORED_OPTIONS.includes(word));
  const isLocal = start === 0 || (start > 0 && LOCAL_WRAPPER.test(first));
  const hasNginxScript = argv[1] === '--reload';
  const program = names
    .slice(hasNginxScript ? NGINX_SCRIPT_WORDS : 0)
    .find((word) => !NEUTRAL_WORD.test(word));
  const wrapper = first.endsWith('.sh') ? 'script' : 'other';
  const sharing = hasNginxScript ? 'nginx-script' : 'always';
  return {
    units: isLocal && RELOAD_VERB.test(verb) && units.every((unit) => UNIT_NAME.test(unit)) ? units : [],
    wrapper: start === 0 ? 'none' : wrapper,
    returnsEarly: argv.includes('--no-block'),
    sharing: program === 'systemctl' ? sharing : 'never',
  };
}

export interface UnitKind {
  readonly isNginx: boolean;
  /** False for a second instance, such as nginx@standby, which does not use the default configuration. */
  readonly isDefaultNginx: boolean;
  readonly isHaproxy: boolean;
}

/** Takes a name instead of a command, because a stored record of a reload has only the unit's name. */
export function classifyUnit(unit: string): UnitKind {
  return {
    isNginx: /nginx|openresty/.test(unit),
    isDefaultNginx: /^(?:nginx|openresty)(?:\.service)?$/.test(unit),
    isHaproxy: unit.includes('haproxy'),
  };
}
