const NO_BYTES: Buffer = Buffer.alloc(0)

export const NO_KEYS: readonly string[] = []

/**
 * A message on its way to or from queues. Head and body are ranges of other buffers, and instances are reused. So
 * one that is passed to a function is valid only during that call.
 */
export class QueueMessage {
  /** Identifies the protocol encoding of `head`, 1 to 255. */
  format = 0
  /** The message priority, 0 to 255. */
  priority = 0
  /** Whether the sender gave no priority, so that `priority` is 0. Not stored. */
  lacksPriority = false
  /** The message's own time to live; -1 if it has none. */
  ttlMs = -1
  /** The engine time (`QueueEngine.nowMs`) at which the message was stored. Set by the engine. */
  storedMs = 0
  /** The message id, set by the engine. -1 if no queue has accepted the message. */
  id = -1
  /** The 32-bit value that `publish` got for the queue from which the message was read, such as its MQTT QoS. */
  note = 0
  /** The log position of a record that already has this body, so that it need not be stored again; or -1. */
  storedAt = -1
  /** The message's routing delay. Like `origin` (the sending client), it is not stored. */
  delayMs = 0
  origin = ''
  exchange = ''
  key = ''
  /** Further routing keys. */
  moreKeys = NO_KEYS
  /** The message properties, as their protocol encodes them. The engine does not read them. */
  head = NO_BYTES
  headAt = 0
  headEnd = 0
  body = NO_BYTES
  bodyAt = 0
  bodyEnd = 0

  get bodyBytes(): number {
    return this.bodyEnd - this.bodyAt
  }

  /** The approximate total size of key, head and body. */
  get wholeBytes(): number {
    return this.key.length + this.headEnd - this.headAt + this.bodyBytes
  }

  setHead(head: Buffer, at = 0, end = head.length): void {
    this.head = head
    this.headAt = at
    this.headEnd = end
  }

  setBody(body: Buffer, at = 0, end = body.length): void {
    this.storedAt = -1
    this.body = body
    this.bodyAt = at
    this.bodyEnd = end
  }

  /** Subtracts the elapsed time from the TTL, so that the message keeps its expiry time when it is stored again. */
  deductElapsedTtl(nowMs: number): void {
    if (this.ttlMs >= 0) this.ttlMs = Math.max(this.storedMs + this.ttlMs - nowMs, 0)
    this.storedMs = nowMs
  }

  /** Returns a message with its own memory. */
  copy(): QueueMessage {
    const copy = Object.assign(new QueueMessage(), this)
    copy.setHead(Buffer.from(this.head.subarray(this.headAt, this.headEnd)))
    copy.setBody(Buffer.from(this.body.subarray(this.bodyAt, this.bodyEnd)))
    return copy
  }
}
