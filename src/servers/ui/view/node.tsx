import type { JSX } from 'preact';
import { answer, health, isDisconnected, ownProblems } from '../data/state.ts';
import { countOf } from '../model/format.ts';
import { endpointOf } from '../model/services.ts';
import { StatusIcon } from './status-icon.tsx';

export function ThisNode(): JSX.Element {
  const well = isDisconnected.value ? undefined : health.value;
  const self = answer.value?.members.find((member) => member.self);
  const problems = well === undefined ? [] : ownProblems.value;
  return (
    <section class="node" aria-labelledby="node-title">
      <h2 id="node-title">This node</h2>
      {isDisconnected.value && (
        <p class="quiet">
          <StatusIcon shape="warning" />
          <span>Its health is unknown while the page has no access to the agent.</span>
        </p>
      )}
      {well !== undefined && problems.length === 0 && (
        <p>
          <StatusIcon shape="alive" />
          <span>
            <b>{answer.value?.node}</b> is healthy
            {well.score > 0 && `, but slow at times (score ${well.score})`}.
          </span>
        </p>
      )}
      {problems.length > 0 && (
        <p class={well?.status}>
          <StatusIcon shape="warning" />
          <span>
            <b>{answer.value?.node}</b> has {countOf(problems.length, 'problem')}.
          </span>
        </p>
      )}
      {self !== undefined && (
        <p class="quiet facts">
          {endpointOf(self)} {self.agent}
        </p>
      )}
    </section>
  );
}
