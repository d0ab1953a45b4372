import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { isSyncDue } from '../../../../broker/retention/topic-policies.ts'
import { type MessageContent, RecordSender } from '../../../../broker/send/record-sender.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { quotaExceeded } from '../../../../broker/tables/quotas/quotas.ts'
import { murmur2 } from '../../../../protocol/bytes/murmur2.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import { topicOfKey } from '../../../../protocol/model/topic-spellings.ts'
import { ConvertedMessage } from '../../../amqp/model/formats/converted-message.ts'
import { type RecordHeaders, recordHeadersOf } from '../../../amqp/model/formats/record-headers.ts'
import { GROUP_HEADER } from '../../../amqp/model/types/jms-format.ts'
import { recordBytesMax } from '../../../amqp/model/types/vhost-extension.ts'
import { routingKeyOfName } from '../../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import type { Destination } from '../types/other-groups.ts'
import type { HeldRecords } from './held-records.ts'
import { ROUTED_EVERYWHERE } from './message-origin.ts'
import { recordContentOf } from './record-form.ts'

/**
 * Stores queue messages in topics. `QueueEngine.whenStored` also waits for these records, and queues share their
 * bodies. With `isAtomic`, a record is stored if and only if the open journal entry is.
 */
export class RecordWriter {
  readonly #parts: BridgeParts
  readonly #held: HeldRecords
  readonly #sender: RecordSender
  readonly #onEmptyTag: (key: string) => void

  constructor(parts: BridgeParts, held: HeldRecords, onEmptyTag: (key: string) => void) {
    this.#onEmptyTag = onEmptyTag
    this.#parts = parts
    this.#held = held
    this.#sender = new RecordSender(parts)
  }

  /** Returns the error with which a topic's settings refuse a message, or undefined if they accept it. */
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
   * Call before `write` in the same turn, so that a message reaches all of its destinations or none.
   * @throws MqError busy, notWritable; the error from `refusalOf`
   */
  check(topic: Destination, message: QueueMessage): void {
    const { clock, engine, quotas } = this.#parts
    const refusal = this.refusalOf(topic, message)
    if (refusal) throw refusal
    if (engine.refusal !== undefined) throw new MqError('notWritable', engine.refusal)
    if (quotas.has('send') && quotas.waitMs('send', { topic: topic.name }, clock.monoMs()) > 0)
      throw new MqError('busy', quotaExceeded({ topic: topic.name }))
    if ('config' in topic) this.#checkReplicas(topic)
    this.#held.check('config' in topic ? topic : topic.placementFor(hashOf(message)).outbox)
    engine.checkPublish(recordBytesMax(message))
  }

  headersOf(message: QueueMessage, tag: string): RecordHeaders {
    const shown = recordHeadersOf(
      this.#parts.vhosts.formats.headOf(message.format).propertiesOf(message),
      tag,
    )
    if (!(message instanceof ConvertedMessage)) return shown
    const headers = new Map(shown.headers)
    headers.delete(GROUP_HEADER)
    // Do not store a JMS message's original properties, which would double the head of every record.
    return { key: shown.headers.get(GROUP_HEADER) ?? shown.key, headers, needsOrigin: false }
  }

  /** Writes a message to the topic queue chosen by the hash of its JMS group id, or else of its routing key. */
  writeByKey(topic: Destination, message: QueueMessage, isAtomic: boolean, mark = ROUTED_EVERYWHERE): number {
    const { headers, key, needsOrigin } = this.headersOf(message, this.#tagOf(topic, message.key))
    return this.#writeToDestination(topic, message, { key, headers, needsOrigin, mark }, isAtomic)
  }

  /** Writes an MQTT message. Its MQTT topic name becomes the record key, and chooses the queue. */
  writeByName(
    topic: Destination,
    message: QueueMessage,
    isAtomic: boolean,
    mark: string,
    bornHost?: Buffer,
  ): number {
    const { key } = message
    const { headers } = this.headersOf(message, this.#tagOf(topic, routingKeyOfName(key)))
    return this.#writeToDestination(
      topic,
      message,
      { key, headers, needsOrigin: false, mark, bornHost },
      isAtomic,
    )
  }

  /** Writes a message to a local topic. @returns the bit for the topic's durability requirement, or 0 if none */
  write(topic: Topic, message: QueueMessage, shown: RecordHeaders, isAtomic: boolean, queueId = 0): number {
    const { clock, engine, store } = this.#parts
    const queue = store.queues.queue(topic.queues, queueId)
    const offset = this.#held.nextOffsetOf(queue)
    const content = recordContentOf(message, shown)
    const position = this.#held.mustHold(queue, isAtomic)
      ? this.#held.hold(topic, queue, content, message)
      : this.append(topic, queueId, content, clock.nowMs(), shown.bornHost)
    engine.shareBody(message, position)
    if (!topic.isSystem) this.#chargeQuota(topic, message)
    return this.#demandDurability(topic, offset)
  }

  /** Appends a record at once. Call `QueueEngine.checkPublish` first. @returns the log position */
  append(topic: Topic, queueId: number, content: MessageContent, bornMs: number, bornHost?: Buffer): number {
    const { engine, sender } = this.#parts
    this.#sender.begin(topic, queueId, bornHost ?? sender.storeHost)
    return this.#sender.sendAccepted(content, bornMs, engine.track())
  }

  /** Makes the confirm of a duplicate publish wait until the topic's earlier records are durable. */
  demandForDuplicate(topic: Destination): number {
    return this.#parts.engine.demand(this.#copiesFor(topic), true)
  }

  /** Returns a routing key without its leading topic name. All spellings of that name have the same length. */
  #tagOf({ name }: Destination, key: string): string {
    if (topicOfKey(key) !== name) return key
    if (key.length === name.length + 1) this.#onEmptyTag(key)
    return key.slice(name.length + 1)
  }

  #writeToDestination(
    topic: Destination,
    message: QueueMessage,
    shown: RecordHeaders,
    isAtomic: boolean,
  ): number {
    const hash = hashOf(message)
    if ('config' in topic)
      return this.write(topic, message, shown, isAtomic, hash % topic.config.writeQueueNums)
    const { outbox, systemProperties } = topic.placementFor(hash)
    this.#chargeQuota(topic, message)
    return this.write(outbox, message, { ...shown, systemProperties }, isAtomic)
  }

  #chargeQuota({ name }: Destination, message: QueueMessage): void {
    const { clock, quotas } = this.#parts
    const bytes = message.format === SESSION_FORMAT ? message.wholeBytes : message.bodyBytes
    if (quotas.has('send'))
      quotas.charge('send', { topic: name }, { messages: 1, bytes, nowMs: clock.monoMs() })
  }

  #demandDurability(topic: Topic, offset: number): number {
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

function hashOf(message: QueueMessage): number {
  const key = (message instanceof ConvertedMessage && message.jmsHead.groupId) || message.key
  return murmur2(Buffer.from(key)) & 0x7fff_ffff
}
