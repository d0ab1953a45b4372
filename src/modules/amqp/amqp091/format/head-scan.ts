import { NO_KEYS, type QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { DecodedTextCache, equalsAscii } from '../../../../protocol/bytes/repeated-text.ts'
import { REPLY_QUEUE } from '../../model/direct-replies.ts'
import { TEN_YEARS_MS } from '../../model/rules/settings.ts'
import { isList, type Value } from '../../model/types/table.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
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

/** Validates the encoded properties of a new message, and reads the few that the broker acts on. */
export class HeadScan {
  /** The user id of the last scanned message, and whether that message asks for a direct reply. */
  userId: string | undefined
  wantsDirectReply = false
  readonly #reader = new WireReader()
  readonly #texts = new DecodedTextCache()
  #hasBlindCopies = false

  /**
   * Sets `format`, `priority`, `ttlMs` and `moreKeys`, and removes the BCC header.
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
      this.wantsDirectReply = this.#skippedEquals(reader.skip(reader.octet()), REPLY_QUEUE)
    else if (name === 'expiration') message.ttlMs = ttlOf(reader.cachedShortstr(this.#texts, 0))
    else if (name === 'userId') this.userId = reader.cachedShortstr(this.#texts, 1)
    else skipProperty(reader, type)
  }

  #readHeaders(message: QueueMessage): void {
    const reader = this.#reader
    const end = reader.enterNested()
    let copies: Value | undefined
    let blindCopies: Value | undefined
    while (reader.at < reader.end) {
      const at = reader.skip(reader.octet())
      if (this.#skippedEquals(at, 'CC')) copies = readValue(reader)
      else if (this.#skippedEquals(at, 'BCC')) blindCopies = readValue(reader)
      else skipValue(reader)
    }
    reader.end = end
    this.#hasBlindCopies = blindCopies !== undefined
    if (copies !== undefined || this.#hasBlindCopies)
      message.moreKeys = [...keysOf('CC', copies), ...keysOf('BCC', blindCopies)]
  }

  /** Whether the bytes that the reader has just skipped, starting at offset `at`, equal this text. */
  #skippedEquals(at: number, text: string): boolean {
    return this.#reader.at - at === text.length && equalsAscii(this.#reader.buffer, at, text)
  }
}

export function changedHead({ head, headAt, headEnd }: QueueMessage, changes: HeadChanges): Buffer {
  return headWith(changes, new WireReader(head, headAt, headEnd))
}

/** Returns the routing keys in a CC or BCC header. @throws HostError */
export function keysOf(name: 'CC' | 'BCC', header: Value = NO_KEYS): string[] {
  if (isList(header))
    return header.filter(
      (key): key is string => typeof key === 'string' && Buffer.byteLength(key) <= SHORTSTR_BYTES_MAX,
    )
  const type = typeof header === 'string' ? 'longstr' : typeof header
  throw invalidRequest(`invalid message: {unacceptable_type_in_header,"${name}",${type}}`)
}

function ttlOf(expiration: string): number {
  const ms = Number(expiration)
  if (/^[+-]?\d+$/.test(expiration) && ms >= 0 && ms <= TEN_YEARS_MS) return ms
  const rest = expiration.replace(/^[+-]?\d+/, '')
  const problem = rest ? `{leftover_string,"${rest}"}` : `{value_${ms < 0 ? 'negative' : 'too_large'},${ms}}`
  throw invalidRequest(`invalid expiration '${expiration}': ${rest === expiration ? 'no_integer' : problem}`)
}
