import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, REQUEST_BODY, readText } from '../json/json-fields.ts'
import type { ImportMark } from '../message/import-mark.ts'
import type { TopicQueue } from '../model/topic-queue.ts'

/** Maximum number of entries, or of messages, in a request of an import. */
export const IMPORT_ENTRIES_MAX = 500

/** An entry of TERN_GET_IMPORT_PROGRESS. */
export interface ProgressQuery extends TopicQueue {
  /** The search goes back from this offset. Default: the end of the queue. */
  readonly before?: number | undefined
}

/** The last imported message of a queue. */
export interface QueueProgress {
  readonly minOffset: number
  /** Offset after that message. Without a mark: the offset from which on the queue has none. */
  readonly end: number
  readonly mark: ImportMark | undefined
  /** Whether the search has passed messages that no import has brought, not even as delayed ones. */
  readonly hasOthers: boolean
  /** End of the log when a topic of this name was last deleted, if its records can still be there. */
  readonly deletedEnd?: number | undefined
  /** The earlier timers that are due up to this time are gone. Brokers before 0.12.0 still deliver later ones. */
  readonly deletedMs?: number | undefined
}

/** An entry of the response to TERN_GET_COMMITTED_RANGES: the offsets of a queue that an import can copy now. */
export interface CommittedRange {
  /** Includes the records that were kept when their files were deleted. */
  readonly minOffset: number
  /** Before an open transaction, and before the markers and aborted records at the end. */
  readonly maxOffset: number
  /** First offset of the oldest open transaction. */
  readonly openOffset?: number | undefined
  /** Where Kafka clients begin, if `deleteRecords` or `retention.ms` hides messages from them. In JSON: `kafkaStart`. */
  readonly topicStart?: number | undefined
  /** The texts that Kafka clients have committed with their offsets, by group. */
  readonly metadata?: ReadonlyMap<string, string> | undefined
}

/** Stands for the group in the offset before which Kafka clients get no records. No group has this name. */
export const START_OF_KAFKA = ''

/** An entry of TERN_IMPORT_OFFSETS. */
export interface ImportedOffset extends TopicQueue {
  /** `START_OF_KAFKA` for no group. */
  readonly group: string
  /** The group's offset at the source. */
  readonly sourceOffset: number
  /** The text that a Kafka client has committed with it. */
  readonly metadata?: string | undefined
  /** See `QueueProgress`. */
  readonly end: number
  /** See `ImportMark`. */
  readonly firstOwn: number
}

/**
 * What has happened to an offset. `same`: it was right already. `ahead`: the group is further at the target.
 * `consuming`: it is not, but it has members there. `blocked`: it stays before a message that is not imported.
 */
const offsetOutcomes = ['moved', 'same', 'ahead', 'consuming', 'blocked'] as const

export type OffsetOutcome = (typeof offsetOutcomes)[number]

/** Encodes the body of these requests, and of their responses. A response may cover only the first entries. */
export function encodeImportEntries(
  entries: readonly (ProgressQuery | QueueProgress | ImportedOffset | { readonly outcome: OffsetOutcome })[],
): Buffer {
  return fastJsonBytes({
    entries: entries.map((entry) =>
      'mark' in entry ? { ...entry, mark: entry.mark && { ...entry.mark } } : { ...entry },
    ),
  })
}

/** @throws MqError badBody */
export function decodeProgressQueries(body: Buffer): ProgressQuery[] {
  return entriesOf(body, (fields) => ({ ...readQueue(fields), before: fields.optionalInteger('before') }))
}

/** @throws MqError badBody */
export function decodeQueueProgress(body: Buffer): QueueProgress[] {
  return entriesOf(body, (fields) => {
    const mark = fields.optionalObject('mark')
    return {
      minOffset: fields.integer('minOffset'),
      end: fields.integer('end'),
      hasOthers: fields.flag('hasOthers'),
      deletedEnd: fields.optionalInteger('deletedEnd'),
      deletedMs: fields.optionalInteger('deletedMs'),
      mark: mark && {
        brokerName: mark.text('brokerName'),
        queueId: mark.integer('queueId'),
        queueOffset: mark.integer('queueOffset'),
        storedMs: mark.integer('storedMs'),
        firstOwn: mark.integer('firstOwn'),
        firstLeftOut: mark.optionalInteger('firstLeftOut'),
      },
    }
  })
}

/** @throws MqError badBody */
export function decodeImportedOffsets(body: Buffer): ImportedOffset[] {
  return entriesOf(body, (fields) => ({
    ...readQueue(fields),
    group: fields.text('group'),
    sourceOffset: fields.integer('sourceOffset'),
    metadata: fields.optionalText('metadata'),
    end: fields.integer('end'),
    firstOwn: fields.integer('firstOwn'),
  }))
}

/** @throws MqError badBody */
export function decodeOffsetOutcomes(body: Buffer): OffsetOutcome[] {
  return entriesOf(body, (fields) => fields.word('outcome', offsetOutcomes))
}

/** Encodes the response to TERN_GET_COMMITTED_RANGES. */
export function encodeCommittedRanges(ranges: readonly CommittedRange[]): Buffer {
  const entries = ranges.map(({ metadata, topicStart, ...rest }) => ({
    ...rest,
    kafkaStart: topicStart,
    metadata,
  }))
  return fastJsonBytes({ entries })
}

/** @throws MqError badBody */
export function decodeCommittedRanges(body: Buffer): CommittedRange[] {
  return entriesOf(body, (fields) => ({
    minOffset: fields.integer('minOffset'),
    maxOffset: fields.integer('maxOffset'),
    openOffset: fields.optionalInteger('openOffset'),
    topicStart: fields.optionalInteger('kafkaStart'),
    metadata: fields.has('metadata') ? fields.table('metadata', readText) : undefined,
  }))
}

function readQueue(fields: JsonFields): TopicQueue {
  return { topic: fields.text('topic'), queueId: fields.int32('queueId') }
}

function entriesOf<Entry>(body: Buffer, read: (fields: JsonFields) => Entry): Entry[] {
  return JsonFields.ofLimitedBody(body, 'import', REQUEST_BODY).objects('entries', read)
}
