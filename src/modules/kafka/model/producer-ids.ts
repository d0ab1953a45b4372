import type { Clock, Random } from '../../../base/host.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import { KAFKA_GROUPS_MAX } from '../../../protocol/catalogue/kafka-cluster.ts'
import type { PeerGroups } from './peer-groups.ts'
import { type StampedProducer, stampOf } from './transaction-state.ts'

/** Producer ids are derived from the clock, this many per millisecond. No broker issues ids that fast. */
const IDS_PER_MS = 1024

/** Clock times after the year 2109 are capped, so that producer ids stay safe integers. */
const TIME_MS_MAX = 2 ** 42

/** How many producer ids one journal line reserves. */
const IDS_PER_RESERVATION = 1_000_000

const UNRESERVED_ID_MIN = 2 ** 52 + 2 ** 50

const RESERVATION_KEY = 'ids'

/** The table key for the producers that stayed valid after the last data loss. TernMQ 0.2.0 ignores it. */
const SPARED_KEY = 'spared'

/** The key prefix of the row that holds the cluster id: older releases keep unknown keys, but not unknown fields. */
const CLUSTER_PREFIX = 'cluster:'

interface Reservation {
  /** All producer ids issued so far are lower than this. */
  readonly end: number
  /** Producer ids and branch stamps below this value are invalid (retired), because of a possible data loss. */
  readonly validFrom: number
  /** The producers that stay valid after a data loss, because they lost nothing, as `stamp/epoch` keys. */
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
   * @param above the id that it replaces. The new id is higher, so that a fenced producer can be told from one with
   * lost state
   */
  nextProducerId({ isMember, number }: Pick<PeerGroups, 'isMember' | 'number'>, above = -1): number {
    if (!isMember) return this.nextStamp()
    if (this.#end - this.#next < KAFKA_GROUPS_MAX || this.#next <= above) this.#reserve(above + 1, false)
    this.#next += (number + KAFKA_GROUPS_MAX - (this.#next % KAFKA_GROUPS_MAX)) % KAFKA_GROUPS_MAX
    return this.#next++
  }

  /** Returns a number above all earlier ones and all producer ids, which shows whether a data loss came later. */
  nextStamp(): number {
    if (this.#next === this.#end) this.#reserve(0, false)
    return this.#next++
  }

  /** Issues a producer id at a replica, which cannot store it. It is from a range of 2^51 ids that no master uses. */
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
    else this.table.set(SPARED_KEY, { ...this.#storedReservation, spared: new Set(spared.map(sparedKeyOf)) })
  }

  isRetired(producer: StampedProducer): boolean {
    if (stampOf(producer) >= this.#storedReservation.validFrom) return false
    const last = this.table.get(SPARED_KEY)
    return last?.validFrom !== this.#storedReservation.validFrom || !last.spared?.has(sparedKeyOf(producer))
  }

  /** Whether a producer predates the last data loss. It gets no new epoch, which the lost master may have issued. */
  predatesRetirement(producer: StampedProducer): boolean {
    return producer.wasOld === true || stampOf(producer) < this.#storedReservation.validFrom
  }

  /** Writes the table again, which syncs the journal with all earlier changes of any table. */
  sync(): void {
    this.table.set(RESERVATION_KEY, this.#storedReservation)
  }

  get #storedReservation(): Reservation {
    return this.table.get(RESERVATION_KEY) ?? { end: 0, validFrom: 0 }
  }

  #reserve(min: number, retires: boolean): void {
    const { end, validFrom } = this.#storedReservation
    const used = Math.max(end, min)
    const byTime = Math.min(this.#clock.nowMs(), TIME_MS_MAX) * IDS_PER_MS
    // Jump to a random id unless the clock is ahead, or the last reservation is this process's and so not stale.
    if (byTime > used || (used > 0 && used === this.#end)) this.#next = Math.max(byTime, used)
    else this.#next = used + (this.#random.u32() >>> 2)
    this.#end = this.#next + IDS_PER_RESERVATION
    this.table.set(RESERVATION_KEY, { end: this.#end, validFrom: retires ? this.#next : validFrom })
  }
}

function sparedKeyOf(producer: StampedProducer): string {
  return `${stampOf(producer)}/${producer.epoch}`
}
