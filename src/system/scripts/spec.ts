export interface ProgramUser {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
}

export interface EnvironmentRule {
  /** The only variables inherited from the agent. If undefined, all variables except secrets are inherited. */
  readonly inherit: readonly string[] | undefined;
  readonly set: ReadonlyMap<string, string>;
}

/** How a program is started and stopped. Times are in milliseconds; 0 means no limit. */
export interface ProgramSpec {
  /** The program and its arguments. */
  readonly command: readonly string[];
  /** The command as written in the configuration. */
  readonly shown: string;
  /** The user that the program runs as. Defaults to the agent's user. */
  readonly user: ProgramUser | undefined;
  /** The program's working directory. Defaults to the agent's. */
  readonly directory: string | undefined;
  readonly environment: EnvironmentRule;
  readonly timeoutMs: number;
  readonly stopGraceMs: number;
}

export interface NamedProgram extends ProgramSpec {
  /** Identifies the program in the log and in the run history. */
  readonly name: string;
  /** Identifies the configuration, so that a reload can detect whether the program has changed. */
  readonly fingerprint: string;
}
