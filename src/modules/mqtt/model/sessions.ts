import { messageOf } from '../../../base/errors.ts'
import type { HeapEstimators } from '../../../base/heap-budget.ts'
import { RateIntervals } from '../../../base/rate-counter.ts'
import { forEachInSteps, StepRunner, type Steps } from '../../../base/steps.ts'
import { TimingWheel } from '../../../base/timing-wheel.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { BrokerFeature, SpaceHolder } from '../../../broker/tables/lifecycle/broker-feature.ts'
import { Broadcasts } from './broadcasts.ts'
import { Backlogs } from './delivery/backlogs.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import { Router } from './delivery/router.ts'
import { type MessageTail, PublishPipeline } from './publish-pipeline.ts'
import { SessionDestinations } from './session-destinations.ts'
import { SessionLifecycle } from './session-lifecycle.ts'
import { SessionReports } from './session-reports.ts'
import { type BaseParts, QUEUE_NAMESPACES, type SessionSetup } from './state/parts.ts'
import { RetainedTable } from './state/retained-table.ts'
import type { Session } from './state/session.ts'
import { SessionTable } from './state/session-table.ts'
import { Subscriptions } from './subscriptions.ts'
import type { ConnectRequest, PublishResult, SessionClient, SessionLink } from './types/client.ts'
import { DEFAULT_LIMITS } from './types/limits.ts'
import { packDeliveryFlags, type Qos } from './types/options.ts'
import { type ClientIdentity, PERMIT_UNKNOWN, type SessionPermit } from './types/permit.ts'
import type { ProtocolBridge, Sender } from './types/protocol-bridge.ts'
import { type SessionCounts, SessionTotals } from './types/reports.ts'
import { Wills } from './wills.ts'

/**
 * The sessions, retained messages and wills of MQTT clients (src/modules/mqtt/model/README.md). Methods that change them
 * throw like `QueueEngine.checkServing`. Changes are durable after `QueueEngine.whenStored`.
 */
export class Sessions implements BrokerFeature, SessionSetup {
  limits = DEFAULT_LIMITS
  bridge: ProtocolBridge | undefined
  /** Returns the permissions of an offline session, or of a will whose client was connected to an earlier leader. */
  permitOf: (identity: ClientIdentity) => SessionPermit = () => PERMIT_UNKNOWN
  readonly totals = new SessionTotals()
  readonly estimates: HeapEstimators = {
    sessions: () => this.#parts.table.memoryBytes + this.#wills.memoryBytes,
    subscriptions: () => this.#parts.table.filters.memoryBytes,
    retained: () => this.#parts.retained.memoryBytes,
  }
  readonly wheel: TimingWheel
  readonly reports: SessionReports
  readonly destinations: SessionDestinations
  readonly #parts: DeliveryParts
  readonly #subscriptions: Subscriptions
  readonly #broadcasts: Broadcasts
  readonly #pipeline: PublishPipeline
  readonly #wills: Wills
  readonly #lifecycle: SessionLifecycle
  #takeoverRunner: StepRunner | undefined

  constructor({
    clock,
    engine,
    log,
    memory,
    scope,
  }: Pick<BaseParts, 'clock' | 'engine' | 'log' | 'memory' | 'scope'>) {
    this.wheel = new TimingWheel(clock)
    const hasMemory: BaseParts['hasMemory'] = (kind, bytes, requester, factor = 1) =>
      this.#memoryBytes < factor * this.limits.memoryBytesMax && memory.admits(kind, bytes, requester)
    const base = {
      clock,
      engine,
      hasMemory,
      log,
      memory,
      scope,
      wheel: this.wheel,
      totals: this.totals,
      intervals: new RateIntervals(clock, scope),
      setup: this,
    }
    const table = new SessionTable(base, (session) => this.#lifecycle.expire(session))
    const parts = { ...base, table, retained: new RetainedTable(base), backlogs: new Backlogs(base, table) }
    const router = new Router(parts)
    const subscriptions = new Subscriptions(parts, router.sharedSubscriptions)
    this.#parts = parts
    this.#subscriptions = subscriptions
    this.#broadcasts = new Broadcasts({ ...parts, router })
    this.#pipeline = new PublishPipeline({ ...parts, broadcasts: this.#broadcasts, subscriptions })
    this.#wills = new Wills(parts, this.#pipeline)
    this.#lifecycle = new SessionLifecycle({ ...parts, pipeline: this.#pipeline, subscriptions }, this.#wills)
    this.reports = new SessionReports({ ...parts, clients: this.#lifecycle.clients, wills: this.#wills })
    this.destinations = new SessionDestinations(parts, this.#lifecycle.clients)
    engine.listen({ serving: () => this.#onTakeover(), reset: () => this.#reset() })
  }

  *holders(): Iterable<SpaceHolder> {
    const { state } = this.#parts.engine
    for (const { bytes, name } of state.queuesOf(QUEUE_NAMESPACES.sessions))
      yield { kind: 'MQTT session', name, bytes, command: ['ternmq', 'session', 'delete', '--', name] }
    for (const { bytes } of state.queuesOf(QUEUE_NAMESPACES.retained))
      yield {
        kind: 'retained MQTT messages',
        name: '#',
        bytes,
        command: ['ternmq', 'retained', 'delete', '#'],
      }
    // Suggest deleting a member, because a shared subscription's backlog is deleted with its last member.
    for (const { bytes, name } of state.queuesOf(QUEUE_NAMESPACES.shares)) {
      const [member] = this.#parts.table.filters.shares.get(name)?.members ?? []
      if (member)
        yield {
          kind: 'shared subscription',
          name,
          bytes,
          command: ['ternmq', 'session', 'delete', '--', member.owner.name],
        }
    }
  }

  get counts(): SessionCounts {
    const { retained, table } = this.#parts
    return {
      sessions: table.count,
      connected: this.#lifecycle.clients.size,
      subscriptions: table.filters.count,
      retained: retained.count,
      retainedBytes: retained.bytes,
      memoryBytes: this.#memoryBytes,
    }
  }

  /** Whether there are sessions, retained messages or wills. */
  get isUsed(): boolean {
    const { retained, table } = this.#parts
    return table.count + retained.count + this.#wills.memoryBytes > 0
  }

  /** The flags from bridging the last published message. They decide whether its ack waits for a sync. */
  get outcome(): number {
    return this.#pipeline.outcome
  }

  /**
   * Opens a session, and closes any older connection with the same client id.
   * @throws MqError noPermission, messageIllegal (the will's name), notWritable (a limit or the disk), outOfMemory,
   * busy
   */
  connect(request: ConnectRequest, link: SessionLink): SessionClient {
    return this.#lifecycle.connect(request, link)
  }

  clients(): Iterable<Sender> {
    return this.#lifecycle.clients.values()
  }

  /** Publishes like `SessionClient.publish`, for a sender without a session. */
  publish(message: QueueMessage, qos: Qos, isRetained: boolean, sender: Sender): PublishResult {
    this.#parts.engine.checkServing()
    return this.#pipeline.publish(message, packDeliveryFlags(qos, isRetained, 0), sender)
  }

  /**
   * Delivers a message from another protocol to the subscribers. `QueueEngine.checkPublish` must have passed.
   * @param isLiteral skips the filters that begin with a wildcard
   * @returns whether there were subscribers
   * @throws as `QueueEngine.publish`
   */
  deliver(message: QueueMessage, qos: Qos, isLiteral: boolean): boolean {
    this.#parts.engine.checkServing()
    return this.#pipeline.deliver(message, qos, isLiteral)
  }

  /** Like `deliver` with `isLiteral`, and also retains the message. One without a body deletes the retained message. */
  deliverRetained(message: QueueMessage, qos: Qos): void {
    this.#parts.engine.checkServing()
    this.#pipeline.deliverRetained(message, qos)
  }

  /** Publishes one of the broker's `$SYS` values with QoS 0, and retains it in memory. Does nothing at a replica. */
  announce(message: QueueMessage): void {
    if (this.#parts.engine.isServing) this.#pipeline.announce(message)
  }

  /** Whether an MQTT topic name has a subscriber. @param isLiteral skips filters that begin with a wildcard */
  hasMatch(name: string, isLiteral: boolean): boolean {
    return this.#parts.table.filters.hasMatch(name, isLiteral)
  }

  /** Yields the sessions whose permits pass a test. Each user is tested once. */
  *withPermit(test: (permit: SessionPermit) => boolean): Iterable<Session> {
    const byUser = new Map<string, boolean>()
    for (const session of this.#parts.table.all()) {
      if (!byUser.has(session.user))
        byUser.set(session.user, test(session.permit(this.#parts.setup.permitOf)))
      if (byUser.get(session.user)) yield session
    }
  }

  /** Whether any subscriber of a topic name has a permit that passes `accepts`. */
  hasSubscriberWithPermit(name: string, accepts: (permit: SessionPermit) => boolean): boolean {
    for (const session of this.#parts.table.filters.subscribers(name))
      if (accepts(session.permit(this.permitOf))) return true
    return false
  }

  hasFilters(firstLevel: string): boolean {
    return this.#parts.table.filters.hasFirstLevel(firstLevel)
  }

  /** Reports each new matching message to a callback, without a session. @returns a function that ends the calls */
  tail(filter: string, visit: MessageTail['visit']): () => void {
    const tail = { filter, visit }
    this.#pipeline.tails.add(tail)
    return () => this.#pipeline.tails.delete(tail)
  }

  /** Closes a client's connection, which triggers its will. @returns whether it was connected */
  disconnect(clientId: string): boolean {
    const client = this.#lifecycle.clients.get(clientId)
    client?.close('operator')
    return client !== undefined
  }

  /** Disconnects, in time slices, the clients with a filter whose first level names one of these log topics. */
  disconnectSubscribers(topics: ReadonlySet<string>): void {
    void this.#parts.engine.runInSlices(this.#lifecycle.disconnecting(topics))
  }

  /** Disconnects a client, and deletes its session. @returns whether there was a session */
  delete(clientId: string): boolean {
    this.#parts.engine.checkServing()
    const wasConnected = this.disconnect(clientId)
    const session = this.#parts.table.find(clientId)
    if (session) this.#lifecycle.delete(session)
    this.#wills.onConnectionLost(clientId, 0)
    return wasConnected || session !== undefined
  }

  /** Deletes a retained message, without notifying subscribers. @returns whether there was one */
  deleteRetained(name: string): boolean {
    this.#parts.engine.checkServing()
    return this.#parts.retained.delete(name)
  }

  stop(): void {
    this.wheel.stop()
    this.#reset()
  }

  get #memoryBytes(): number {
    const { retained, table } = this.#parts
    return table.memoryBytes + table.filters.memoryBytes + retained.memoryBytes + this.#wills.memoryBytes
  }

  #onTakeover(): void {
    const { clock, log } = this.#parts
    this.#broadcasts.onTakeover()
    this.#takeoverRunner = new StepRunner(clock)
    this.#takeoverRunner.begin(this.#takeoverSteps(), (error) =>
      log.error({ error: messageOf(error) }, 'could not take over all sessions'),
    )
  }

  *#takeoverSteps(): Steps {
    const { retained } = this.#parts
    yield* this.#wills.suspendingInherited()
    yield* this.#lifecycle.adopting()
    yield* forEachInSteps(retained.tree.matching(), (entry) => retained.scheduleExpiry(entry))
  }

  #reset(): void {
    this.#takeoverRunner?.stop()
    for (const client of this.#lifecycle.clients.values()) client.close('unavailable')
    this.#subscriptions.clear()
  }
}
