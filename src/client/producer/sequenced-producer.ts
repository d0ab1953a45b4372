import { FAILED_SENDS_MAX, SEQUENCE, sequenceText } from '../../protocol/message/sequence-mark.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { invalidValueError, isRecord } from '../checks.ts'
import type { Message } from '../message/message.ts'
import { checkMessage } from '../message/prepared-message.ts'
import type { SendResult } from '../message/send-result.ts'
import type { Producer, SendOptions } from './producer.ts'
import { type QueueSelector, selectorOf } from './queue-choice.ts'

/** A sequence number, and the text that its message carries. */
interface IssuedSequenceNumber {
  readonly number: number
  readonly unsure: readonly number[]
  readonly text: string
}

/** Sequence of one producer in one queue. */
class QueueSequence {
  readonly #producer: string
  #lastNumber = 0
  #settled = 0
  /** Sequence numbers whose sends have ended while a send with a lower number is still running. */
  readonly #endedNumbers = new Set<number>()
  /** Sequence numbers of failed sends, kept until a stored message has reported them. */
  readonly #failedNumbers = new Set<number>()

  constructor(producer: string) {
    this.#producer = producer
  }

  take(): IssuedSequenceNumber {
    const number = ++this.#lastNumber
    const all = [...this.#failedNumbers]
      .filter((each) => each <= this.#settled)
      .sort((one, other) => one - other)
    const unsure = all.slice(0, FAILED_SENDS_MAX)
    // Sequence numbers of failed sends that do not fit into this message are reported by a later message.
    const settled = (all[FAILED_SENDS_MAX] ?? this.#settled + 1) - 1
    return { number, unsure, text: sequenceText({ producer: this.#producer, number, settled, unsure }) }
  }

  ended({ number, unsure }: IssuedSequenceNumber, isStored: boolean): void {
    if (isStored) for (const each of unsure) this.#failedNumbers.delete(each)
    else this.#failedNumbers.add(number)
    this.#endedNumbers.add(number)
    while (this.#endedNumbers.delete(this.#settled + 1)) this.#settled++
  }
}

/**
 * Numbers the messages of a producer per queue. Each message also carries which earlier ones were
 * acknowledged, so that `ternmq audit` finds lost and duplicated messages. The queues are taken in
 * turn unless the options choose one. A send is never retried at another queue.
 */
export class SequencedProducer {
  /** Id of this producer in audits. */
  readonly id: string
  readonly #producer: Producer
  readonly #sequences = new Map<string, QueueSequence>()
  #sentCount = 0

  /**
   * Created by `Client.sequencedProducer`.
   * @param id must never have been used by another producer
   */
  constructor(producer: Producer, id: string) {
    this.#producer = producer
    this.id = id
  }

  /** Sends a message with the next sequence number of its queue. @throws as `Producer.send` */
  async send(message: Message, options: SendOptions = {}): Promise<SendResult> {
    checkMessage(message)
    if (!isRecord(options)) throw invalidValueError('options', { expected: 'an object' }, options)
    const select = selectorOf(options)
    const { hashKey, queueIndex, select: _, ...others } = options
    const queue = options.queue ?? (await this.#nextQueue(message, select, options))
    const sequence = this.#sequenceOf(queue)
    const taken = sequence.take()
    const numbered = { ...message, properties: { ...message.properties, [SEQUENCE]: taken.text } }
    let isStored = false
    try {
      const result = await this.#producer.send(numbered, { ...others, queue })
      isStored = true
      return result
    } finally {
      sequence.ended(taken, isStored)
    }
  }

  async close(): Promise<void> {
    await this.#producer.close()
  }

  async #nextQueue(
    message: Message,
    select: QueueSelector | undefined,
    options: SendOptions,
  ): Promise<MessageQueue> {
    const queues = await this.#producer.queues(message.topic, options)
    if (select) return select(queues, message)
    const open = queues.filter((queue) => this.#producer.hasMaster(queue))
    const turns = open.length > 0 ? open : queues
    return turns[this.#sentCount++ % turns.length] as MessageQueue
  }

  #sequenceOf({ brokerName, queueId, topic }: MessageQueue): QueueSequence {
    const key = `${topic} ${brokerName} ${queueId}`
    const known = this.#sequences.get(key)
    if (known) return known
    const sequence = new QueueSequence(this.id)
    this.#sequences.set(key, sequence)
    return sequence
  }
}
