// The calls with which the groups of a catalogue copy messages for bindings and sessions (src/modules/bridge/README.md).
import { MqError } from '../../base/errors.ts'
import { RequestCode } from '../frame/request-code.ts'
import { JsonFields, readInteger } from '../json/json-fields.ts'
import { RECORD_BYTES_MIN } from '../message/record-draft.ts'
import { RecordScan } from '../message/record-scan.ts'
import type { PeerCall } from './peer-call.ts'

/** The offset of a queue that has not been read yet. */
export const NO_OFFSET = -1

export interface WantedTopic {
  readonly name: string
  readonly id: string
  /** For queues without an offset: the time from which to read, by the source's clock. */
  readonly sinceMs: number
  /** The next offset to read, by queue id. */
  readonly offsets: readonly number[]
}

/** A broker group's long poll for new messages. It replaces the previous poll; without topics, it returns at once. */
export interface FeedPoll {
  readonly group: string
  readonly topics: readonly WantedTopic[]
}

export interface FeedPart {
  readonly topic: string
  readonly queueId: number
  /** The messages, as commit log records. */
  readonly records: Buffer
  readonly next: number
}

export interface FeedBatch {
  readonly nowMs: number
  readonly parts: readonly FeedPart[]
}

export interface OutboxBatch {
  readonly topic: string
  readonly id: string
  /** The id of the sending broker group's outbox that holds these records. */
  readonly outbox: string
  readonly records: Buffer
}

/** Polls another broker group for messages. The result is one line of JSON, then the records of all parts. */
export const POLL_FEEDS: PeerCall<FeedPoll, FeedBatch> = {
  code: RequestCode.TERN_POLL_FEEDS,
  encode: (poll) => ({ body: Buffer.from(JSON.stringify(poll)) }),
  decode({ body }) {
    const fields = JsonFields.ofBody(body, 'poll')
    return { group: fields.text('group'), topics: fields.objects('topics', readWantedTopic) }
  },
  encodeResult({ nowMs, parts }) {
    const head = { nowMs, parts: parts.map(({ records, ...part }) => ({ ...part, bytes: records.length })) }
    return Buffer.concat([Buffer.from(`${JSON.stringify(head)}\n`), ...parts.map(({ records }) => records)])
  },
  decodeResult(body) {
    let at = body.indexOf('\n') + 1
    const head = JsonFields.ofBody(body.subarray(0, at), 'batch')
    const parts = head.objects('parts', (part) => {
      const from = at
      at += part.integer('bytes')
      const records = checkedCopy(body.subarray(from, at))
      return {
        topic: part.text('topic'),
        queueId: part.integer('queueId'),
        next: part.integer('next'),
        records,
      }
    })
    if (at !== body.length)
      throw new MqError('badBody', `the batch has ${body.length} bytes instead of ${at}`)
    return { nowMs: head.number('nowMs'), parts }
  },
  unserved: refuseAsNonLeader,
}

/** Stores copies of messages at another broker group. Returns when all records are durable. */
export const STORE_COPIES: PeerCall<OutboxBatch, void> = {
  code: RequestCode.TERN_STORE_COPIES,
  encode: ({ records, ...extFields }) => ({ extFields, body: records }),
  decode: (request) => ({
    topic: request.text('topic'),
    id: request.text('id'),
    outbox: request.text('outbox'),
    records: checkedCopy(request.body),
  }),
  encodeResult: () => Buffer.alloc(0),
  decodeResult: () => undefined,
  unserved: refuseAsNonLeader,
}

export function readWantedTopic(fields: JsonFields): WantedTopic {
  return {
    name: fields.text('name'),
    id: fields.text('id'),
    sinceMs: fields.integer('sinceMs'),
    offsets: fields.list('offsets', readInteger),
  }
}

function refuseAsNonLeader(): never {
  throw new MqError('notMaster', 'this broker does not lead a group of a catalogue at present')
}

/** Checks the records' layout and copies them out of the connection's buffer. The source has checked the CRCs. */
function checkedCopy(records: Buffer): Buffer {
  const record = new RecordScan()
  for (let at = 0; at < records.length; at += record.bytes) {
    const isLongEnough = records.length - at >= RECORD_BYTES_MIN
    if (isLongEnough) record.readChecked(records, at)
    if (!isLongEnough || !record.hasValidLayout || at + record.bytes > records.length)
      throw new MqError('badBody', `the record at byte ${at} is invalid`)
  }
  return Buffer.from(records)
}
