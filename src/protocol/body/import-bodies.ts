import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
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
  /** The timers that were due up to this time had been delivered then, so their messages are gone. */
  readonly deletedMs?: number | undefined
}

/** An entry of TERN_IMPORT_OFFSETS. */
export interface ImportedOffset extends TopicQueue {
  readonly group: string
  /** The group's offset at the source. */
  readonly sourceOffset: number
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
    end: fields.integer('end'),
    firstOwn: fields.integer('firstOwn'),
  }))
}

/** @throws MqError badBody */
export function decodeOffsetOutcomes(body: Buffer): OffsetOutcome[] {
  return entriesOf(body, (fields) => fields.word('outcome', offsetOutcomes))
}

function readQueue(fields: JsonFields): TopicQueue {
  return { topic: fields.text('topic'), queueId: fields.int32('queueId') }
}

function entriesOf<Entry>(body: Buffer, read: (fields: JsonFields) => Entry): Entry[] {
  return JsonFields.ofBody(body, 'import').objects('entries', read)
}
