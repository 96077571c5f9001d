import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { InstanceStatus, ServiceInstance } from '../../../api/services.ts';
import { answer, openService, services, shownServices, stale } from '../data/state.ts';
import {
  endpointOf,
  INSTANCE_LABELS,
  instancesInOrder,
  type ServiceSummary,
  shapeOf,
} from '../model/services.ts';
import { Catalog, MemberLink, More, NoMatch, PAGE_SIZE } from './list-parts.tsx';
import { StatusIcon } from './status-icon.tsx';

/** One row per service. Clicking a row lists the instances of the service. */
export function ServiceList(): JSX.Element {
  const all = shownServices.value;
  const [limit, setLimit] = useState(PAGE_SIZE);
  // The expanded service stays visible even if its position in the list is past the row limit.
  const rows = all.filter(({ name }, index) => index < limit || name === openService.value);
  return (
    <Catalog title="Services" hint="Service, member, address, tag">
      {all.length === 0 && <EmptyList />}
      <ul>
        {rows.map((service) => (
          <Service key={service.name} service={service} />
        ))}
      </ul>
      <More hidden={all.length - rows.length} show={() => setLimit(limit + PAGE_SIZE)} />
    </Catalog>
  );
}

function EmptyList(): JSX.Element {
  if (services.value.length > 0) return <NoMatch what="services" total={services.value.length} />;
  if (answer.value === undefined || stale.value)
    return <p class="nobody">Waiting for the services from the agent.</p>;
  return (
    <p class="nobody">
      No member has a service. Define services under <code>services</code> in the configuration, or set a{' '}
      <code>role</code> tag.
    </p>
  );
}

function countLabelOf(status: InstanceStatus, count: number): string {
  const number = count.toLocaleString('en');
  if (status === 'failed') return `${number} on ${count === 1 ? 'a failed member' : 'failed members'}`;
  return `${number} ${status === 'maintenance' ? 'in maintenance' : status}`;
}

function Service({ service }: { service: ServiceSummary }): JSX.Element {
  const { name, healthy, total, counts, worst, instances } = service;
  const isOpen = openService.value === name;
  const problems = counts.filter(([status]) => status !== 'passing');
  return (
    <li>
      <button
        type="button"
        class={healthy === 0 ? 'service down' : 'service'}
        data-service={name}
        aria-expanded={isOpen}
        onClick={() => {
          openService.value = isOpen ? '' : name;
        }}
      >
        <StatusIcon shape={shapeOf(worst)} />
        <b class="name">{name}</b>
        <span class="healthy">
          {healthy.toLocaleString('en')} of {total.toLocaleString('en')} healthy
        </span>
        <span class="shares" aria-hidden="true">
          {counts.map(([status, count]) => (
            <i key={status} class={status} style={{ flexGrow: count }} />
          ))}
        </span>
        <span class="problems">
          {problems.map(([status, count]) => (
            <span key={status} class={status}>
              {countLabelOf(status, count)}{' '}
            </span>
          ))}
        </span>
      </button>
      {isOpen && <Instances instances={instances} />}
    </li>
  );
}

function Instances({ instances }: { instances: readonly ServiceInstance[] }): JSX.Element {
  const [limit, setLimit] = useState(PAGE_SIZE);
  return (
    <div class="instances">
      <ul>
        {instancesInOrder(instances)
          .slice(0, limit)
          .map((instance) => (
            <Instance key={`${instance.id} ${instance.node}`} instance={instance} />
          ))}
      </ul>
      <More hidden={instances.length - limit} show={() => setLimit(limit + PAGE_SIZE)} />
    </div>
  );
}

function Instance({ instance }: { instance: ServiceInstance }): JSX.Element {
  const { id, name, node, status, tags, source } = instance;
  return (
    <li class="instance">
      <StatusIcon shape={shapeOf(status)} />
      <span>
        <MemberLink name={node} />
        {source === 'service' && id !== name && <span class="quiet"> {id}</span>}
      </span>
      <span class={`status ${status}`}>{INSTANCE_LABELS[status]}</span>
      <span class="address">{endpointOf(instance)}</span>
      <span class="labels">
        {source === 'role' && <span class="quiet">from the role tag</span>}
        {tags.map((tag) => (
          <span key={tag} class="chip">
            {tag}
          </span>
        ))}
      </span>
    </li>
  );
}
