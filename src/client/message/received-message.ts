import { MqError, messageOf } from '../../base/errors.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { type HostAddress, ipV4TextAt, ipV6TextAt } from '../../protocol/bytes/host-address.ts'
import { decompressBody } from '../../protocol/message/message-body.ts'
import { offsetMessageIdText } from '../../protocol/message/message-id.ts'
import { PropertyName, parseProperties } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { ResponseRecordCursor } from '../../protocol/message/response-record-cursor.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import { matchesTag, type TagExpression } from '../../protocol/model/tag-expression.ts'
import { ClientError } from '../client-error.ts'

/** Maximum size of a decompressed body: the largest `maxMessageSize` of a broker. */
const BODY_BYTES_MAX = 16 * 1024 * 1024

const properties = new PropertyScan()

/** Maps the error for a permanently unreadable body to the message that it belongs to. */
const unreadableBodyErrors = new WeakMap<Error, ReceivedMessage>()

/** How many nested `cause` errors are searched for an unreadable-body error. */
const CAUSES_MAX = 16

/** Whether a handler failed because the body of its message is damaged. A retry cannot help. */
export function isUnreadable(message: ReceivedMessage, error: unknown): boolean {
  let cause = error
  for (let i = 0; i < CAUSES_MAX && cause instanceof Error; i++) {
    if (unreadableBodyErrors.get(cause) === message) return true
    cause = cause.cause
  }
  return false
}

/**
 * A message from a broker. Body and properties are read on first use from the bytes of the
 * response. A message therefore keeps up to 256 KiB of neighbouring messages in memory: copy the
 * body if you keep it for long.
 */
export class ReceivedMessage {
  /** The queue that the message was read from. For a retried message, a queue of the group's retry topic. */
  readonly queue: MessageQueue
  readonly queueOffset: number
  /** Offset in the commit log of the broker, in bytes. */
  readonly commitLogOffset: number
  /** Bits of `MessageSysFlag`: compression, transaction state, address types. */
  readonly sysFlag: number
  /** The 32-bit `flag` value that the sender has set on the message. */
  readonly flag: number
  /** When the message was sent, by the sender's clock, in milliseconds since 1970. */
  readonly bornMs: number
  /** When the message was stored, by the broker's clock, in milliseconds since 1970. */
  readonly storedMs: number
  /** How often the consumer group has retried the message. */
  readonly reconsumeTimes: number
  /** Size in the commit log, in bytes. */
  readonly storeSizeBytes: number
  readonly #bytes: Buffer
  readonly #fieldPositions: FieldPositions
  #body: Buffer | undefined
  #properties: ReadonlyMap<string, string> | undefined

  /**
   * @param scan positioned on the message
   * @param offsetDelta difference between a static topic's queue offsets and those in the records
   */
  constructor(scan: RecordScan, queue: MessageQueue, offsetDelta = 0) {
    this.queue = queue
    this.queueOffset = scan.queueOffset + offsetDelta
    this.commitLogOffset = scan.physicalOffset
    this.sysFlag = scan.sysFlag
    this.flag = scan.flag
    this.bornMs = scan.bornTimestampMs
    this.storedMs = scan.storeTimestampMs
    this.reconsumeTimes = scan.reconsumeTimes
    this.storeSizeBytes = scan.bytes
    this.#bytes = scan.buffer
    const { storeHostAt, bodyAt, bodyEnd, propertiesAt, propertiesEnd } = scan
    this.#fieldPositions = { storeHostAt, bodyAt, bodyEnd, propertiesAt, propertiesEnd }
  }

  /** The topic that the message was sent to, even if it is delivered from the group's retry topic. */
  get topic(): string {
    const { topic } = this.queue
    return isRetryTopic(topic) ? (this.properties.get(PropertyName.RETRY_TOPIC) ?? topic) : topic
  }

  /**
   * The body as it was sent.
   * @throws ClientError badRecord when it cannot be decompressed, notSupported when the codec is
   *   missing: lz4 requires the package lz4-napi, zstd requires Node.js 22.15 or @bokuweb/zstd-wasm
   */
  get body(): Buffer {
    this.#body ??= this.#decompressed()
    return this.#body
  }

  /** The body as it is stored, possibly compressed (`compressionOf(sysFlag)`). */
  get storedBody(): Buffer {
    return this.#bytes.subarray(this.#fieldPositions.bodyAt, this.#fieldPositions.bodyEnd)
  }

  /** The body as UTF-8 text. */
  get text(): string {
    return this.body.toString('utf8')
  }

  get properties(): ReadonlyMap<string, string> {
    const { propertiesAt, propertiesEnd } = this.#fieldPositions
    this.#properties ??= parseProperties(this.#bytes.toString('utf8', propertiesAt, propertiesEnd))
    return this.#properties
  }

  get tag(): string | undefined {
    return this.properties.get(PropertyName.TAGS)
  }

  get keys(): readonly string[] {
    return (this.properties.get(PropertyName.KEYS) ?? '').split(' ').filter((key) => key !== '')
  }

  /** Id from the sender, or from the broker if the sender set none. It is the same for every delivery. */
  get messageId(): string {
    return this.properties.get(PropertyName.UNIQ_KEY) ?? this.offsetMessageId
  }

  /** Id from the broker: its address and the offset in its commit log. */
  get offsetMessageId(): string {
    return offsetMessageIdText({ host: this.storeHost, offset: this.commitLogOffset })
  }

  /** Address of the broker that stored the message. */
  get storeHost(): HostAddress {
    const { storeHostAt: at } = this.#fieldPositions
    return (this.sysFlag & MessageSysFlag.STORE_HOST_V6) !== 0
      ? { ip: ipV6TextAt(this.#bytes, at), port: int32At(this.#bytes, at + 16) }
      : { ip: ipV4TextAt(this.#bytes, at), port: int32At(this.#bytes, at + 4) }
  }

  #decompressed(): Buffer {
    try {
      return decompressBody(this.storedBody, this.sysFlag, BODY_BYTES_MAX)
    } catch (error) {
      const kind = error instanceof MqError ? error.kind : 'badRecord'
      const failure = new ClientError(kind, `message ${this.messageId}: ${messageOf(error)}`, {
        cause: error,
      })
      if (kind === 'badRecord') unreadableBodyErrors.set(failure, this)
      throw failure
    }
  }
}

/** Positions of the parts of a message in its bytes. */
interface FieldPositions {
  readonly storeHostAt: number
  readonly bodyAt: number
  readonly bodyEnd: number
  readonly propertiesAt: number
  readonly propertiesEnd: number
}

/** Called at most once per response, when damaged messages were skipped. */
export type DamageListener = (error: MqError) => void

/** Position of the records in a response. */
interface RecordRange {
  readonly at: number
  readonly end: number
  /** Difference between the offsets of a static topic's queue and those in the records. Default: 0. */
  readonly offsetDelta?: number
}

/**
 * Reads the messages of a pull response at `[at, end)`. Drops those whose tag does not match the
 * filter, since brokers compare only hashes of tags.
 * @param onDamaged called for damaged messages; by default they throw
 * @throws MqError badRecord when the bytes contain a damaged or incomplete message
 */
export function readMessages(
  bytes: Buffer,
  range: RecordRange,
  queue: MessageQueue,
  filter: TagExpression,
  onDamaged: DamageListener = throwDamageError,
): ReceivedMessage[] {
  const { topic, brokerName, queueId } = queue
  const place = `queue ${queueId} of ${topic} at ${brokerName}`
  return readRecords(bytes, range, filter, { queueOf: () => queue, place, onDamaged })
}

/** Parses the messages of a response that covers several queues of one broker. */
export function readQueues(
  bytes: Buffer,
  range: RecordRange,
  brokerName: string,
  filter: TagExpression,
  onDamaged: DamageListener = throwDamageError,
): ReceivedMessage[] {
  return readRecords(bytes, range, filter, {
    queueOf: ({ topic, queueId }) => ({ topic, brokerName, queueId }),
    place: `response of broker ${brokerName}`,
    onDamaged,
  })
}

function readRecords(
  response: Buffer,
  range: RecordRange,
  filter: TagExpression,
  source: {
    queueOf(scan: RecordScan): MessageQueue
    readonly place: string
    readonly onDamaged: DamageListener
  },
): ReceivedMessage[] {
  const messages: ReceivedMessage[] = []
  // Copy the bytes, because messages are views into them and outlive the response.
  const run = new ResponseRecordCursor(Buffer.from(response.subarray(range.at, range.end)))
  const { record } = run
  while (run.next()) {
    if (filter.tags.size > 0 && !matchesTag(filter, tagOf(record))) continue
    messages.push(new ReceivedMessage(record, source.queueOf(record), range.offsetDelta))
  }
  if (run.damagedCount > 0) source.onDamaged(new MqError('badRecord', `${source.place}: ${run.reason}`))
  return messages
}

function throwDamageError(error: MqError): never {
  throw error
}

function tagOf(scan: RecordScan): string | undefined {
  properties.read(scan.buffer, scan.propertiesAt, scan.propertiesEnd)
  return properties.optionalText(PropertyName.TAGS)
}
