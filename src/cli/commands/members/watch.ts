// `members --watch`: redraws the list on every change until interrupted, and reconnects if the connection is lost.

import { messageOf } from '../../../base/errors.ts';
import type { MemberInfo, MemberStatus } from '../../../events/event.ts';
import type { MemberFilter } from '../../../servers/rpc/protocol.ts';
import { sleep } from '../../../system/timers.ts';
import { type AgentClient, type CommandContext, EXIT, failure } from '../../command.ts';
import type { FlagValues, OutputFormat, RPC_FLAGS } from '../../flags.ts';
import { compactJson, type Json } from '../../format.ts';
import { untilAborted } from '../../until-aborted.ts';
import { drawMembers, LiveScreen, type WatchState } from './screen.ts';
import { membersJson, membersText } from './table.ts';

/**
 * The interval between polls of the member list. The list is also fetched immediately when the agent reports a change.
 */
const REFRESH_MS = 1000;
/** Minimum interval between two updates. */
const QUIET_MS = 100;
const RETRY_MS = 1000;

export interface WatchRequest {
  readonly flags: FlagValues<typeof RPC_FLAGS>;
  readonly filter: MemberFilter;
  readonly format: OutputFormat;
  readonly detailed: boolean;
}

/** Displays the member list, either on a terminal or through a pipe. */
interface View {
  show(state: WatchState): void;
  close(): void;
}

/** Watches until interrupted, then exits 0. Fails if the agent was never reached. */
export async function watchMembers(request: WatchRequest, context: CommandContext): Promise<number> {
  const quit = new AbortController();
  const over = AbortSignal.any([context.interrupted(), context.out.broken, quit.signal]);
  const first = await context.connect(request.flags);
  const changes = new StatusChanges();
  let members: readonly MemberInfo[];
  try {
    members = await first.membersFiltered(request.filter);
  } catch (error) {
    await first.close();
    throw failure(`Error retrieving members: ${messageOf(error)}`, error);
  }
  const view = viewFor(request, context, () => quit.abort());
  const show = (lost: string | undefined): void => view.show({ members, lost, since: changes.since });
  const learn = (now: readonly MemberInfo[]): void => {
    changes.note(now);
    members = now;
    show(undefined);
  };
  try {
    learn(members);
    let client: AgentClient | undefined = first;
    while (!over.aborted) {
      try {
        client ??= await context.connect(request.flags);
        await follow(client, request.filter, learn, over);
      } catch (error) {
        show(messageOf(error));
      }
      await client?.close();
      client = undefined;
      if (!over.aborted) await sleep(RETRY_MS, { signal: over });
    }
    return EXIT.ok;
  } finally {
    view.close();
    quit.abort();
  }
}

/** Polls the agent over one connection. Returns when the `over` signal aborts, and throws if the connection fails. */
async function follow(
  client: AgentClient,
  filter: MemberFilter,
  learn: (members: readonly MemberInfo[]) => void,
  over: AbortSignal,
): Promise<void> {
  let wake = new AbortController();
  const events = await client.stream('member-join,member-leave,member-failed,member-update,member-reap');
  const ended = (async () => {
    try {
      for await (const _ of untilAborted(events, over)) wake.abort();
    } catch {
      // Ignore the error here, because the next request also fails and reports the error.
    }
    wake.abort();
  })();
  while (!over.aborted) {
    learn(await client.membersFiltered(filter));
    await sleep(QUIET_MS, { signal: over });
    await sleep(REFRESH_MS, { signal: AbortSignal.any([over, wake.signal]) });
    wake = new AbortController();
  }
  await ended;
}

class StatusChanges {
  readonly #status = new Map<string, MemberStatus>();
  readonly #since = new Map<string, number>();
  #seen = false;

  get since(): ReadonlyMap<string, number> {
    return this.#since;
  }

  note(members: readonly MemberInfo[]): void {
    const names = new Set(members.map(({ name }) => name));
    for (const name of this.#status.keys()) {
      if (names.has(name)) continue;
      this.#status.delete(name);
      this.#since.delete(name);
    }
    for (const { name, status } of members) {
      if (this.#seen && this.#status.get(name) !== status) this.#since.set(name, performance.now());
      this.#status.set(name, status);
    }
    this.#seen = true;
  }
}

function viewFor(request: WatchRequest, context: CommandContext, quit: () => void): View {
  const { out, screen } = context;
  if (screen.interactive && request.format === 'text') {
    const live = new LiveScreen(screen, out, quit);
    const hidesInternalTags = !request.detailed && context.program !== 'serf';
    return {
      show: (state) =>
        live.draw((size) => drawMembers(state, request.detailed, size, screen.colours, hidesInternalTags)),
      close: () => live.close(),
    };
  }
  let last: string | undefined;
  return {
    show: ({ members, lost }) => {
      const text =
        request.format === 'json'
          ? compactJson(snapshot(members, lost))
          : membersText(members, request.detailed, context.program === 'serf');
      // Print only changes. Otherwise, each poll would print the same member list or the same connection error again,
      // once per second.
      const key = `${lost ?? ''}\n${text}`;
      if (key === last) return;
      last = key;
      if (lost !== undefined) out.error(`Agent disconnected, retrying: ${lost}`);
      if (lost === undefined || request.format === 'json') out.line(text);
      if (request.format === 'text' && lost === undefined) out.line('');
    },
    close: () => undefined,
  };
}

/** One line of `--watch --json`. */
function snapshot(members: readonly MemberInfo[], lost: string | undefined): Json {
  return { ...(membersJson(members) as { readonly [key: string]: Json }), lost: lost ?? null };
}
