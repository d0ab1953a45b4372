import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { KAFKA_CLUSTER, KAFKA_GROUPS } from '../../../protocol/catalogue/kafka-cluster.ts'
import type { PeerCall } from '../../../protocol/peer/peer-call.ts'

interface Served<Call, Result> {
  readonly kind: PeerCall<Call, Result>
  readonly awaitsCommit: boolean
  handle(call: Call): Result | Promise<Result>
}

/** The groups of this broker's Kafka cluster, and the calls between their leaders. A group outside one is alone. */
export class Peers {
  readonly own: string
  /** Reaches other brokers. Set at a joined one. */
  link: Pick<Peers, 'call'> | undefined
  /** Whether the broker has started as a master or leader. */
  isStarted = false
  readonly #broker: Broker
  readonly #served = new Map<number, Served<unknown, unknown>>()
  readonly #watchers = new Set<() => void>()
  #numbers = new Map<string, number>()
  #groups: readonly string[]

  constructor(broker: Broker) {
    this.#broker = broker
    this.own = broker.settings.brokerName
    this.#groups = [this.own]
    broker.catalogue.listen(() => this.update())
  }

  /** Whether this group has entered the Kafka cluster of its catalogue. */
  get isMember(): boolean {
    return this.#numbers.has(this.own)
  }

  get number(): number {
    return this.#numbers.get(this.own) ?? 0
  }

  /** In the order of their numbers, with the own. The array is replaced at each change. */
  get groups(): readonly string[] {
    return this.#groups
  }

  /** Undefined unless this group is a member. */
  get clusterId(): string | undefined {
    return this.isMember ? this.#broker.catalogue.get(KAFKA_CLUSTER, '')?.id : undefined
  }

  has(group: string): boolean {
    return group === this.own || this.#numbers.has(group)
  }

  /** Calls back when `groups`, `isMember` or `isStarted` has changed. @returns stops it */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /**
   * Sends a call once to the leader of a group. Calls can overtake each other, and can arrive after their timeout.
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
    const served = this.servedBy(kind.code) as Served<Call, Result>
    try {
      return await served.handle(call)
    } finally {
      // a refusal reports the state too, and a former leader has an old one
      if (served.awaitsCommit) await this.confirmLeadership(timeoutMs)
    }
  }

  /**
   * Handles one kind of call while this broker leads. Its code is a `CallCode`.
   * @param awaitsCommit whether a Raft leader responds only when its group has committed all changes so far
   * @returns removes the handler, unless another has replaced it
   */
  serve<Call, Result>(
    kind: PeerCall<Call, Result>,
    handle: (call: Call) => Result | Promise<Result>,
    { awaitsCommit = true }: { awaitsCommit?: boolean } = {},
  ): () => void {
    const served = { kind, handle, awaitsCommit }
    this.#served.set(kind.code, served)
    return () => {
      if (this.#served.get(kind.code) === served) this.#served.delete(kind.code)
    }
  }

  /** @throws MqError busy */
  servedBy(code: number): Served<unknown, unknown> {
    const served = this.#served.get(code)
    if (served && this.isStarted && !this.#broker.scope.isClosed) return served
    throw new MqError('busy', `this broker does not lead the Kafka clients of ${this.own} at present`)
  }

  start(): void {
    this.isStarted = true
    this.#changed()
  }

  /** Reads the members from the catalogue. */
  update(): void {
    const { catalogue } = this.#broker
    const { log } = catalogue.table
    // between two pages, a missing entry proves nothing
    const isPartial = !log.isWhole
    // at the keeper, an entry that is not applied may not be durable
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
   * Waits until a Raft group has committed all changes so far, which also proves that this broker still led it.
   * @throws MqError timeout
   */
  async confirmLeadership(withinMs: number): Promise<void> {
    const { replication, scope } = this.#broker
    if (!replication?.committed) return
    let isCommitted = false
    // after the stop, the next broker of this process would confirm it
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
