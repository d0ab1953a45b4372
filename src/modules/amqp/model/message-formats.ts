import { MqError } from '../../../base/errors.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { ConvertedMessage } from './formats/converted-message.ts'
import { JmsHeads } from './formats/jms-heads.ts'
import type { JmsFormat } from './types/jms-format.ts'
import { DEFAULT_FORMAT, type HeadFormat, type MessageFormat } from './types/message-format.ts'

/** The registry of the protocols' message formats. */
export class MessageFormats {
  readonly #byId = new Map<number, MessageFormat | HeadFormat>()
  readonly #jms = new Map<number, JmsFormat>()

  add(format: MessageFormat | HeadFormat): void {
    this.#byId.set(format.id, format)
  }

  addJms(format: JmsFormat): void {
    this.#jms.set(format.id, format)
    if (format.id !== DEFAULT_FORMAT) this.add(new JmsHeads(format))
  }

  /**
   * Converts a JMS or STOMP message to the AMQP 0-9-1 format, and decodes its body. Returns other messages unchanged.
   */
  toDefaultFormat(message: QueueMessage, frameBytesMax?: number): QueueMessage {
    const isPlain = message.format === DEFAULT_FORMAT || !this.#jms.has(message.format)
    return isPlain ? message : new ConvertedMessage(this, message, frameBytesMax)
  }

  /** Returns the JMS view of a format, including AMQP 0-9-1. @throws MqError notSupported */
  jms(id: number): JmsFormat {
    const format = this.#jms.get(id)
    if (!format) throw new MqError('notSupported', `JMS clients cannot use message format ${id}`)
    return format
  }

  /** Returns a format that virtual hosts can route. @throws MqError notSupported */
  of(id: number): MessageFormat {
    const format = this.headOf(id)
    if ('deadLetterHead' in format) return format
    throw new MqError('notSupported', `virtual hosts cannot use message format ${id}`)
  }

  /** Returns any format, even one that supports only properties. @throws MqError notSupported */
  headOf(id: number): MessageFormat | HeadFormat {
    const format = this.#byId.get(id)
    if (!format) throw new MqError('notSupported', `message format ${id} is unknown`)
    return format
  }
}
