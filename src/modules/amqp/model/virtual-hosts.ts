import { MqError, messageOf } from '../../../base/errors.ts'
import type { HeapEstimators } from '../../../base/heap-budget.ts'
import type { Clock, Logger, Random } from '../../../base/host.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import type { Scope } from '../../../base/scope.ts'
import { StepJobs } from '../../../base/steps.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { QueueEngine } from '../../../broker/queues/queue-engine.ts'
import { VHOST_FLAGS, type VhostEntry } from '../../../protocol/catalogue/vhosts.ts'
import { routeDeadLetter } from './dead-letters.ts'
import { DirectReplies } from './direct-replies.ts'
import { VHOST_BYTES } from './estimates.ts'
import { MessageFormats } from './message-formats.ts'
import { QueueRates } from './queue-rates.ts'
import { changedVhostSettings } from './rules/vhost-settings.ts'
import type { Change } from './types/change.ts'
import type { VhostConnection } from './types/clients.ts'
import { DEFAULT_VHOST, type VhostSettings } from './types/definitions.ts'
import { isEqual } from './types/table.ts'
import { HostError } from './types/vhost-error.ts'
import type { VhostExtension } from './types/vhost-extension.ts'
import { DEFAULT_SETTINGS, type VhostParts, VhostState } from './vhost-state.ts'
import { VhostTraffic } from './vhost-traffic.ts'
import { VirtualHost } from './virtual-host.ts'

/** The record kind of virtual host changes in the queue journal. */
const DEFINITION_KIND = 1

interface VirtualHostsParts extends Pick<VhostParts, 'memory' | 'useJms' | 'useQueueRules'> {
  readonly engine: QueueEngine
  readonly clock: Clock
  readonly log: Logger
  readonly random: Random
  readonly scope: Scope
}

/** The virtual hosts of this broker group, and their link to the queue engine. See src/modules/amqp/model/README.md. */
export class VirtualHosts {
  readonly formats = new MessageFormats()
  readonly estimates: HeapEstimators = {
    definitions: () => this.#parts.engine.state.memoryBytes + this.#parts.bytes.definitions,
    bindings: () => this.#parts.bytes.bindings,
  }
  readonly rates: QueueRates
  readonly traffic: VhostTraffic
  readonly replies: DirectReplies
  extension: VhostExtension | undefined
  /** Whether a virtual host belongs to another group or is moving there. `VhostDirectory` sets this. */
  isHidden: (name: string) => boolean = () => false
  readonly #parts: VhostParts & VirtualHostsParts
  readonly #vhosts = new Map<string, VirtualHost>()
  /** All virtual hosts in this group's store, including those hidden from clients. */
  readonly stored: ReadonlyMap<string, VirtualHost> = this.#vhosts
  /** Virtual hosts whose queues are being deleted. Clients do not see them. */
  readonly #closing = new WeakSet<VirtualHost>()

  constructor(parts: VirtualHostsParts) {
    const { engine } = parts
    this.replies = new DirectReplies(parts.random)
    this.traffic = new VhostTraffic(parts.clock, parts.scope)
    this.rates = new QueueRates({
      ...parts,
      totals: () => engine.totals,
      countsOf: (queue) => this.#vhostOf(queue).queues.statusOf(queue),
    })
    this.#parts = {
      ...parts,
      bytes: { definitions: 0, bindings: 0 },
      formats: this.formats,
      rates: this.rates,
      traffic: this.traffic,
      log: new RateLimitedLog(parts.log, parts.clock),
      jobs: new StepJobs(parts.clock),
      emptied: (host, exchange) => this.#onLastBindingRemoved(host, exchange),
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
      rulesOf: (queue) => this.#vhostOf(queue).state.rules.rulesOf(queue),
      deadLetter: (queue, message, death) => routeDeadLetter(this.#vhostOf(queue), queue, message, death),
    }
    engine.addDefinitions({
      kind: DEFINITION_KIND,
      apply: (text) => this.#apply(text),
      clear: () => this.#clear(),
      checkpointItems: () => this.#checkpointRecords(),
    })
    engine.listen({
      serving: (isElected) => this.#takeOver(isElected),
      created: () => void this.traffic.queuesCreated++,
      deleted: (queue) => {
        this.traffic.queuesDeleted++
        const host = this.#vhosts.get(queue.shape.space)
        host?.queues.deleted(queue)
        host?.bindings.queueDeleted(queue.name)
        this.rates.forget(queue)
      },
    })
  }

  all(): VirtualHost[] {
    return [...this.#vhosts.values()].filter(({ name }) => this.find(name))
  }

  find(name: string): VirtualHost | undefined {
    const host = this.#vhosts.get(name)
    return host && !this.#closing.has(host) && !this.isHidden(name) ? host : undefined
  }

  get(name: string): VirtualHost {
    const host = this.find(name)
    if (!host) throw new HostError('notFound', `vhost ${name} not found`)
    return host
  }

  /**
   * Creates a virtual host, or changes the given settings. Gateways must use `VhostDirectory` to put and delete.
   * @returns whether it is new
   */
  put(name: string, changes: Partial<VhostSettings> = {}): boolean {
    const host = this.#vhosts.get(name)
    if (host && this.#closing.has(host)) throw new MqError('busy', `vhost ${name} is being deleted`)
    const settings = this.changedSettings(name, host?.settings, changes)
    if (!isEqual(settings, { ...host?.settings })) this.#parts.record(name, ['+host', settings])
    return !host
  }

  /** Applies changes to settings, and checks that the result may be stored. @throws MqError */
  changedSettings(
    name: string,
    before: VhostSettings | undefined,
    changes: Partial<VhostSettings>,
  ): VhostSettings {
    const settings = changedVhostSettings(name, before ?? DEFAULT_SETTINGS, changes)
    if (VHOST_FLAGS.some((flag) => settings[flag])) this.#parts.useQueueRules()
    return settings
  }

  /** Checks that there is memory for another virtual host. @throws MqError outOfMemory */
  admitNew(): void {
    this.#parts.memory.admit('definitions', VHOST_BYTES)
  }

  /** Creates or updates a virtual host from the catalogue entry that places it in this group. */
  applyCatalogueEntry(name: string, { carried = '[]', id, settings }: VhostEntry): void {
    if (!settings) return
    const flags = Object.fromEntries(VHOST_FLAGS.map((flag) => [flag, false]))
    // Clear flags that this group cannot store yet. The entry's author can have a higher feature level.
    this.put(name, { ...flags, ...settings, ...(!this.#parts.engine.allowsNewRules && flags) })
    const { state } = this.#ensure(name)
    if (state.id === id) return
    const changes: Change[] = [...JSON.parse(carried), ['+id', id]]
    for (const change of changes) state.record(change)
  }

  /**
   * Deletes a virtual host and closes its connections. After a failure, it stays with its remaining queues.
   * @returns whether it existed
   */
  async delete(name: string): Promise<boolean> {
    const host = this.#vhosts.get(name)
    if (!host || this.#closing.has(host)) return false
    this.#closing.add(host)
    try {
      for (const connection of host.connections) connection.forceClose(`vhost '${name}' is deleted`)
      // Loop, because an operation that is already running can still add a queue.
      while (host.queues.count > 0)
        await this.#forEachQueue(host, (queue) => this.#parts.engine.delete(queue))
      host.state.record(['-host'])
    } finally {
      this.#closing.delete(host)
    }
    for (const exchange of host.exchanges.all()) this.extension?.exchangeDeleted(name, exchange)
    return true
  }

  /** Adds a connection to a virtual host. @throws HostError notAllowed */
  connect(name: string, connection: VhostConnection): VirtualHost {
    const host = this.find(name)
    if (!host) throw new HostError('notAllowed', `vhost ${name} not found`)
    host.connect(connection)
    this.traffic.connectionsOpened++
    return host
  }

  *connections(): Iterable<VhostConnection> {
    for (const host of this.#vhosts.values()) yield* host.connections
  }

  #vhostOf(queue: Queue): VirtualHost {
    return this.#ensure(queue.shape.space)
  }

  /** Returns a virtual host, and creates it if missing, because the journal can have its items first, or only those. */
  #ensure(name: string): VirtualHost {
    const known = this.#vhosts.get(name)
    if (known) return known
    const host: VirtualHost = new VirtualHost(new VhostState(name, this.#parts), () =>
      this.#configureStreams(host),
    )
    this.#vhosts.set(name, host)
    return host
  }

  #apply(text: string): void {
    const [name, change]: [string, Change] = JSON.parse(text)
    const host = change[0].startsWith('+') ? this.#ensure(name) : this.#vhosts.get(name)
    host?.state.apply(change)
    if (change[0] === '-host') this.#vhosts.delete(name)
  }

  #onLastBindingRemoved(name: string, exchange: string): void {
    const { engine, log } = this.#parts
    try {
      if (engine.isServing) this.#vhosts.get(name)?.exchanges.autoDeleteIfUnbound([exchange])
    } catch (error) {
      log.warn({ vhost: name, exchange, error: messageOf(error) }, 'could not delete an auto-delete exchange')
    }
  }

  #clear(): void {
    this.#parts.jobs.cancel()
    for (const { state } of this.#vhosts.values()) state.isObsolete = true
    this.#vhosts.clear()
    Object.assign(this.#parts.bytes, { definitions: 0, bindings: 0 })
    this.rates.clear()
    this.#ensure(DEFAULT_VHOST)
  }

  *#checkpointRecords(): Iterable<string> {
    if (!this.#vhosts.has(DEFAULT_VHOST)) yield JSON.stringify([DEFAULT_VHOST, ['-host'] satisfies Change])
    for (const { name, state } of this.#vhosts.values())
      for (const change of state.checkpointChanges())
        if (!state.isObsolete) yield JSON.stringify([name, change])
  }

  #takeOver(isElected: boolean): void {
    const { engine } = this.#parts
    for (const space of engine.spaces()) this.#ensure(space)
    for (const host of this.#vhosts.values()) {
      for (const { isDurable, name } of host.exchanges.all())
        if (!isDurable && !isElected) host.exchanges.delete(name)
      // Reconfigure the streams, because the previous leader may have stopped during a policy change.
      this.#configureStreams(host)
    }
  }

  #configureStreams(host: VirtualHost): void {
    const { log, scope } = this.#parts
    this.#forEachQueue(host, (queue) => host.queues.configure(queue)).catch((error) => {
      if (!scope.isClosed && !host.state.isObsolete)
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
