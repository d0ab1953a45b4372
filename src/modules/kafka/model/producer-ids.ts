import type { Clock, Random } from '../../../base/host.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import { KAFKA_GROUPS_MAX } from '../../../protocol/catalogue/kafka-cluster.ts'
import type { PeerGroups } from './peer-groups.ts'
import { type StampedProducer, stampOf } from './transaction-state.ts'

/** Producer ids per millisecond of clock time. No broker issues so many, so the clock stays ahead of the ids. */
const IDS_PER_MS = 1024

/** Clock times after the year 2109 are capped, so that producer ids stay safe integers. */
const TIME_MS_MAX = 2 ** 42

/** How many producer ids one journal line reserves. */
const IDS_PER_RESERVATION = 1_000_000

const UNRESERVED_ID_MIN = 2 ** 52 + 2 ** 50

const KEY = 'ids'

/** The table key for the producers exempted from the last `retire`. TernMQ 0.2.0 drops them, and retires all. */
const SPARED_KEY = 'spared'

/** The cluster id is stored in a row's key: older releases keep unknown keys, but not unknown fields or tables. */
const CLUSTER_PREFIX = 'cluster:'

interface Reservation {
  /** All producer ids issued so far are lower than this. */
  readonly end: number
  /** Ids and stamps below this value were retired after a possible data loss. */
  readonly validFrom: number
  /** The producers exempted from retirement, as `stamp/epoch` keys. */
  readonly spared?: ReadonlySet<string> | undefined
}

/**
 * Issues the ids of idempotent and transactional producers. The table protects against a clock that is set back. The
 * clock protects against a stale table: after a power loss, a restore, or a slave's promotion. If both happen, a random
 * jump makes it unlikely that an id is issued again.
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
  #nextUnreserved: number | undefined

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    this.#random = random
  }

  /** The stored random Kafka cluster id. Undefined if the cluster has none. */
  get clusterId(): string | undefined {
    return [...this.table.all.keys()]
      .find((key) => key.startsWith(CLUSTER_PREFIX))
      ?.slice(CLUSTER_PREFIX.length)
  }

  storeClusterId(id: string): void {
    this.table.set(CLUSTER_PREFIX + id, { end: 0, validFrom: 0 })
  }

  /**
   * Returns a producer id that is unique in the cluster: modulo `KAFKA_GROUPS_MAX`, it is this broker group's number.
   * @param above the id that it replaces, perhaps of another group. Only their order distinguishes a fenced producer
   * from a lost one
   */
  nextProducerId({ isMember, number }: Pick<PeerGroups, 'isMember' | 'number'>, above = -1): number {
    if (!isMember) return this.nextStamp()
    if (this.#end - this.#next < KAFKA_GROUPS_MAX || this.#next <= above) this.#reserve(above + 1, false)
    this.#next += (number + KAFKA_GROUPS_MAX - (this.#next % KAFKA_GROUPS_MAX)) % KAFKA_GROUPS_MAX
    return this.#next++
  }

  /** Returns a number above all earlier stamps and ids of this broker group. `retire` invalidates both kinds. */
  nextStamp(): number {
    if (this.#next === this.#end) this.#reserve(0, false)
    return this.#next++
  }

  /** Issues an id at a replica, which cannot store it. Such ids start at random among 2^51 that no master uses. */
  nextUnreservedId(): number {
    this.#nextUnreserved ??= UNRESERVED_ID_MIN + (this.#random.u32() >>> 13) * 2 ** 32 + this.#random.u32()
    return this.#nextUnreserved++
  }

  /**
   * Permanently ends the transactions of all current producers. They need a new id.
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

  /** Whether an id predates the last `retire`. It gets no new epoch, because a lost master may have issued that. */
  predatesRetirement(producer: StampedProducer): boolean {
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
    // A reservation made by this process cannot be stale, so it needs no random jump.
    if (byTime > used || (used > 0 && used === this.#end)) this.#next = Math.max(byTime, used)
    else this.#next = used + (this.#random.u32() >>> 2)
    this.#end = this.#next + IDS_PER_RESERVATION
    this.table.set(KEY, { end: this.#end, validFrom: retires ? this.#next : validFrom })
  }
}

function sparedKeyOf(producer: StampedProducer): string {
  return `${stampOf(producer)}/${producer.epoch}`
}
