import { messageOf } from '../../../base/errors.ts'
import type { Estimates } from '../../../base/heap-budget.ts'
import { forEachInSteps, StepRunner, type Steps } from '../../../base/steps.ts'
import { TimingWheel } from '../../../base/timing-wheel.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { BrokerFeature, SpaceHolder } from '../../../broker/tables/lifecycle/broker-feature.ts'
import { Broadcasts } from './broadcasts.ts'
import { Backlogs } from './delivery/backlogs.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import { Router } from './delivery/router.ts'
import { Intake, type Tail } from './intake.ts'
import { Lifetimes } from './lifetimes.ts'
import { SessionReports } from './session-reports.ts'
import type { BaseParts, SessionSetup } from './state/parts.ts'
import { SPACES } from './state/parts.ts'
import { RetainedTable } from './state/retained-table.ts'
import { SessionTable } from './state/session-table.ts'
import { Subscriptions } from './subscriptions.ts'
import type { ConnectRequest, PublishResult, SessionClient, SessionLink } from './types/client.ts'
import type { Crossing, Sender } from './types/crossing.ts'
import { DEFAULT_LIMITS } from './types/limits.ts'
import { noteOf, type Qos } from './types/options.ts'
import { type Identity, PERMIT_UNKNOWN, type SessionPermit } from './types/permit.ts'
import { type SessionCounts, SessionTotals } from './types/reports.ts'
import { Wills } from './wills.ts'

/**
 * The sessions, retained messages and wills of MQTT clients (docs/internals/sessions.md). Changes throw as
 * `QueueEngine.checkServing`, and are durable after `QueueEngine.whenStored`.
 */
export class Sessions implements BrokerFeature, SessionSetup {
  limits = DEFAULT_LIMITS
  crossing: Crossing | undefined
  /** For offline sessions, and the wills of an earlier leader's clients. */
  permitOf: (identity: Identity) => SessionPermit = () => PERMIT_UNKNOWN
  readonly totals = new SessionTotals()
  readonly estimates: Estimates = {
    sessions: () => this.#parts.table.memoryBytes + this.#wills.memoryBytes,
    subscriptions: () => this.#parts.table.filters.memoryBytes,
    retained: () => this.#parts.retained.memoryBytes,
  }
  readonly wheel: TimingWheel
  readonly reports: SessionReports
  readonly #parts: DeliveryParts
  readonly #subscriptions: Subscriptions
  readonly #broadcasts: Broadcasts
  readonly #intake: Intake
  readonly #wills: Wills
  readonly #lifetimes: Lifetimes
  #adoption: StepRunner | undefined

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
      setup: this,
    }
    const table = new SessionTable(base, (session) => this.#lifetimes.expire(session))
    const parts = { ...base, table, retained: new RetainedTable(base), backlogs: new Backlogs(base, table) }
    const router = new Router(parts)
    const subscriptions = new Subscriptions(parts, router.dealers)
    this.#parts = parts
    this.#subscriptions = subscriptions
    this.#broadcasts = new Broadcasts({ ...parts, router })
    this.#intake = new Intake({ ...parts, broadcasts: this.#broadcasts, subscriptions })
    this.#wills = new Wills(parts, this.#intake)
    this.#lifetimes = new Lifetimes({ ...parts, intake: this.#intake, subscriptions }, this.#wills)
    this.reports = new SessionReports({ ...parts, clients: this.#lifetimes.clients, wills: this.#wills })
    engine.listen({ serving: () => this.#adopt(), reset: () => this.#reset() })
  }

  *holders(): Iterable<SpaceHolder> {
    const { state } = this.#parts.engine
    for (const { bytes, name } of state.queuesOf(SPACES.sessions))
      yield { kind: 'MQTT session', name, bytes, command: ['ternmq', 'session', 'delete', '--', name] }
    for (const { bytes } of state.queuesOf(SPACES.retained))
      yield {
        kind: 'retained MQTT messages',
        name: '#',
        bytes,
        command: ['ternmq', 'retained', 'delete', '#'],
      }
    // the backlog of a shared subscription ends with its last member
    for (const { bytes, name } of state.queuesOf(SPACES.shares)) {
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
      connected: this.#lifetimes.clients.size,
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

  /** Of the last `publish`. See `SessionClient.outcome`. */
  get outcome(): number {
    return this.#intake.outcome
  }

  /**
   * Closes an older connection with the client id.
   * @throws MqError noPermission, messageIllegal (the will's name), notWritable (a limit or the disk), outOfMemory, busy
   */
  connect(request: ConnectRequest, link: SessionLink): SessionClient {
    return this.#lifetimes.connect(request, link)
  }

  clients(): Iterable<Sender> {
    return this.#lifetimes.clients.values()
  }

  /** Like `SessionClient.publish`, without a session. */
  publish(message: QueueMessage, qos: Qos, isRetained: boolean, sender: Sender): PublishResult {
    this.#parts.engine.checkServing()
    return this.#intake.publish(message, noteOf(qos, isRetained, 0), sender)
  }

  /**
   * Gives the subscribers a message from another protocol, for which `QueueEngine.checkPublish` has passed.
   * @param isLiteral leaves out the filters that begin with a wildcard
   * @returns whether there were any
   * @throws as `QueueEngine.publish`
   */
  deliver(message: QueueMessage, qos: Qos, isLiteral: boolean): boolean {
    this.#parts.engine.checkServing()
    return this.#intake.deliver(message, qos, isLiteral)
  }

  /** Publishes a value of the broker with QoS 0, and retains it in memory. Does nothing at a replica. */
  announce(message: QueueMessage): void {
    if (this.#parts.engine.isServing) this.#intake.announce(message)
  }

  /** Whether `deliver` would find a subscriber. */
  hasMatch(name: string, isLiteral: boolean): boolean {
    return this.#parts.table.filters.hasMatch(name, isLiteral)
  }

  /** Whether one of the subscribers of a name has such a permit. */
  hasPermitted(name: string, accepts: (permit: SessionPermit) => boolean): boolean {
    for (const session of this.#parts.table.filters.subscribers(name))
      if (accepts(session.permit(this.permitOf))) return true
    return false
  }

  hasFilters(firstLevel: string): boolean {
    return this.#parts.table.filters.hasFirstLevel(firstLevel)
  }

  /** Shows new messages without a session. @returns a function that ends the calls */
  tail(filter: string, visit: Tail['visit']): () => void {
    const tail = { filter, visit }
    this.#intake.tails.add(tail)
    return () => this.#intake.tails.delete(tail)
  }

  /** The will of the client applies. @returns whether it was connected */
  disconnect(clientId: string): boolean {
    const client = this.#lifetimes.clients.get(clientId)
    client?.close('operator')
    return client !== undefined
  }

  /** Disconnects the clients with a filter that begins with one of these levels, in slices. */
  disconnectSubscribers(firstLevels: ReadonlySet<string>): void {
    void this.#parts.engine.inSlices(this.#lifetimes.disconnecting(firstLevels))
  }

  /** Disconnects the client, and ends its session. @returns whether there was one */
  delete(clientId: string): boolean {
    this.#parts.engine.checkServing()
    const wasConnected = this.disconnect(clientId)
    const session = this.#parts.table.find(clientId)
    if (session) this.#lifetimes.delete(session)
    this.#wills.lost(clientId, 0)
    return wasConnected || session !== undefined
  }

  /** Subscribers get no message. @returns whether there was one */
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

  #adopt(): void {
    const { clock, log } = this.#parts
    this.#broadcasts.adopt()
    this.#adoption = new StepRunner(clock)
    this.#adoption.begin(this.#adopting(), (error) =>
      log.error({ error: messageOf(error) }, 'could not take over all sessions'),
    )
  }

  *#adopting(): Steps {
    const { retained } = this.#parts
    yield* this.#wills.arming()
    yield* this.#lifetimes.adopting()
    yield* forEachInSteps(retained.tree.matching(), (entry) => retained.arm(entry))
  }

  #reset(): void {
    this.#adoption?.stop()
    for (const client of this.#lifetimes.clients.values()) client.close('unavailable')
    this.#subscriptions.clear()
  }
}
