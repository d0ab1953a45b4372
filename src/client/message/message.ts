/** A message to send. */
export interface Message {
  /** Name of the topic. */
  readonly topic: string
  /** The payload, at least one byte. Strings are sent as UTF-8. A buffer must not change until the send is done. */
  readonly body: string | Uint8Array
  /** Tag that consumers can filter by. */
  readonly tag?: string
  /** One or several keys to find the message by. A key has no spaces. */
  readonly keys?: string | readonly string[]
  /** Further properties for the receiver. Names that RocketMQ uses itself are not allowed. */
  readonly properties?: Readonly<Record<string, string>>
  /**
   * Message group for a FIFO topic: 5.x clients get the messages of a group in order. Give it as
   * `hashKey` too, so that they are in one queue.
   */
  readonly messageGroup?: string
  /** Any 32-bit number for the receiver. Default: 0. */
  readonly flag?: number
  /**
   * Delays the delivery by a level of the broker, from 1 (1 s) to 18 (2 h) unless the broker is
   * configured otherwise.
   */
  readonly delayLevel?: number
  /** Delays the delivery by this time after the message was stored, in milliseconds. */
  readonly delayMs?: number
  /** Delivers the message at this time, in milliseconds since 1970. */
  readonly deliverAtMs?: number
  /**
   * Whether the broker responds only after the flush to disk and the replication that it is
   * configured for. Default: true.
   */
  readonly waitStored?: boolean
}
