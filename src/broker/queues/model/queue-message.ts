const NO_BYTES: Buffer = Buffer.alloc(0)

export const NO_KEYS: readonly string[] = []

/**
 * A message on its way to or from queues. Head and body are ranges of other buffers, and instances are reused. So
 * one that is passed to a function is valid only during that call.
 */
export class QueueMessage {
  /** Names the encoding of the head, 1 to 255. */
  format = 0
  /** 0 to 255. */
  priority = 0
  /** Not stored: its sender has given none, so `priority` is 0. */
  lacksPriority = false
  /** -1: the message has no time to live of its own. */
  ttlMs = -1
  /** `QueueEngine.nowMs` when it was stored. Set by the engine. */
  storedMs = 0
  /** Set by the engine. -1 if no queue has taken it. */
  id = -1
  /** What `publish` got for the queue from which it was read. */
  note = 0
  /** Where the log has the body, or -1: see `QueueEngine.shareBody`. */
  storedAt = -1
  /** Not stored: how long its routing waits, and the client that sends it. */
  delayMs = 0
  origin = ''
  exchange = ''
  key = ''
  /** Further routing keys. */
  moreKeys = NO_KEYS
  /** The properties, as their protocol encodes them. The engine does not read them. */
  head = NO_BYTES
  headAt = 0
  headEnd = 0
  body = NO_BYTES
  bodyAt = 0
  bodyEnd = 0

  get bodyBytes(): number {
    return this.bodyEnd - this.bodyAt
  }

  /** About the size of key, head and body. */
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

  /** Keeps its time of expiry when it is stored again. */
  age(nowMs: number): void {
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
