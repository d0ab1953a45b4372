import { MqError, messageOf } from '../../../base/errors.ts'
import type { Estimates } from '../../../base/heap-budget.ts'
import type { Clock, Logger, Random } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { SparseLog } from '../../../base/sparse-log.ts'
import { StepJobs } from '../../../base/steps.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { QueueEngine } from '../../../broker/queues/queue-engine.ts'
import { HOST_FLAGS, type HostEntry } from '../../../protocol/catalogue/hosts.ts'
import { routeDeadLetter } from './dead-letters.ts'
import { DirectReplies } from './direct-replies.ts'
import { HOST_BYTES } from './estimates.ts'
import { DEFAULT_SETTINGS, type HostParts, HostState } from './host-state.ts'
import { HostTraffic } from './host-traffic.ts'
import { MessageFormats } from './message-formats.ts'
import { QueueRates } from './queue-rates.ts'
import { changedHost } from './rules/host-settings.ts'
import type { Change } from './types/change.ts'
import type { HostConnection } from './types/clients.ts'
import { DEFAULT_HOST, type HostSettings } from './types/definitions.ts'
import { HostError } from './types/host-error.ts'
import type { HostExtension } from './types/host-extension.ts'
import { isEqual } from './types/table.ts'
import { VirtualHost } from './virtual-host.ts'

/** Marks the changes of virtual hosts in the engine's journal. */
const DEFINITION_KIND = 1

interface HostsParts extends Pick<HostParts, 'memory' | 'useJms' | 'useQueueRules'> {
  readonly engine: QueueEngine
  readonly clock: Clock
  readonly log: Logger
  readonly random: Random
  readonly scope: Scope
}

/** The virtual hosts of this broker group, and their link to the queue engine. See docs/internals/exchanges.md. */
export class VirtualHosts {
  readonly formats = new MessageFormats()
  readonly estimates: Estimates = {
    definitions: () => this.#parts.engine.state.memoryBytes + this.#parts.bytes.definitions,
    bindings: () => this.#parts.bytes.bindings,
  }
  readonly rates: QueueRates
  readonly traffic = new HostTraffic()
  readonly replies: DirectReplies
  extension: HostExtension | undefined
  /** Set by `HostDirectory`, for the hosts that belong to another group. */
  isHidden: (name: string) => boolean = () => false
  readonly #parts: HostParts & HostsParts
  readonly #hosts = new Map<string, VirtualHost>()
  /** Also those that clients do not see. */
  readonly stored: ReadonlyMap<string, VirtualHost> = this.#hosts
  /** Hosts whose queues are being deleted. Clients do not see them. */
  readonly #closing = new WeakSet<VirtualHost>()

  constructor(parts: HostsParts) {
    const { engine } = parts
    this.replies = new DirectReplies(parts.random)
    this.rates = new QueueRates({
      ...parts,
      totals: () => engine.totals,
      countsOf: (queue) => this.#hostOf(queue).queues.statusOf(queue),
    })
    this.#parts = {
      ...parts,
      bytes: { definitions: 0, bindings: 0 },
      formats: this.formats,
      rates: this.rates,
      traffic: this.traffic,
      log: new SparseLog(parts.log, parts.clock),
      jobs: new StepJobs(parts.clock),
      emptied: (host, exchange) => this.#emptied(host, exchange),
      extension: () => this.extension,
      record: (host, change) => {
        const text = JSON.stringify([host, change])
        engine.define(DEFINITION_KIND, text)
        this.#apply(text)
      },
    }
    this.#clear()
    parts.scope.onClose(() => this.#parts.jobs.cancel())
    engine.owner = {
      rulesOf: (queue) => this.#hostOf(queue).state.rules.rulesOf(queue),
      deadLetter: (queue, message, death) => routeDeadLetter(this.#hostOf(queue), queue, message, death),
    }
    engine.addDefinitions({
      kind: DEFINITION_KIND,
      apply: (text) => this.#apply(text),
      clear: () => this.#clear(),
      restate: () => this.#restate(),
    })
    engine.listen({
      serving: (isElected) => this.#takeOver(isElected),
      created: () => void this.traffic.queuesCreated++,
      deleted: (queue) => {
        this.traffic.queuesDeleted++
        const host = this.#hosts.get(queue.shape.space)
        host?.queues.deleted(queue)
        host?.bindings.queueDeleted(queue.name)
        this.rates.forget(queue)
      },
    })
  }

  all(): VirtualHost[] {
    return [...this.#hosts.values()].filter(({ name }) => this.find(name))
  }

  find(name: string): VirtualHost | undefined {
    const host = this.#hosts.get(name)
    return host && !this.#closing.has(host) && !this.isHidden(name) ? host : undefined
  }

  get(name: string): VirtualHost {
    const host = this.find(name)
    if (!host) throw new HostError('notFound', `vhost ${name} not found`)
    return host
  }

  /**
   * Creates a host, or changes the given settings. Gateways use `HostDirectory` for this, and for `delete`.
   * @returns whether it is new
   */
  put(name: string, changes: Partial<HostSettings> = {}): boolean {
    const host = this.#hosts.get(name)
    if (host && this.#closing.has(host)) throw new MqError('busy', `vhost ${name} is being deleted`)
    const settings = this.changed(name, host?.settings, changes)
    if (!isEqual(settings, { ...host?.settings })) this.#parts.record(name, ['+host', settings])
    return !host
  }

  /** Returns settings that may be stored. @throws MqError */
  changed(name: string, before: HostSettings | undefined, changes: Partial<HostSettings>): HostSettings {
    const settings = changedHost(name, before ?? DEFAULT_SETTINGS, changes)
    if (HOST_FLAGS.some((flag) => settings[flag])) this.#parts.useQueueRules()
    return settings
  }

  /** Called before a client creates a host. @throws MqError outOfMemory */
  admitNew(): void {
    this.#parts.memory.admit('definitions', HOST_BYTES)
  }

  /** Follows an entry of the catalogue that places a host here. */
  take(name: string, { carried = '[]', id, settings }: HostEntry): void {
    if (!settings) return
    const flags = Object.fromEntries(HOST_FLAGS.map((flag) => [flag, false]))
    // the group that has written the entry can have a higher level
    this.put(name, { ...flags, ...settings, ...(!this.#parts.engine.allowsNewRules && flags) })
    const { state } = this.#ensure(name)
    if (state.id === id) return
    const changes: Change[] = [...JSON.parse(carried), ['+id', id]]
    for (const change of changes) state.record(change)
  }

  /**
   * Closes its connections and deletes all that it has. If this fails, the host stays with its remaining queues.
   * @returns whether it existed
   */
  async delete(name: string): Promise<boolean> {
    const host = this.#hosts.get(name)
    if (!host || this.#closing.has(host)) return false
    this.#closing.add(host)
    try {
      for (const connection of host.connections) connection.force(`vhost '${name}' is deleted`)
      // an operation that found the host earlier can still add a queue
      while (host.queues.count > 0)
        await this.#forEachQueue(host, (queue) => this.#parts.engine.delete(queue))
      host.state.record(['-host'])
    } finally {
      this.#closing.delete(host)
    }
    for (const exchange of host.exchanges.all()) this.extension?.exchangeDeleted(name, exchange)
    return true
  }

  /** @throws HostError notAllowed */
  connect(name: string, connection: HostConnection): VirtualHost {
    const host = this.find(name)
    if (!host) throw new HostError('notAllowed', `vhost ${name} not found`)
    host.connect(connection)
    this.traffic.connectionsOpened++
    return host
  }

  *connections(): Iterable<HostConnection> {
    for (const host of this.#hosts.values()) yield* host.connections
  }

  #hostOf(queue: Queue): VirtualHost {
    return this.#ensure(queue.shape.space)
  }

  /** An item implies its host, whose own record may come later or be lost. */
  #ensure(name: string): VirtualHost {
    const known = this.#hosts.get(name)
    if (known) return known
    const host: VirtualHost = new VirtualHost(new HostState(name, this.#parts), () =>
      this.#configureStreams(host),
    )
    this.#hosts.set(name, host)
    return host
  }

  #apply(text: string): void {
    const [name, change]: [string, Change] = JSON.parse(text)
    const host = change[0].startsWith('+') ? this.#ensure(name) : this.#hosts.get(name)
    host?.state.apply(change)
    if (change[0] === '-host') this.#hosts.delete(name)
  }

  #emptied(name: string, exchange: string): void {
    const { engine, log } = this.#parts
    try {
      if (engine.isServing) this.#hosts.get(name)?.exchanges.unbound([exchange])
    } catch (error) {
      log.warn({ vhost: name, exchange, error: messageOf(error) }, 'could not delete an auto-delete exchange')
    }
  }

  #clear(): void {
    this.#parts.jobs.cancel()
    for (const { state } of this.#hosts.values()) state.isVoid = true
    this.#hosts.clear()
    Object.assign(this.#parts.bytes, { definitions: 0, bindings: 0 })
    this.rates.clear()
    this.#ensure(DEFAULT_HOST)
  }

  *#restate(): Iterable<string> {
    if (!this.#hosts.has(DEFAULT_HOST)) yield JSON.stringify([DEFAULT_HOST, ['-host'] satisfies Change])
    for (const { name, state } of this.#hosts.values())
      for (const change of state.restate()) if (!state.isVoid) yield JSON.stringify([name, change])
  }

  #takeOver(isElected: boolean): void {
    const { engine } = this.#parts
    for (const space of engine.spaces()) this.#ensure(space)
    for (const host of this.#hosts.values()) {
      for (const { isDurable, name } of host.exchanges.all())
        if (!isDurable && !isElected) host.exchanges.delete(name)
      // the last leader may have stopped during a change of policies
      this.#configureStreams(host)
    }
  }

  #configureStreams(host: VirtualHost): void {
    const { log, scope } = this.#parts
    this.#forEachQueue(host, (queue) => host.queues.configure(queue)).catch((error) => {
      if (!scope.isClosed && !host.state.isVoid)
        log.warn(
          { vhost: host.name, error: messageOf(error) },
          'policies could not be applied to all streams',
        )
    })
  }

  async #forEachQueue(host: VirtualHost, visit: (queue: Queue) => void): Promise<void> {
    const slices = new WorkSlices(this.#parts.clock, 4096)
    for (const queue of host.queues.all()) {
      if (this.#parts.scope.isClosed) throw new MqError('shuttingDown', 'the broker is shutting down')
      host.state.checkExists()
      visit(queue)
      if (slices.isDue()) await slices.pause()
    }
  }
}
