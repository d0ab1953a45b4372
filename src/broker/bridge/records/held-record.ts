// A held record is a message of the queue engine. Its body is that of the original message, so that queues can share it.
// Its head has the rest, in the values of `Packer`:
//
//     topic, stored id of the topic, queue id, from, bornMs
//     length, properties
//     the part of the record's body that precedes the message's
import { Packer, Unpacker } from '../../queues/model/packing.ts'
import { QueueMessage } from '../../queues/model/queue-message.ts'
import type { MessageContent } from '../../send/record-sender.ts'

export interface RecordPlace {
  readonly topic: string
  /** Empty if the topic has no stored id. */
  readonly topicId: string
  readonly queueId: number
  /** The record gets this offset or a higher one. */
  readonly from: number
  readonly bornMs: number
}

/** A record that is not in its topic yet, with its own memory. */
export interface HeldRecord extends RecordPlace {
  /** Of its message in the engine. */
  readonly id: number
  readonly content: MessageContent
}

const packer = new Packer()

/** The result is valid until the next call. @param content the result of `contentOf` for the message */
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

/** @throws MqError badRecord */
export function unpackHeld({ body, bodyAt, bodyEnd, head, headAt, headEnd, id }: QueueMessage): HeldRecord {
  const input = new Unpacker(head, headAt, headEnd)
  const [topic, topicId] = [input.text(), input.text()]
  const [queueId, from, bornMs] = [input.number(), input.number(), input.signed()]
  const propertiesAt = input.field()
  const properties = Buffer.concat([head.subarray(propertiesAt, headEnd), body.subarray(bodyAt, bodyEnd)])
  const propertiesEnd = input.at - propertiesAt
  const range = { body: properties, bodyAt: propertiesEnd, bodyEnd: properties.length }
  const content = { ...range, properties, propertiesEnd, mayHaveKeys: true }
  return { topic, topicId, queueId, from, bornMs, id, content }
}
