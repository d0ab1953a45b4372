import { MqError } from '../../../base/errors.ts'
import { firstIndex } from '../../../base/first-index.ts'
import { DELETED_LETTERS } from '../../../base/release.ts'
import { readInteger } from '../../../protocol/json/json-fields.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import { KeyedTable } from '../../tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../tables/metadata/table-codec.ts'

/** The most ranges of one topic. Each change writes all of them to the journal. */
const RANGES_MAX = 10_000

/** The offsets of a queue from `from`, and before `end`. */
interface Range {
  readonly queueId: number
  readonly from: number
  readonly end: number
}

/** The single dead letters that an admin has deleted. The log keeps their records until they expire, but readers skip them. */
export class DeletedLetters implements BrokerFeature {
  /** By topic: ranges that do not touch each other, sorted by queue and offset. */
  readonly #table = new KeyedTable<readonly Range[]>({
    fileName: 'deletedLetters.json',
    about: 'offsets of dead letters that were deleted one by one',
    journalKind: 'L',
    syncsAtOnce: true,
    requires: DELETED_LETTERS,
    topicOf: 'key',
    bytesOf: (ranges) => 256 + 64 * ranges.length,
    codec: jsonEntries({
      read(fields) {
        const numbers = fields.list('ranges', readInteger)
        return Array.from({ length: numbers.length / 3 }, (_, at) => {
          const [queueId = 0, from = 0, end = 0] = numbers.slice(3 * at, 3 * at + 3)
          return { queueId, from, end }
        })
      },
      write: (ranges) => ({ ranges: ranges.flatMap(({ end, from, queueId }) => [queueId, from, end]) }),
    }),
  })
  readonly tables = [this.#table]
  readonly estimates = { topics: (): number => this.#table.memoryBytes }
  readonly #store: MessageStore

  constructor(store: MessageStore) {
    this.#store = store
  }

  /** Forgets the offsets that the log has lost, because new dead letters will get them. */
  start(): void {
    const { queues } = this.#store
    for (const [topic, ranges] of this.#table.all) {
      const kept = ranges.map((range) =>
        queues.reaches(topic, range.queueId, range.end)
          ? range
          : { ...range, end: Math.min(range.end, queues.existing(topic, range.queueId)?.nextOffset ?? 0) },
      )
      if (kept.some(({ end }, at) => end !== ranges[at]?.end)) this.#table.set(topic, merged(kept))
    }
  }

  /** Returns the deleted range that contains an offset, or else the next one of its queue. */
  rangeFrom({ queueId, topic }: TopicQueue, offset: number): Range | undefined {
    const ranges = this.#table.get(topic)
    return ranges && rangeIn(ranges, queueId, offset)
  }

  has(queue: TopicQueue, offset: number): boolean {
    return (this.rangeFrom(queue, offset)?.from ?? Number.POSITIVE_INFINITY) <= offset
  }

  /** The number of deleted letters from an offset on. */
  countFrom({ queueId, topic }: TopicQueue, offset: number): number {
    let count = 0
    for (const range of this.#table.get(topic) ?? [])
      if (range.queueId === queueId) count += Math.max(range.end - Math.max(range.from, offset), 0)
    return count
  }

  /**
   * @param start the queue's first offset. Ranges before it are dropped
   * @throws MqError refused; notSupported below the feature level
   */
  add({ queueId, topic }: TopicQueue, offsets: readonly number[], start: number): void {
    const all = [
      ...(this.#table.get(topic) ?? []),
      ...offsets.map((from) => ({ queueId, from, end: from + 1 })),
    ]
    const ranges = merged(all.filter((range) => range.queueId !== queueId || range.end > start))
    if (ranges.length > RANGES_MAX)
      throw new MqError(
        'refused',
        `deletions can leave at most ${RANGES_MAX} gaps between the dead letters of a group: delete the oldest ones first`,
      )
    this.#table.set(topic, ranges)
  }
}

function rangeIn(ranges: readonly Range[], queueId: number, offset: number): Range | undefined {
  const isLater = ({ end, queueId: id }: Range): boolean => id > queueId || (id === queueId && end > offset)
  const range = ranges[firstIndex(0, ranges.length, (at) => isLater(ranges[at] as Range))]
  return range?.queueId === queueId ? range : undefined
}

/** Sorts ranges, joins those that touch, and drops empty ones. */
function merged(ranges: readonly Range[]): Range[] {
  const result: Range[] = []
  for (const range of ranges.toSorted((one, other) => one.queueId - other.queueId || one.from - other.from)) {
    const last = result.at(-1)
    if (last?.queueId === range.queueId && range.from <= last.end)
      result[result.length - 1] = { ...last, end: Math.max(last.end, range.end) }
    else if (range.from < range.end) result.push(range)
  }
  return result
}
