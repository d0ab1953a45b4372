import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { isSyncDue } from '../../../../broker/retention/topic-policies.ts'
import { type MessageContent, RecordSender } from '../../../../broker/send/record-sender.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { quotaExceeded } from '../../../../broker/tables/quotas/quotas.ts'
import { murmur2 } from '../../../../protocol/bytes/murmur2.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import { ConvertedMessage } from '../../../amqp/model/formats/converted-message.ts'
import { type RecordHeaders, recordHeadersOf } from '../../../amqp/model/formats/record-headers.ts'
import { recordBytesMax } from '../../../amqp/model/types/host-extension.ts'
import { GROUP_HEADER } from '../../../amqp/model/types/jms-format.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import type { Destination } from '../types/other-groups.ts'
import type { HeldRecords } from './held-records.ts'
import { ROUTED_EVERYWHERE } from './message-origin.ts'
import { contentOf } from './record-form.ts'

/**
 * Stores queue messages in topics. `QueueEngine.whenStored` covers the records, and queues share their bodies.
 * For `isAtomic`, see `Route`.
 */
export class RecordWriter {
  readonly #parts: BridgeParts
  readonly #held: HeldRecords
  readonly #sender: RecordSender

  constructor(parts: BridgeParts, held: HeldRecords) {
    this.#parts = parts
    this.#held = held
    this.#sender = new RecordSender(parts)
  }

  /** Why the settings of a topic refuse a message; undefined if they do not. */
  refusalOf(topic: Destination, { bodyBytes }: QueueMessage): MqError | undefined {
    const { mappings, policies } = this.#parts
    const { name } = topic
    const isLocal = 'config' in topic
    if (isLocal && topic.isSystem) return undefined
    if (!(isLocal ? isWritable(topic.config.perm) && topic.config.writeQueueNums > 0 : topic.isWritable))
      return new MqError('noPermission', `topic ${name} is not writable: see its perm and its write queues`)
    if (mappings.get(name))
      return new MqError(
        'invalidParameter',
        `topic ${name} is static, so only RocketMQ clients can send to it`,
      )
    const batchBytesMax = (isLocal ? policies.of(name).batchBytesMax : topic.bodyBytesMax) ?? bodyBytes
    if (bodyBytes <= batchBytesMax) return undefined
    return new MqError(
      'messageIllegal',
      `the message body has ${bodyBytes} bytes, more than max.message.bytes ${batchBytesMax} of topic ${name}`,
    )
  }

  /**
   * Must precede `write` in the same turn, so that a message gets to all of its destinations or to none.
   * @throws MqError busy, notWritable; that of `refusalOf`
   */
  check(topic: Destination, message: QueueMessage): void {
    const { clock, engine, quotas } = this.#parts
    const refusal = this.refusalOf(topic, message)
    if (refusal) throw refusal
    if (engine.refusal !== undefined) throw new MqError('notWritable', engine.refusal)
    if (quotas.has('send') && quotas.waitMs('send', { topic: topic.name }, clock.monoMs()) > 0)
      throw new MqError('busy', quotaExceeded({ topic: topic.name }))
    if ('config' in topic) this.#checkReplicas(topic)
    this.#held.check('config' in topic ? topic : topic.slotFor(hashOf(message)).outbox)
    engine.checkPublish(recordBytesMax(message))
  }

  headersOf(message: QueueMessage, tag: string): RecordHeaders {
    const shown = recordHeadersOf(this.#parts.hosts.formats.headOf(message.format).propertiesOf(message), tag)
    if (!(message instanceof ConvertedMessage)) return shown
    const headers = new Map(shown.headers)
    headers.delete(GROUP_HEADER)
    // each JMS message has a priority and a timestamp, so each record would have its head twice
    return { key: shown.headers.get(GROUP_HEADER) ?? shown.key, headers, needsOrigin: false }
  }

  /** Writes to the queue that the JMS group chooses, or else the routing key. */
  writeByKey(topic: Destination, message: QueueMessage, isAtomic: boolean, mark = ROUTED_EVERYWHERE): number {
    const { headers, key, needsOrigin } = this.headersOf(message, tagOf(topic, message.key))
    return this.#place(topic, message, { key, headers, needsOrigin, mark }, isAtomic)
  }

  /** For the message of a session. Its name is the key of the record, and chooses the queue. */
  writeByName(topic: Destination, message: QueueMessage, isAtomic: boolean, mark: string): number {
    const { key } = message
    const { headers } = this.headersOf(message, tagOf(topic, key.replaceAll('/', '.')))
    return this.#place(topic, message, { key, headers, needsOrigin: false, mark }, isAtomic)
  }

  /** @returns the bit from `QueueEngine.demand`; 0 if the settings of the topic need none */
  write(topic: Topic, message: QueueMessage, shown: RecordHeaders, isAtomic: boolean, queueId = 0): number {
    const { clock, engine, store } = this.#parts
    const queue = store.queues.queue(topic.queues, queueId)
    const offset = this.#held.nextOffsetOf(queue)
    const content = contentOf(message, shown)
    const position = this.#held.takes(queue, isAtomic)
      ? this.#held.hold(topic, queue, content, message)
      : this.append(topic, queueId, content, clock.nowMs())
    engine.shareBody(message, position)
    if (!topic.isSystem) this.#charge(topic, message)
    return this.#demand(topic, offset)
  }

  /** Must follow a `QueueEngine.checkPublish`. @returns the log position */
  append(topic: Topic, queueId: number, content: MessageContent, bornMs: number): number {
    const { engine, sender } = this.#parts
    this.#sender.begin(topic, queueId, sender.storeHost)
    return this.#sender.sendAccepted(content, bornMs, engine.track())
  }

  /** Demands at least what any earlier record of the topic has. */
  demandAgain(topic: Destination): number {
    return this.#parts.engine.demand(this.#copiesFor(topic), true)
  }

  #place(topic: Destination, message: QueueMessage, shown: RecordHeaders, isAtomic: boolean): number {
    const hash = hashOf(message)
    if ('config' in topic)
      return this.write(topic, message, shown, isAtomic, hash % topic.config.writeQueueNums)
    const { outbox, systemProperties } = topic.slotFor(hash)
    this.#charge(topic, message)
    return this.write(outbox, message, { ...shown, systemProperties }, isAtomic)
  }

  #charge({ name }: Destination, message: QueueMessage): void {
    const { clock, quotas } = this.#parts
    const bytes = message.format === SESSION_FORMAT ? message.wholeBytes : message.bodyBytes
    if (quotas.has('send'))
      quotas.charge('send', { topic: name }, { messages: 1, bytes, nowMs: clock.monoMs() })
  }

  #demand(topic: Topic, offset: number): number {
    const { confirmations, engine, policies, store } = this.#parts
    const copies = this.#copiesFor(topic)
    const needsSync = isSyncDue(policies.of(topic.name), offset, 1, store.settings)
    if (!needsSync && copies <= confirmations.usualCopies) return 0
    return engine.demand(copies, needsSync)
  }

  #checkReplicas(topic: Topic): void {
    const { confirmations, log } = this.#parts
    const copies = this.#copiesFor(topic)
    if (copies <= confirmations.usualCopies || copies <= confirmations.connectedCount) return
    log.warn(
      { topic: topic.name, copies },
      'messages for a topic wait: too few replicas for min.insync.replicas',
    )
    throw new MqError('busy', `topic ${topic.name} needs ${copies} connected replicas (min.insync.replicas)`)
  }

  #copiesFor({ name }: Destination): number {
    const { confirmations, policies } = this.#parts
    return confirmations.copiesFor(policies.of(name).copiesMin ?? 1)
  }
}

/** The key without the topic's name. */
function tagOf({ name }: Destination, key: string): string {
  return `${key}.`.startsWith(`${name}.`) ? key.slice(name.length + 1) : key
}

function hashOf(message: QueueMessage): number {
  const key = (message instanceof ConvertedMessage && message.jmsHead.groupId) || message.key
  return murmur2(Buffer.from(key)) & 0x7fff_ffff
}
