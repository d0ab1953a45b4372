import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, REQUEST_BODY, readText } from '../json/json-fields.ts'
import type { ImportMark } from '../message/import-mark.ts'
import type { TopicQueue } from '../model/topic-queue.ts'

/** Maximum number of entries, or of messages, in a request of an import. */
export const IMPORT_ENTRIES_MAX = 500

/** An entry of TERN_GET_IMPORT_PROGRESS. */
export interface ProgressQuery extends TopicQueue {
  /** The search for the last imported message goes back from this offset. Default: the end of the queue. */
  readonly before?: number | undefined
}

/** The last imported message of a queue. */
export interface QueueProgress {
  readonly minOffset: number
  /** Offset after the last imported message. If none was found: the lowest offset that the search has reached. */
  readonly end: number
  readonly mark: ImportMark | undefined
  /** Whether the search found messages that were produced directly to the target, rather than imported. */
  readonly hasOthers: boolean
  /** The log's end offset when a topic of this name was last deleted, if its records may still be in the log. */
  readonly deletedEnd?: number | undefined
  /** The deletion dropped the topic's timers due up to this time. Brokers before 0.12.0 deliver later ones. */
  readonly deletedMs?: number | undefined
}

/** An entry of the response to TERN_GET_COMMITTED_RANGES: the offsets of a queue that an import can copy now. */
export interface CommittedRange {
  /** First offset, including the records that were retained when their log files were deleted. */
  readonly minOffset: number
  /** End of the range: before any open transaction, and before trailing transaction markers and aborted records. */
  readonly maxOffset: number
  /** First offset of the oldest open transaction. */
  readonly openOffset?: number | undefined
  /** Where Kafka clients begin, if `deleteRecords` or `retention.ms` hides messages from them. In JSON: `kafkaStart`. */
  readonly topicStart?: number | undefined
  /** The texts that Kafka clients have committed with their offsets, by group. */
  readonly metadata?: ReadonlyMap<string, string> | undefined
}

/** Pseudo group whose offset is the start offset of a queue for Kafka clients. No real group has this name. */
export const KAFKA_START_GROUP = ''

/** An entry of TERN_IMPORT_OFFSETS. */
export interface ImportedOffset extends TopicQueue {
  /** The consumer group, or `KAFKA_START_GROUP` to set the queue's start offset for Kafka clients. */
  readonly group: string
  /** The group's offset at the source. */
  readonly sourceOffset: number
  /** The text that a Kafka client has committed with the offset. */
  readonly metadata?: string | undefined
  /** Offset after the last imported message of the target queue. */
  readonly end: number
  /** Offset of the first message in the target queue that was not imported; -1 if there is none. */
  readonly firstOwn: number
}

/**
 * Result of importing a group's offset. `same`: already right. `ahead`: the group is further at the target.
 * `consuming`: not moved, as it has members there. `blocked`: stopped before a message that was not imported.
 */
const offsetOutcomes = ['moved', 'same', 'ahead', 'consuming', 'blocked'] as const

export type OffsetOutcome = (typeof offsetOutcomes)[number]

/** Encodes the body of an import request or response. A response may cover only the first entries. */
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
