import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { putInt16, putInt32 } from '../../../../protocol/bytes/big-endian.ts'
import { ByteView, copyBytes } from '../../../../protocol/bytes/byte-view.ts'
import type { Output } from '../../../../transport/output.ts'
import { putVarint, UINT16_MAX, varintBytes } from './fields.ts'
import type { ProtocolLevel } from './packets.ts'
import { PROPERTIES } from './properties.ts'

export interface Recipient {
  readonly output: Output
  readonly level: ProtocolLevel
  readonly packetBytesMax: number
}

/**
 * Writes PUBLISH packets straight into a connection's output. A fan-out encodes the topic once, and properties are
 * stored encoded. The caller sets the fields that differ between subscribers.
 */
export class PublishWriter {
  header = 0
  /** The packet id, and below the expiry, subscription id and topic alias. Each is 0 if the packet has none. */
  packetId = 0
  expirySeconds = 0
  subscriptionId = 0
  alias = 0
  /** The subscription identifiers, if one copy serves several subscriptions. */
  subscriptionIds: readonly number[] | undefined
  omitsTopic = false
  #cachedTopicName = ''
  #cachedTopicBytes = 0
  readonly #topic = new ByteView()
  readonly #source = new ByteView()
  readonly #target = new ByteView()

  constructor() {
    // Leave room for one more character, to detect a topic name that is too long.
    this.#topic.of(Buffer.allocUnsafe(UINT16_MAX + 4))
  }

  /** Writes one PUBLISH. @returns false if the packet would be too large for the recipient */
  write({ level, output, packetBytesMax }: Recipient, message: QueueMessage): boolean {
    const topicBytes = this.omitsTopic ? 0 : this.#encodeTopic(message.key)
    const propertyBytes = level === 5 ? this.#perCopyPropertyBytes() + message.headEnd - message.headAt : 0
    const fieldBytes = (this.packetId > 0 ? 4 : 2) + (level === 5 ? varintBytes(propertyBytes) : 0)
    const length = fieldBytes + topicBytes + propertyBytes + message.bodyBytes
    const bytes = 1 + varintBytes(length) + length
    if (bytes > packetBytesMax || topicBytes > UINT16_MAX) return false
    output.reserve(bytes)
    const { buffer } = output
    this.#target.of(buffer)
    buffer[output.at] = this.header
    let at = putVarint(buffer, output.at + 1, length)
    putInt16(buffer, at, topicBytes)
    at = copyBytes(this.#target, at + 2, this.#topic, 0, topicBytes)
    if (this.packetId > 0) {
      putInt16(buffer, at, this.packetId)
      at += 2
    }
    if (level === 5) {
      at = this.#putPerCopyProperties(buffer, putVarint(buffer, at, propertyBytes))
      at = this.#copy(at, message.head, message.headAt, message.headEnd)
    }
    output.at = this.#copy(at, message.body, message.bodyAt, message.bodyEnd)
    return true
  }

  #encodeTopic(key: string): number {
    if (key !== this.#cachedTopicName) this.#cachedTopicBytes = this.#topic.buffer.write(key)
    this.#cachedTopicName = key
    return this.#cachedTopicBytes
  }

  #perCopyPropertyBytes(): number {
    const { alias, expirySeconds, subscriptionId } = this
    const bytes = (expirySeconds && 5) + (alias && 3) + subscriptionIdBytes(subscriptionId)
    return this.subscriptionIds?.reduce((sum, id) => sum + subscriptionIdBytes(id), bytes) ?? bytes
  }

  #putPerCopyProperties(buffer: Buffer, from: number): number {
    let at = from
    if (this.expirySeconds > 0) {
      buffer[at] = PROPERTIES.messageExpiry.id
      putInt32(buffer, at + 1, this.expirySeconds)
      at += 5
    }
    if (this.alias > 0) {
      buffer[at] = PROPERTIES.topicAlias.id
      putInt16(buffer, at + 1, this.alias)
      at += 3
    }
    if (this.subscriptionIds) for (const id of this.subscriptionIds) at = putSubscriptionId(buffer, at, id)
    return putSubscriptionId(buffer, at, this.subscriptionId)
  }

  #copy(at: number, source: Buffer, from: number, end: number): number {
    if (from === end) return at
    this.#source.of(source)
    return copyBytes(this.#target, at, this.#source, from, end)
  }
}

function subscriptionIdBytes(subscriptionId: number): number {
  return subscriptionId && 1 + varintBytes(subscriptionId)
}

function putSubscriptionId(buffer: Buffer, at: number, subscriptionId: number): number {
  if (subscriptionId === 0) return at
  buffer[at] = PROPERTIES.subscriptionId.id
  return putVarint(buffer, at + 1, subscriptionId)
}
