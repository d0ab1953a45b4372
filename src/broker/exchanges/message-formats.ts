import { MqError } from '../../base/errors.ts'
import type { HeadFormat, MessageFormat } from './model/message-format.ts'

/** The formats that the protocols have added. */
export class MessageFormats {
  readonly #byId = new Map<number, MessageFormat | HeadFormat>()

  add(format: MessageFormat | HeadFormat): void {
    this.#byId.set(format.id, format)
  }

  /** @throws MqError notSupported */
  of(id: number): MessageFormat {
    const format = this.headOf(id)
    if ('headAfter' in format) return format
    throw new MqError('notSupported', `virtual hosts cannot use message format ${id}`)
  }

  /** @throws MqError notSupported */
  headOf(id: number): MessageFormat | HeadFormat {
    const format = this.#byId.get(id)
    if (!format) throw new MqError('notSupported', `message format ${id} is unknown`)
    return format
  }
}
