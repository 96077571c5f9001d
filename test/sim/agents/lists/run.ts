import type { ScriptCall } from '../programs.ts';

/** One line of a script's input. */
export interface Line {
  readonly name: string;
  readonly address: string;
  readonly role: string;
}

/** A handler's run on a member event, as its script sees it. */
export interface Run {
  readonly handler: string;
  readonly type: string;
  readonly isCatchUp: boolean;
  readonly lines: readonly Line[];
}

/** The script's first argument is the handler's name. */
export function runOf({ args: [handler = ''], env, input }: ScriptCall): Run {
  const rows = Buffer.from(input).toString().trimEnd().split('\n');
  const lines = rows.map((row) => {
    const [name = '', address = '', role = ''] = row.split('\t');
    return { name, address, role };
  });
  return { handler, type: env.get('SERF_EVENT') ?? '', isCatchUp: env.has('REEVE_EVENT_CATCH_UP'), lines };
}

export const eventOf = ({ type, isCatchUp }: Run): string => (isCatchUp ? `catch-up ${type}` : type);

export const describeRun = (run: Run): string =>
  `${run.handler} on ${eventOf(run)} of ${run.lines.map(({ name }) => name)}`;
