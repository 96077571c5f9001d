import { USAGE_MESSAGES, type UsageReport } from '../../api/serving.ts';
import { escapeLineForTerminal } from '../../base/terminal-escape.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';

/** The member waits up to 2 s for its balancers. */
const TIMEOUT_MS = 2_500;
const MAX_SENTENCES = 16;
const MAX_SENTENCE_CHARS = 600;

/** Asks a live member what its balancers say about it. Resolves to undefined if the member does not answer. */
export async function askUsage(
  { topics }: Pick<FeatureHost, 'topics'>,
  node: string,
): Promise<UsageReport | undefined> {
  try {
    const reply = await topics
      .requests(USAGE_MESSAGES)
      .ask(node, 'drain-usage', {}, { timeoutMs: TIMEOUT_MS });
    const sentences = reply.sentences.slice(0, MAX_SENTENCES);
    return {
      ...reply,
      sentences: sentences.map((text) => escapeLineForTerminal(text.slice(0, MAX_SENTENCE_CHARS))),
    };
  } catch {
    return undefined;
  }
}
