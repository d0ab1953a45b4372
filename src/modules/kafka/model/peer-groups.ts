import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { KAFKA_CLUSTER, KAFKA_GROUPS } from '../../../protocol/catalogue/kafka-cluster.ts'
import type { PeerCall } from '../../../protocol/peer/peer-call.ts'

interface PeerCallHandler<Call, Result> {
  readonly kind: PeerCall<Call, Result>
  readonly awaitsCommit: boolean
  handle(call: Call): Result | Promise<Result>
}

/** The broker groups of this Kafka cluster, and the calls between their leaders. A standalone group has no peers. */
export class PeerGroups {
  readonly own: string
  /** The transport to other broker groups. Set only at a broker that has joined a catalogue. */
  link: Pick<PeerGroups, 'call'> | undefined
  /** Whether the broker has started as a master or leader. */
  isStarted = false
  readonly #broker: Broker
  readonly #handlers = new Map<number, PeerCallHandler<unknown, unknown>>()
  readonly #watchers = new Set<() => void>()
  #numbers = new Map<string, number>()
  #groups: readonly string[]

  constructor(broker: Broker) {
    this.#broker = broker
    this.own = broker.settings.brokerName
    this.#groups = [this.own]
    broker.catalogue.listen(() => this.update())
  }

  /** Whether this broker group has joined the Kafka cluster of its catalogue. */
  get isMember(): boolean {
    return this.#numbers.has(this.own)
  }

  get number(): number {
    return this.#numbers.get(this.own) ?? 0
  }

  /** All broker groups of the cluster, including this one, by number. The array is replaced at each change. */
  get groups(): readonly string[] {
    return this.#groups
  }

  /** The Kafka cluster id. Undefined unless this broker group has joined the cluster. */
  get clusterId(): string | undefined {
    return this.isMember ? this.#broker.catalogue.get(KAFKA_CLUSTER, '')?.id : undefined
  }

  has(group: string): boolean {
    return group === this.own || this.#numbers.has(group)
  }

  /** Calls back when `groups`, `isMember` or `isStarted` changes. @returns a function that unsubscribes */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /**
   * Sends a call once to a broker group's leader. Calls can be reordered, and can arrive after their timeout.
   * @throws the handler's Refusal or MqError; MqError busy if no handler ran, timeout if the outcome is unknown
   */
  async call<Call, Result>(
    group: string,
    kind: PeerCall<Call, Result>,
    call: Call,
    timeoutMs: number,
  ): Promise<Result> {
    if (group !== this.own || !this.isStarted) {
      if (!this.link) throw new MqError('busy', `this broker cannot reach the leader of ${group} yet`)
      return this.link.call(group, kind, call, timeoutMs)
    }
    const served = this.handlerFor(kind.code) as PeerCallHandler<Call, Result>
    try {
      return await served.handle(call)
    } finally {
      // Confirm the leadership even for a refusal, because a deposed leader would have based it on stale state.
      if (served.awaitsCommit) await this.confirmLeadership(timeoutMs)
    }
  }

  /**
   * Handles one kind of call while this broker leads. Its code is a `CallCode`.
   * @param awaitsCommit whether a Raft leader responds only when its group has committed all changes so far
   * @returns a function that removes the handler, unless another has replaced it
   */
  serve<Call, Result>(
    kind: PeerCall<Call, Result>,
    handle: (call: Call) => Result | Promise<Result>,
    { awaitsCommit = true }: { awaitsCommit?: boolean } = {},
  ): () => void {
    const served = { kind, handle, awaitsCommit }
    this.#handlers.set(kind.code, served)
    return () => {
      if (this.#handlers.get(kind.code) === served) this.#handlers.delete(kind.code)
    }
  }

  /** Returns the handler for a call code. @throws MqError busy if there is none, or this broker does not lead */
  handlerFor(code: number): PeerCallHandler<unknown, unknown> {
    const served = this.#handlers.get(code)
    if (served && this.isStarted && !this.#broker.scope.isClosed) return served
    throw new MqError('busy', `this broker does not lead the Kafka clients of ${this.own} at present`)
  }

  start(): void {
    this.isStarted = true
    this.#changed()
  }

  /** Reloads the cluster's broker groups from the catalogue. */
  update(): void {
    const { catalogue } = this.#broker
    const { log } = catalogue.table
    // While the catalogue is only partly copied, a missing entry does not mean that a group was removed.
    const isPartial = !log.isConsistent
    // At the catalogue keeper, ignore entries that are not applied yet, because they may not be durable.
    const revisionMax = catalogue.isKeeper ? catalogue.applied : Number.POSITIVE_INFINITY
    const numbers = new Map(isPartial ? this.#numbers : [])
    for (const { key, revision } of log.entriesOf(KAFKA_GROUPS.name)) {
      const entry = log.get(KAFKA_GROUPS, key)
      const isPresent = isPartial || key === this.own || log.get(GROUPS, key) !== undefined
      if (entry && isPresent && (revision <= revisionMax || this.#numbers.has(key)))
        numbers.set(key, entry.number)
    }
    if (!numbers.has(this.own)) numbers.clear()
    const sorted = [...numbers].sort(([, a], [, b]) => a - b)
    if (sorted.join() === [...this.#numbers].join()) return
    this.#numbers = new Map(sorted)
    this.#groups = this.isMember ? sorted.map(([name]) => name) : [this.own]
    this.#changed()
  }

  /**
   * Waits until the Raft group has committed all changes so far, which also proves that this broker still led it.
   * @throws MqError timeout
   */
  async confirmLeadership(withinMs: number): Promise<void> {
    const { replication, scope } = this.#broker
    if (!replication?.committed) return
    let isCommitted = false
    // Ignore a commit after this broker has stopped, because it belongs to the broker instance that replaced it.
    const committing = replication.committed().then(() => {
      isCommitted = !scope.isClosed
    })
    await scope.sleep(withinMs, committing)
    if (!isCommitted) throw new MqError('timeout', `${this.own} has not committed a change in time`)
  }

  #changed(): void {
    for (const watcher of [...this.#watchers]) watcher()
  }
}
