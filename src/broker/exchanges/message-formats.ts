import { MqError } from '../../base/errors.ts'
import type { MessageFormat } from './model/message-format.ts'

/** The formats that the protocols have added. */
export class MessageFormats {
  readonly #byId = new Map<number, MessageFormat>()

  add(format: MessageFormat): void {
    this.#byId.set(format.id, format)
  }

  /** @throws MqError notSupported */
  of(id: number): MessageFormat {
    const format = this.#byId.get(id)
    if (!format) throw new MqError('notSupported', `message format ${id} is unknown`)
    return format
  }
}
