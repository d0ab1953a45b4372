import { messageOf } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { LeftQueue } from '../../../../broker/topics/static/left-queues.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { decodeMessages, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { copyFields, UNCONFIRMED_CODES } from '../../../../protocol/message/message-copy.ts'
import { DEDUP_KEY } from '../../../../protocol/message/message-properties.ts'
import type { RemoteBrokers } from './remote-brokers.ts'

const INTERVAL_MS = 1000

/**
 * Forwards messages that arrive in a static topic queue after it has moved away (`LeftQueue`) to the new broker, at
 * least once. In RocketMQ, consumers that have followed the move never get them.
 */
export class LateMessageForwarder {
  readonly #broker: Broker
  readonly #otherBrokers: RemoteBrokers
  /** Timer of the next forwarding round. Stays set until that round has ended. */
  #timer: Timer | undefined
  #isStopped = true
  #lastFailureText = ''

  constructor(broker: Broker, others: RemoteBrokers) {
    this.#broker = broker
    this.#otherBrokers = others
  }

  start(): void {
    this.#isStopped = false
    this.#broker.mappings.onLeft = () => this.#scheduleRound()
    this.#scheduleRound()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  get #isActive(): boolean {
    return !this.#isStopped && !this.#broker.topics.isCopy
  }

  #scheduleRound(): void {
    const { host, mappings } = this.#broker
    if (this.#timer || !this.#isActive || mappings.left().length === 0) return
    this.#timer = host.clock.after(INTERVAL_MS, () => void this.#forwardAll())
  }

  async #forwardAll(): Promise<void> {
    const { host, mappings } = this.#broker
    let failure = ''
    for (const left of mappings.left()) {
      try {
        await this.#forwardQueue(left)
      } catch (error) {
        failure = messageOf(error)
      }
    }
    if (failure !== '' && failure !== this.#lastFailureText && this.#isActive)
      host.log.warn({ error: failure }, 'could not pass on a late message of a static topic; retrying')
    this.#lastFailureText = failure
    this.#timer = undefined
    this.#scheduleRound()
  }

  async #forwardQueue(first: LeftQueue): Promise<void> {
    const { mappings, offsets, queries } = this.#broker
    const { queueId, topic } = first
    let left = first
    const isCurrent = (): boolean => this.#isActive && mappings.isCurrent(left)
    while (isCurrent() && left.lateOffset < queries.max(left)) {
      const offset = Math.max(left.lateOffset, queries.min(left))
      const message = await this.#read(left, offset)
      if (message && isCurrent()) await this.#send(left, message)
      if (!isCurrent()) return
      left = { ...left, lateOffset: Math.min(offset + 1, queries.max(left)) }
      mappings.putLeft(left)
      // Advance the groups that had finished this queue: they get the forwarded copy, and have no backlog here.
      for (const each of offsets.groupsOf(topic).map((group) => offsets.of(group, topic)))
        if (each.get(queueId) === offset) each.commit(queueId, left.lateOffset)
    }
  }

  /** Reads a late message. Undefined if it has expired or is damaged. */
  async #read({ queueId, topic }: LeftQueue, offset: number): Promise<MessageExt | undefined> {
    const { host, views } = this.#broker
    const record = await views.at({ topic, queueId })?.recordAt(offset)
    const [message] = record ? decodeMessages(record, () => undefined) : []
    if (!message) host.log.warn({ topic, queueId, offset }, 'a late message of a static topic cannot be read')
    return message
  }

  async #send({ id, topic }: LeftQueue, message: MessageExt): Promise<void> {
    // Drop the deduplication key, because the queue may have returned to this broker, which already knows the key.
    const fields = copyFields(message, { topic, queueId: id, drop: [DEDUP_KEY] })
    const expected = [...UNCONFIRMED_CODES, ResponseCode.MESSAGE_ILLEGAL]
    const { code, remark } = await this.#otherBrokers.send(id, { fields, body: message.body, expected })
    if (code !== ResponseCode.MESSAGE_ILLEGAL) return
    this.#broker.host.log.error(
      { topic, queueId: message.queueId, offset: message.queueOffset, error: remark },
      'the new broker of a queue refuses a late message; it stays here, and consumers may miss it',
    )
  }
}
