import type { Clock, Random } from '../../../base/host.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import { KAFKA_GROUPS_MAX } from '../../../protocol/catalogue/kafka-cluster.ts'
import type { Peers } from './peers.ts'
import { type StampedProducer, stampOf } from './transaction-state.ts'

/** No broker gives out so many in a millisecond, so the clock stays ahead of them. */
const IDS_PER_MS = 1024

/** Later times, after the year 2109, are ignored. So ids stay safe integers. */
const TIME_MS_MAX = 2 ** 42

/** Ids that one line of the journal reserves. */
const BLOCK = 1_000_000

const UNNOTED_MIN = 2 ** 52 + 2 ** 50

const KEY = 'ids'

/** The reservation of the last `retire`, with its exceptions. TernMQ 0.2.0 drops them, and so retires all. */
const SPARED_KEY = 'spared'

/** The id of the cluster is in the key of a row: older releases keep unknown keys, but no unknown fields or tables. */
const CLUSTER_PREFIX = 'cluster:'

interface Reservation {
  /** All ids that were given out are lower. */
  readonly end: number
  /** See `retire`. */
  readonly validFrom: number
  /** See `sparedKeyOf`. */
  readonly spared?: ReadonlySet<string> | undefined
}

/**
 * Gives out the ids of idempotent and transactional producers. The table protects against a clock that is
 * set back. The clock protects against a table that is old: after a power loss, a restore, or the promotion of
 * a slave. If both happen, a random jump makes it unlikely that an id is given again.
 */
export class ProducerIds {
  readonly table = new KeyedTable<Reservation>({
    fileName: 'producerIds.json',
    about: 'ids that were given to Kafka producers, and the cluster id',
    journalKind: 'I',
    syncsAtOnce: true,
    codec: jsonEntries({
      read: (fields) => ({
        end: fields.integer('end'),
        validFrom: fields.integer('validFrom'),
        spared: fields.has('spared') ? new Set(fields.texts('spared')) : undefined,
      }),
      write: ({ end, spared, validFrom }) => ({ end, validFrom, spared: spared && [...spared] }),
    }),
  })
  readonly #clock: Clock
  readonly #random: Random
  #next = 0
  #end = 0
  #nextUnnoted: number | undefined

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    this.#random = random
  }

  /** Undefined if the cluster has no random id. */
  get clusterId(): string | undefined {
    return [...this.table.all.keys()]
      .find((key) => key.startsWith(CLUSTER_PREFIX))
      ?.slice(CLUSTER_PREFIX.length)
  }

  storeClusterId(id: string): void {
    this.table.set(CLUSTER_PREFIX + id, { end: 0, validFrom: 0 })
  }

  /**
   * Returns a producer id that no other group of the cluster gives out: its remainder is the number of this group.
   * @param above the id that it replaces, perhaps of another group. Only their order tells a fenced producer from a lost one
   */
  take({ isMember, number }: Pick<Peers, 'isMember' | 'number'>, above = -1): number {
    if (!isMember) return this.stamp()
    if (this.#end - this.#next < KAFKA_GROUPS_MAX || this.#next <= above) this.#reserve(above + 1, false)
    this.#next += (number + KAFKA_GROUPS_MAX - (this.#next % KAFKA_GROUPS_MAX)) % KAFKA_GROUPS_MAX
    return this.#next++
  }

  /** Returns a number above all earlier stamps and ids of this group. `retire` covers both. */
  stamp(): number {
    if (this.#next === this.#end) this.#reserve(0, false)
    return this.#next++
  }

  /**
   * For a slave or follower, which cannot change the table. Its ids begin at random, among 2^51 that no master
   * gives out.
   */
  takeUnnoted(): number {
    this.#nextUnnoted ??= UNNOTED_MIN + (this.#random.u32() >>> 13) * 2 ** 32 + this.#random.u32()
    return this.#nextUnnoted++
  }

  /**
   * Ends the transactions of all present producers for good. They need a new id.
   * @param highest the highest stamp that is known to be in use
   * @param spared producers that have lost nothing. They continue to the end of their epoch
   */
  retire(highest: number, spared: readonly StampedProducer[] = []): void {
    this.#reserve(highest + 1, true)
    if (spared.length === 0) this.table.delete(SPARED_KEY)
    else this.table.set(SPARED_KEY, { ...this.#stored, spared: new Set(spared.map(sparedKeyOf)) })
  }

  isRetired(producer: StampedProducer): boolean {
    if (stampOf(producer) >= this.#stored.validFrom) return false
    const last = this.table.get(SPARED_KEY)
    return last?.validFrom !== this.#stored.validFrom || !last.spared?.has(sparedKeyOf(producer))
  }

  /** Whether an id is from before the last `retire`. It gets no new epoch, because a lost master may have given that out. */
  isOld(producer: StampedProducer): boolean {
    return producer.wasOld === true || stampOf(producer) < this.#stored.validFrom
  }

  /** Writes the table again, which syncs the journal with all earlier changes of any table. */
  sync(): void {
    this.table.set(KEY, this.#stored)
  }

  get #stored(): Reservation {
    return this.table.get(KEY) ?? { end: 0, validFrom: 0 }
  }

  #reserve(min: number, retires: boolean): void {
    const { end, validFrom } = this.#stored
    const used = Math.max(end, min)
    const byTime = Math.min(this.#clock.nowMs(), TIME_MS_MAX) * IDS_PER_MS
    // a reservation of this process cannot be old
    if (byTime > used || (used > 0 && used === this.#end)) this.#next = Math.max(byTime, used)
    else this.#next = used + (this.#random.u32() >>> 2)
    this.#end = this.#next + BLOCK
    this.table.set(KEY, { end: this.#end, validFrom: retires ? this.#next : validFrom })
  }
}

function sparedKeyOf(producer: StampedProducer): string {
  return `${stampOf(producer)}/${producer.epoch}`
}
