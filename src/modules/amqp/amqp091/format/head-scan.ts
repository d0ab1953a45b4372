import { NO_KEYS, type QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { isAscii, RepeatedTexts } from '../../../../protocol/bytes/repeated-text.ts'
import { REPLY_QUEUE } from '../../model/direct-replies.ts'
import { TEN_YEARS_MS } from '../../model/rules/settings.ts'
import { unmet } from '../../model/types/host-error.ts'
import { isList, type Value } from '../../model/types/table.ts'
import { readValue, skipValue } from '../codec/field-table.ts'
import {
  type HeadChanges,
  headWith,
  PROPERTIES,
  type Property,
  SPARE_FLAGS,
  skipProperty,
} from '../codec/properties.ts'
import { undecodable, WireReader } from '../codec/wire-reader.ts'
import { SHORTSTR_BYTES_MAX } from '../codec/wire-writer.ts'

/** `QueueMessage.format` of AMQP 0-9-1. */
export const FORMAT_ID = 1

/** Checks the head of a new message, and reads the few properties that the broker acts on. */
export class HeadScan {
  /** These two describe the last message. */
  userId: string | undefined
  wantsDirectReply = false
  readonly #reader = new WireReader()
  readonly #texts = new RepeatedTexts()
  #hasBlindCopies = false

  /**
   * Sets `format`, `priority`, `ttlMs` and `moreKeys`, and removes the header BCC.
   * @throws AmqpError, HostError
   */
  apply(message: QueueMessage): void {
    const reader = this.#reader.set(message.head, message.headAt, message.headEnd)
    message.format = FORMAT_ID
    message.priority = 0
    message.lacksPriority = true
    message.ttlMs = -1
    message.moreKeys = NO_KEYS
    this.userId = undefined
    this.wantsDirectReply = false
    this.#hasBlindCopies = false
    let flags = reader.short()
    if (flags & SPARE_FLAGS) throw undecodable('unknown property flags')
    while (flags !== 0) {
      const property = PROPERTIES[Math.clz32(flags) - 16] as Property
      flags ^= property.flag
      this.#read(property, message)
    }
    reader.expectEnd()
    if (this.#hasBlindCopies) message.setHead(changedHead(message, { headers: { BCC: undefined } }))
  }

  #read({ name, type }: Property, message: QueueMessage): void {
    const reader = this.#reader
    if (name === 'headers') this.#readHeaders(message)
    else if (name === 'priority') {
      message.priority = reader.octet()
      message.lacksPriority = false
    } else if (name === 'replyTo')
      this.wantsDirectReply = this.#isAt(reader.skip(reader.octet()), REPLY_QUEUE)
    else if (name === 'expiration') message.ttlMs = ttlOf(reader.repeated(this.#texts, 0))
    else if (name === 'userId') this.userId = reader.repeated(this.#texts, 1)
    else skipProperty(reader, type)
  }

  #readHeaders(message: QueueMessage): void {
    const reader = this.#reader
    const end = reader.enter()
    let copies: Value | undefined
    let blindCopies: Value | undefined
    while (reader.at < reader.end) {
      const at = reader.skip(reader.octet())
      if (this.#isAt(at, 'CC')) copies = readValue(reader)
      else if (this.#isAt(at, 'BCC')) blindCopies = readValue(reader)
      else skipValue(reader)
    }
    reader.end = end
    this.#hasBlindCopies = blindCopies !== undefined
    if (copies !== undefined || this.#hasBlindCopies)
      message.moreKeys = [...keysOf('CC', copies), ...keysOf('BCC', blindCopies)]
  }

  /** Whether the bytes that were just skipped are this text. */
  #isAt(at: number, text: string): boolean {
    return this.#reader.at - at === text.length && isAscii(this.#reader.buffer, at, text)
  }
}

export function changedHead({ head, headAt, headEnd }: QueueMessage, changes: HeadChanges): Buffer {
  return headWith(changes, new WireReader(head, headAt, headEnd))
}

/** Returns the routing keys in a header. @throws HostError */
export function keysOf(name: 'CC' | 'BCC', header: Value = NO_KEYS): string[] {
  if (isList(header))
    return header.filter(
      (key): key is string => typeof key === 'string' && Buffer.byteLength(key) <= SHORTSTR_BYTES_MAX,
    )
  const type = typeof header === 'string' ? 'longstr' : typeof header
  throw unmet(`invalid message: {unacceptable_type_in_header,"${name}",${type}}`)
}

function ttlOf(expiration: string): number {
  const ms = Number(expiration)
  if (/^[+-]?\d+$/.test(expiration) && ms >= 0 && ms <= TEN_YEARS_MS) return ms
  const rest = expiration.replace(/^[+-]?\d+/, '')
  const problem = rest ? `{leftover_string,"${rest}"}` : `{value_${ms < 0 ? 'negative' : 'too_large'},${ms}}`
  throw unmet(`invalid expiration '${expiration}': ${rest === expiration ? 'no_integer' : problem}`)
}
