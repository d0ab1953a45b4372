import type { Clock } from '../../../base/host.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { KeyedTable } from '../../tables/metadata/keyed-table.ts'
import { jsonEntries, type TableCodec } from '../../tables/metadata/table-codec.ts'

const CAUSES = ['start', 'loss', 'restore', 'conflict'] as const

/** A period in which one master or leader wrote the log. */
export interface LogEpoch {
  readonly number: number
  /** Log offset at which the epoch begins. */
  readonly start: number
  /**
   * Why the epoch began. After `loss` and `restore`, new messages can reuse the offsets of lost ones. `conflict`:
   * another master had a higher epoch.
   */
  readonly cause: (typeof CAUSES)[number]
  /** Log offset at which earlier epochs began that were trimmed from the list. Their records count as this epoch's. */
  readonly droppedStart?: number
  /** Identifies the machine's boot (`bootMarkOf`). Set only if the master confirms messages before syncing them. */
  readonly unsyncedBoot?: string
}

export const NO_EPOCH = -1

/** Lowest epoch number that TernMQ assigns. Lower numbers come from other software, or are placeholders. */
const NUMBER_MIN = 2 ** 24

/** Epoch numbers are seconds since this time (2020), in 31 bits. A clock after the year 2087 is ignored. */
const EPOCH_BASE_MS = 1_577_836_800_000
const CLOCK_NUMBER_MAX = 2 ** 31 - 2 ** 24

/** Minimum time between epochs with cause `conflict`: any client can trigger one, and all consumers must recheck. */
const CONFLICT_PAUSE_SECONDS = 60

const EPOCHS_MAX = 500
const READERS_MAX = 200_000

const EPOCH_LIST_KEY = 'epochs'
const NO_EPOCHS: readonly LogEpoch[] = []

/** A value of the epoch table: the list of epochs, or the last epoch for which a reader was checked. */
type Entry = readonly LogEpoch[] | number

const entryJsonCodec = jsonEntries<Entry>({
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

/** Prefix of each line. With it, TernMQ 0.2.0 reads two numbers and skips the rest; it would refuse a new table. */
const LEGACY_LINE_PREFIX = '0 0 '
const codec: TableCodec<Entry> = {
  encodeLine: (key, value, isDeleted) =>
    LEGACY_LINE_PREFIX + entryJsonCodec.encodeLine(key, value, isDeleted),
  decodeLine: (text) =>
    text.startsWith(LEGACY_LINE_PREFIX)
      ? entryJsonCodec.decodeLine(text.slice(LEGACY_LINE_PREFIX.length))
      : ['', undefined],
  encodeFile: (all) => ({ logEnd: 0, beganMs: 0, ...entryJsonCodec.encodeFile(all) }),
  decodeFile: (fields) => (fields.has('entries') ? entryJsonCodec.decodeFile(fields) : []),
}

/**
 * The log's leader epochs, by which consumers detect that messages they have read were lost. Clients ignore an epoch
 * that decreases, and a restore brings back an old table. So epoch numbers follow the clock, and the table protects
 * against a clock that goes back.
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
  /** Cached position in the epoch list of the last lookup by log offset. */
  #cursor = 0

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
  }

  /** All known epochs, oldest first. */
  get list(): readonly LogEpoch[] {
    const entry = this.table.get(EPOCH_LIST_KEY)
    return typeof entry === 'object' ? entry : NO_EPOCHS
  }

  get last(): number {
    return this.list.at(-1)?.number ?? NO_EPOCH
  }

  begin(start: number, cause: LogEpoch['cause'], unsyncedBoot = '', numberMin = 0): void {
    const number = Math.max(this.last + 1, this.numberFromClock, NUMBER_MIN, numberMin)
    // The table can be ahead of the log, so no earlier epoch may start after the new one.
    const before = this.list.map((each) => ({ ...each, start: Math.min(each.start, start) }))
    this.table.set(
      EPOCH_LIST_KEY,
      trimmed([...before, { number, start, cause, ...(unsyncedBoot !== '' && { unsyncedBoot }) }]),
    )
  }

  /** Begins an epoch above another master's. Ignores a number ahead of the clock, so no client can use them up. */
  beginAbove(number: number, logEnd: number): void {
    if (this.list.at(-1)?.cause === 'conflict' && this.numberFromClock < this.last + CONFLICT_PAUSE_SECONDS)
      return
    if (number > this.last && number < this.numberFromClock)
      this.begin(logEnd, 'conflict', this.list.at(-1)?.unsyncedBoot)
  }

  /** Returns a record's epoch. A record of an unknown epoch gets the next known one, so its number never decreases. */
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
   * Returns the last epoch that this log has in common with a reader at epoch `number`, and the epoch after it. `next`
   * is undefined if the whole log is valid for that reader.
   */
  lastCommonEpoch(number: number): { readonly number: number; readonly next: LogEpoch | undefined } {
    const { list } = this
    let at = list.findIndex((each) => each.number > number)
    if (at < 0 || number < NUMBER_MIN) return { number, next: undefined }
    // The reader follows a rival master, whose log diverges where this log lost its end.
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

  /** Returns the last epoch in which a reader was checked for lost messages. In a full table all count as checked. */
  lastCheckedEpoch(reader: string): number {
    const entry = this.table.get(reader)
    if (typeof entry === 'number') return entry
    return this.table.all.size > READERS_MAX ? this.last : NO_EPOCH
  }

  markChecked(reader: string, { number }: LogEpoch): void {
    if (this.lastCheckedEpoch(reader) < number) this.table.set(reader, number)
  }

  /** Forgets the readers that were last checked before an epoch. */
  forgetChecked(before: number): void {
    for (const [key, entry] of this.table.all)
      if (typeof entry === 'number' && entry < before) this.table.delete(key)
  }

  /** The number for an epoch that begins now, derived from the wall clock. */
  get numberFromClock(): number {
    const seconds = Math.floor((this.#clock.nowMs() - EPOCH_BASE_MS) / 1000)
    return seconds > CLOCK_NUMBER_MAX ? 0 : seconds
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
 * Returns the end offset that a queue had when the log ended at `logEnd`.
 * @throws the disk's error
 */
export function queueEndAt(queue: ConsumeQueue, logEnd: number): number {
  return queue.firstWhere(({ physicalOffset }) => physicalOffset >= logEnd)
}
