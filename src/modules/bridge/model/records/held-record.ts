// A held record is a topic record that is staged as a queue message. Its body is the original message's, so that queues
// can share it. Its head has the rest, encoded with `Packer`:
//
//     topic, id of the topic, queue id, from, bornMs
//     length, properties
//     the part of the record's body that precedes the message's
import { MqError } from '../../../../base/errors.ts'
import { Packer, Unpacker } from '../../../../broker/queues/model/packing.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { MessageContent } from '../../../../broker/send/record-sender.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { type RecordScan, recordsIn } from '../../../../protocol/message/record-scan.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import { contentIn, readRecordsFrom } from './stored-records.ts'

export interface RecordPlace {
  readonly topic: string
  readonly topicId: string
  readonly queueId: number
  /** The lowest queue offset that the record can get. */
  readonly from: number
  readonly bornMs: number
}

/** A record that is not written to its topic yet. It owns its buffers. */
export interface HeldRecord extends RecordPlace {
  /** The id and body size of the queue message that stages the record. */
  readonly id: number
  readonly bodyBytes: number
  readonly content: MessageContent
}

const packer = new Packer()

/** Encodes a held record as a queue message, valid until the next call. @param content from `recordContentOf` */
export function packHeld(place: RecordPlace, content: MessageContent, original: QueueMessage): QueueMessage {
  const { body, bodyAt, bodyEnd, properties, propertiesEnd } = content
  packer.clear().text(place.topic).text(place.topicId).number(place.queueId).number(place.from)
  packer.signed(place.bornMs).number(propertiesEnd).bytes(properties, 0, propertiesEnd)
  packer.bytes(body, bodyAt, bodyEnd - original.bodyBytes)
  const message = new QueueMessage()
  message.setHead(packer.buffer, 0, packer.end)
  message.setBody(original.body, original.bodyAt, original.bodyEnd)
  message.storedAt = original.storedAt
  return message
}

/** Decodes a held record from its queue message. @throws MqError badRecord */
export function unpackHeld({ body, bodyAt, bodyEnd, head, headAt, headEnd, id }: QueueMessage): HeldRecord {
  const input = new Unpacker(head, headAt, headEnd)
  const [topic, topicId] = [input.text(), input.text()]
  const [queueId, from, bornMs] = [input.number(), input.number(), input.signed()]
  const propertiesAt = input.skipField()
  const properties = Buffer.concat([head.subarray(propertiesAt, headEnd), body.subarray(bodyAt, bodyEnd)])
  const propertiesEnd = input.at - propertiesAt
  const range = { body: properties, bodyAt: propertiesEnd, bodyEnd: properties.length }
  const content = { ...range, properties, propertiesEnd, mayHaveKeys: true }
  return { topic, topicId, queueId, from, bornMs, id, bodyBytes: bodyEnd - bodyAt, content }
}

/** Counts how many of the held records, from the first on, are already stored in their topic queue. */
export async function storedCountOf(
  parts: BridgeParts,
  topic: Topic,
  queueId: number,
  records: readonly HeldRecord[],
): Promise<number> {
  const view = parts.views.of(parts.store.queues.queue(topic.queues, queueId), 'all', 'uncommitted')
  const { end, start } = view
  let count = 0
  for (let offset = Math.max(records[0]?.from ?? end, start); offset < end && count < records.length; ) {
    const read = await readRecordsFrom(parts, view, offset)
    if (read.next === offset) throw new MqError('busy', `topic ${topic.name} is not readable at present`)
    for (const stored of recordsIn(read.records)) if (isSameRecord(stored, records[count])) count++
    offset = read.next
  }
  return count
}

function isSameRecord(stored: RecordScan, held: HeldRecord | undefined): boolean {
  if (stored.bornTimestampMs !== held?.bornMs) return false
  const [one, other] = [contentIn(stored), held.content]
  return (
    one.properties.compare(other.properties, 0, other.propertiesEnd) === 0 &&
    one.body.compare(other.body, other.bodyAt, other.bodyEnd, one.bodyAt, one.bodyEnd) === 0
  )
}
