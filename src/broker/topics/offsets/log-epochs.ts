import type { Clock } from '../../../base/host.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { KeyedTable } from '../../tables/metadata/keyed-table.ts'
import { jsonEntries, type TableCodec } from '../../tables/metadata/table-codec.ts'

const CAUSES = ['start', 'loss', 'restore', 'conflict'] as const

/** A period in which one master or leader wrote the log. */
export interface LogEpoch {
  readonly number: number
  /** Log offset at which it begins. */
  readonly start: number
  /** After `loss` and `restore`, its messages can have the offsets of lost ones. For `conflict`, see `outbid`. */
  readonly cause: (typeof CAUSES)[number]
  /** Log offset of the dropped epochs just before it. Their records count for this one. */
  readonly droppedStart?: number
  /** Set if a master confirms its messages before their sync. See `bootMarkOf`. */
  readonly unsyncedBoot?: string
}

export const NO_EPOCH = -1

/** Lower numbers are those of other software, or placeholders. */
const NUMBER_MIN = 2 ** 24

/** Numbers are seconds since 2020, and have 31 bits. A clock after the year 2087 is ignored. */
const ZERO_MS = 1_577_836_800_000
const BY_CLOCK_MAX = 2 ** 31 - 2 ** 24

/** Each epoch makes all consumers check their positions, and any client can cause a conflict. */
const CONFLICT_PAUSE_SECONDS = 60

const EPOCHS_MAX = 500
const READERS_MAX = 200_000

const LIST = 'epochs'
const NONE: readonly LogEpoch[] = []

/** The list of epochs, or the last epoch for which a reader was checked. */
type Entry = readonly LogEpoch[] | number

const entries = jsonEntries<Entry>({
  read: (fields) =>
    fields.has('checked')
      ? fields.integer('checked')
      : fields.objects('epochs', (each) => ({
          number: each.integer('number'),
          start: each.integer('start'),
          cause: each.word('cause', CAUSES),
          ...(each.has('droppedStart') && { droppedStart: each.integer('droppedStart') }),
          ...(each.has('unsyncedBoot') && { unsyncedBoot: each.text('unsyncedBoot') }),
        })),
  write: (entry): FastJsonObject =>
    typeof entry === 'number' ? { checked: entry } : { epochs: entry.map((each) => ({ ...each })) },
})

/** TernMQ 0.2.0 reads two numbers from this table, and drops the rest. It would refuse a new table. */
const NO_POINT = '0 0 '
const codec: TableCodec<Entry> = {
  encodeLine: (key, value, isDeleted) => NO_POINT + entries.encodeLine(key, value, isDeleted),
  decodeLine: (text) =>
    text.startsWith(NO_POINT) ? entries.decodeLine(text.slice(NO_POINT.length)) : ['', undefined],
  encodeFile: (all) => ({ logEnd: 0, beganMs: 0, ...entries.encodeFile(all) }),
  decodeFile: (fields) => (fields.has('entries') ? entries.decodeFile(fields) : []),
}

/**
 * Tells consumers up to where the log is still the one that they have read. Clients ignore a number that goes down, and a
 * restore brings back an old table. So numbers follow the clock, and the table protects against a clock that goes back.
 */
export class LogEpochs {
  readonly table = new KeyedTable<Entry>({
    fileName: 'restorePoint.json',
    about: 'leader epochs, and the consumers that were checked after a restore or promotion',
    journalKind: 'r',
    syncsAtOnce: true,
    codec,
  })
  readonly #clock: Pick<Clock, 'nowMs'>
  /** Index of the last result of `numberAt`. */
  #cursor = 0

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
  }

  /** Oldest first. */
  get list(): readonly LogEpoch[] {
    const entry = this.table.get(LIST)
    return typeof entry === 'object' ? entry : NONE
  }

  get last(): number {
    return this.list.at(-1)?.number ?? NO_EPOCH
  }

  begin(start: number, cause: LogEpoch['cause'], unsyncedBoot = '', numberMin = 0): void {
    const number = Math.max(this.last + 1, this.byClock, NUMBER_MIN, numberMin)
    // the table can be ahead of the log
    const before = this.list.map((each) => ({ ...each, start: Math.min(each.start, start) }))
    this.table.set(
      LIST,
      trimmed([...before, { number, start, cause, ...(unsyncedBoot !== '' && { unsyncedBoot }) }]),
    )
  }

  /** Begins an epoch above one of a rival or lost master. Only the clock raises numbers, so no client can use them up. */
  outbid(number: number, logEnd: number): void {
    if (this.list.at(-1)?.cause === 'conflict' && this.byClock < this.last + CONFLICT_PAUSE_SECONDS) return
    if (number > this.last && number < this.byClock)
      this.begin(logEnd, 'conflict', this.list.at(-1)?.unsyncedBoot)
  }

  /** The epoch of a record. One of an unknown epoch counts for the next known one, so that its number never goes down. */
  numberAt(logOffset: number): number {
    const { list } = this
    if (list.length === 0) return NO_EPOCH
    let at = Math.min(this.#cursor, list.length - 1)
    while (at > 0 && firstOffsetOf(list[at] as LogEpoch) > logOffset) at--
    while (at + 1 < list.length && firstOffsetOf(list[at + 1] as LogEpoch) <= logOffset) at++
    this.#cursor = at
    return (list[at] as LogEpoch).number
  }

  /**
   * The last epoch that this log shares with a reader of an epoch, and the epoch that ends it.
   * `next` is undefined if all of this log is valid for that reader.
   */
  sharedWith(number: number): { readonly number: number; readonly next: LogEpoch | undefined } {
    const { list } = this
    let at = list.findIndex((each) => each.number > number)
    if (at < 0 || number < NUMBER_MIN) return { number, next: undefined }
    // a rival has continued the log from where this one lost its end
    if (
      list[at]?.cause === 'conflict' &&
      list[at]?.droppedStart === undefined &&
      list[at - 1]?.number !== number
    ) {
      const lossAt = list.slice(0, at).findLastIndex(isAfterLoss)
      if (lossAt >= 0) at = lossAt
    }
    return { number: list[at - 1]?.number ?? number, next: list[at] }
  }

  /** The last epoch for which a reader was checked. With a full table all count as checked, or they would be moved often. */
  checkedOf(reader: string): number {
    const entry = this.table.get(reader)
    if (typeof entry === 'number') return entry
    return this.table.all.size > READERS_MAX ? this.last : NO_EPOCH
  }

  noteChecked(reader: string, { number }: LogEpoch): void {
    if (this.checkedOf(reader) < number) this.table.set(reader, number)
  }

  /** Forgets the readers that were last checked before an epoch. */
  forgetChecked(before: number): void {
    for (const [key, entry] of this.table.all)
      if (typeof entry === 'number' && entry < before) this.table.delete(key)
  }

  /** The number that the clock gives to an epoch that begins now. */
  get byClock(): number {
    const seconds = Math.floor((this.#clock.nowMs() - ZERO_MS) / 1000)
    return seconds > BY_CLOCK_MAX ? 0 : seconds
  }
}

/** Drops one epoch from the older half of a full list: the oldest without a loss, or else the oldest. */
function trimmed(list: readonly LogEpoch[]): readonly LogEpoch[] {
  if (list.length <= EPOCHS_MAX) return list
  const found = list.slice(0, EPOCHS_MAX / 2).findIndex((each) => !isAfterLoss(each))
  const at = Math.max(found, 0)
  const droppedStart = firstOffsetOf(list[at] as LogEpoch)
  return list.toSpliced(at, 2, { ...(list[at + 1] as LogEpoch), droppedStart })
}

function firstOffsetOf({ droppedStart, start }: LogEpoch): number {
  return Math.min(droppedStart ?? start, start)
}

export function isAfterLoss({ cause }: LogEpoch): boolean {
  return cause === 'loss' || cause === 'restore'
}

/**
 * The end of a queue at the time when the log ended at an offset.
 * @throws the disk's error
 */
export function queueEndAt(queue: ConsumeQueue, logEnd: number): number {
  return queue.firstWhere(({ physicalOffset }) => physicalOffset >= logEnd)
}
