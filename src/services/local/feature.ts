import { join } from 'node:path';
import type { AgentConfig } from '../../agent/config/config.ts';
import type { HealthProblem } from '../../api/health.ts';
import {
  type LocalServiceRecord,
  type RegisterRequest,
  type RegistrationRecord,
  SERVICE_MAINT_QUERY,
  SERVICE_MAINT_REQUEST,
  type ServiceMaintRequest,
} from '../../api/local-services.ts';
import type { MaintRecord } from '../../api/maintenance.ts';
import type { OperationHandlers } from '../../api/operations.ts';
import type { LocalService } from '../../api/services.ts';
import { messageOf } from '../../base/errors.ts';
import { AgentChecks } from '../../checks/feature.ts';
import type { CheckSpec } from '../../checks/spec.ts';
import type { QueryEvent } from '../../events/event.ts';
import type { Feature } from '../../feature/feature.ts';
import type { RestartState, StartupHost } from '../../feature/host.ts';
import { oneLine } from '../../log/log-rate-limit.ts';
import { answerMaintQuery } from '../../maintenance/feature.ts';
import { startTimer, type Timer } from '../../system/timers.ts';
import { withServicesTag } from '../config.ts';
import { checkProblem, serviceProblems, worstCheck } from './health.ts';
import { type ConfiguredServices, expiryOf, ServiceRegistry } from './registry.ts';
import { assignCheck, type ServiceSpec } from './spec.ts';
import { ServiceStore } from './store.ts';

/**
 * The file in the state directory that stores the registered services, and records which services are in maintenance
 * mode.
 */
const FILE = 'registered-services.json';
/**
 * The maximum delay of the expiry timer. Expiry times are rechecked at least this often, because the wall clock can be
 * changed.
 */
const MAX_EXPIRY_WAIT_MS = 30_000;

/**
 * Manages the services of this host. Combines the configuration, registrations, checks and maintenance, and publishes
 * the result. Create this feature before the node, so that the node's first announcement includes the services.
 */
export class HostServices implements Feature {
  readonly operations = {
    'local-services': () => ({ node: this.#node, services: this.#list() }),
    'service-register': (request) => this.#register(request),
    'service-deregister': ({ id }) => this.#deregister(id),
    'service-maint': (request) => this.#setMaintenance(request),
  } satisfies Partial<OperationHandlers>;
  readonly queries = {
    [SERVICE_MAINT_QUERY]: (query: QueryEvent) =>
      answerMaintQuery(this.#host, query, SERVICE_MAINT_REQUEST, (request) => {
        // Return only the first instance's record, because a query response is small. The other records differ only in
        // their ID.
        const [first] = this.#setMaintenance(request);
        return { ...(first as MaintRecord), service: request.service };
      }),
  };
  /**
   * The agent's checks. This feature creates the checks for two reasons. First, registrations add checks. Second, a
   * check that belongs to a service has a different effect from a check of the whole host.
   */
  readonly checks: AgentChecks;
  readonly #host: StartupHost;
  readonly #node: string;
  readonly #store: ServiceStore;
  readonly #registry: ServiceRegistry;
  #expiryTimer: Timer | undefined;
  #publishError: string | undefined;

  constructor(host: StartupHost) {
    const config = host.config();
    const { state_dir: directory } = config.values;
    const log = (level: 'INFO' | 'WARN', text: string): void => host.log.write(level, 'agent', oneLine(text));
    this.#host = host;
    this.#node = config.nodeName;
    this.#store = new ServiceStore(directory === '' ? '' : join(directory, FILE), (text) =>
      log('WARN', text),
    );
    const saved = this.#store.read(host.restartState?.['registered-services']);
    const onMaintenance = (text: string, by?: string): void => {
      log('INFO', `Maintenance ${text}`);
      host.history.maint(text, by);
    };
    const now = (): number => host.now().getTime();
    this.#registry = new ServiceRegistry({ now, log, onMaintenance }, configuredIn(config), saved);
    if (saved.registrations.length + saved.maintenance.length > 0) this.#store.save(this.#registry.saved);
    this.checks = new AgentChecks(host, this.#checkSpecs());
    this.checks.onChange(() => this.#publish());
    this.#publish();
    this.#scheduleExpiry();
  }

  async prepareReload(config: AgentConfig): Promise<void> {
    this.#host.localServices.check(this.#withHealth(this.#registry.preview(configuredIn(config))));
  }

  reload(config: AgentConfig): void {
    this.#registry.reconfigure(configuredIn(config));
    this.#commit();
  }

  /**
   * Runs the checks again after a job; see `Checks.recheck`. A check is ignored if all of the check's services are in
   * maintenance mode, because an operator may have stopped those services.
   */
  recheck(until: AbortSignal): () => readonly string[] {
    const isInService = (id: string): boolean => !this.#registry.maintenance.has(id);
    return this.checks.recheck(until, ({ services }) => services?.some(isInService) ?? true);
  }

  hasChecks(): boolean {
    return this.checks.verdicts().size > 0;
  }

  problems(): readonly HealthProblem[] {
    const verdicts = this.checks.verdicts();
    const failing = this.#registry.all.filter(
      (service) => worstCheck(service, verdicts).verdict === 'failing',
    );
    const ids = new Set(failing.map(({ definition }) => definition.id));
    const problems = this.#list().flatMap((service) => serviceProblems(service, ids.has(service.id)));
    if (this.#publishError === undefined) return problems;
    const text = `the other members have outdated information about the services of this host: ${this.#publishError}`;
    const next = 'make the tags of this node smaller, and then reload the agent';
    return [{ what: 'service', severity: 'critical', text, next }, ...problems];
  }

  finalRestartState(): RestartState {
    return { 'registered-services': this.#registry.saved };
  }

  stop(): void {
    clearTimeout(this.#expiryTimer);
    this.#store.flush();
  }

  #register(request: RegisterRequest): RegistrationRecord {
    const checksBefore = this.#checkSpecs();
    const ownCheck = () => this.#registry.registrations.get(request.id ?? request.name)?.ownCheck;
    const previousCheck = ownCheck();
    const result = this.#registry.register(request, (services) => {
      const { protocol } = this.#host.config().values;
      withServicesTag(services, this.#host.tags.current, protocol);
    });
    if (result.outcome === 'renewed') {
      if (result.expires !== undefined) this.#store.saveSoon(() => this.#registry.saved);
      return { node: this.#node, ...result, notes: [] };
    }
    // If the check's target has changed, the check tests a different process. Discard the previous result.
    if (previousCheck !== undefined && previousCheck.target !== ownCheck()?.target)
      this.checks.replace(this.#checkSpecs().filter(({ name }) => name !== previousCheck.name));
    this.#commit();
    const notes = checksBefore
      .filter(({ services }) => services === undefined)
      .filter(({ name, hasExplicitTag }) => request.checks?.includes(name) && !hasExplicitTag)
      .map(
        ({ name }) =>
          `the check '${name}' now affects only this service; it affects the whole host again when the service is deregistered`,
      );
    return { node: this.#node, ...result, notes: [...notes, ...this.#unsavedNotes('the registration')] };
  }

  #deregister(id: string): RegistrationRecord {
    this.#registry.deregister(id);
    this.#commit();
    return { node: this.#node, id, outcome: 'deregistered', notes: [] };
  }

  #setMaintenance(request: ServiceMaintRequest): readonly MaintRecord[] {
    const ids = this.#registry.setMaintenance(request);
    this.#commit();
    return ids.map((id) => this.#maintRecord(id));
  }

  #maintRecord(id: string): MaintRecord {
    const maintenance = this.#registry.maintenance.get(id);
    if (maintenance === undefined) return { node: this.#node, service: id, on: false, notes: [] };
    const { id: service, ...facts } = maintenance;
    return { node: this.#node, service, on: true, ...facts, notes: this.#unsavedNotes('maintenance mode') };
  }

  #unsavedNotes(subject: string): readonly string[] {
    const why = this.#store.whyUnsaved;
    return why === undefined ? [] : [`${subject} will be lost when the agent stops: ${why}`];
  }

  #list(): readonly LocalServiceRecord[] {
    const { all, registrations, maintenance } = this.#registry;
    const verdicts = this.checks.verdicts();
    const records = this.checks.operations.checks();
    return all.map((service): LocalServiceRecord => {
      const { id, name } = service.definition;
      const registration = registrations.get(id);
      const problem = checkProblem(service, verdicts, records);
      return {
        id,
        name,
        source: registration === undefined ? 'configuration' : 'registration',
        checks: service.checks,
        ...(problem !== undefined && { check_problem: problem }),
        ...(registration && expiryOf(registration)),
        ...(maintenance.has(id) && { maintenance: this.#maintRecord(id) }),
      };
    });
  }

  #checkSpecs(): readonly CheckSpec[] {
    const { all, registrations } = this.#registry;
    return [
      ...this.#host.config().checks.map(({ spec }) => spec),
      ...[...registrations.values()].flatMap(({ ownCheck }) => ownCheck ?? []),
    ].map((check) => assignCheck(check, all));
  }

  /**
   * Saves and applies a change to the registry. The services are published as a side effect of replacing the checks.
   */
  #commit(): void {
    this.#store.save(this.#registry.saved);
    this.checks.replace(this.#checkSpecs());
    this.#scheduleExpiry();
  }

  #withHealth(services: readonly ServiceSpec[]): readonly LocalService[] {
    const verdicts = this.checks.verdicts();
    const { maintenance } = this.#registry;
    return services.map((service) => ({
      definition: service.definition,
      health: maintenance.has(service.definition.id) ? 'maintenance' : worstCheck(service, verdicts).verdict,
    }));
  }

  #publish(): void {
    try {
      this.#host.localServices.publish(this.#withHealth(this.#registry.all));
      this.#publishError = undefined;
    } catch (error) {
      this.#publishError = messageOf(error);
      this.#host.log.write('ERR', 'agent', oneLine(`Cannot announce the services: ${this.#publishError}`));
    }
  }

  #scheduleExpiry(): void {
    clearTimeout(this.#expiryTimer);
    const waitMs = this.#registry.nextExpiry - this.#host.now().getTime();
    if (waitMs === Infinity) return;
    this.#expiryTimer = startTimer(
      () => (this.#registry.expire() ? this.#commit() : this.#scheduleExpiry()),
      Math.max(0, Math.min(waitMs, MAX_EXPIRY_WAIT_MS)),
    ).unref();
  }
}

function configuredIn({ services, checks }: AgentConfig): ConfiguredServices {
  return { services, checkNames: checks.map(({ spec }) => spec.name) };
}
