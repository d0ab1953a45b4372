import { MqError } from '../../../../base/errors.ts'
import { NO_KEYS, QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { DELAY_PROPERTY, delayOf, schedule } from '../../jms/model/delay.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { SendRequest } from '../../jms/model/requests.ts'
import type { Address } from '../../model/jms-message/address.ts'
import { DEFAULT_PRIORITY } from '../../model/jms-message/content.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import { D } from '../codec/descriptors.ts'
import { NO_BYTES, type Reader, undecodable } from '../codec/reader.ts'
import { isText, T } from '../codec/type-codes.ts'
import { checkValue, readValue } from '../codec/values.ts'
import { Writer } from '../codec/writer.ts'
import { destinationOf } from './addresses.ts'
import { headWithout } from './amqp10-format.ts'
import { readUserId } from './ids.ts'
import {
  AMQP10_FORMAT,
  BODY_KIND,
  DESTINATION_KIND,
  RABBIT_RULES,
  REPLY_KIND,
  Sections,
  USER_ID_VERIFIED,
} from './sections.ts'

export const HEAD_BYTES_MAX = 128 * 1024
const ADDRESS_LENGTH_MAX = 2048

const [REPEAT, CRON] = ['x-opt-delivery-repeat', 'x-opt-delivery-cron']

/** Caps delays and TTLs at about 100 years, so that sums of times remain safe integers. */
const DURATION_MS_MAX = 3e12

/** A reused buffer for a message's head with the broker's flags added (the stamp in sections.ts). */
const STAMP_WRITER = new Writer()

interface Owner {
  /** Checks `user-id` against the login. @returns false if no check applies @throws Refusal */
  verifyUserId(userId: string, isRabbitAddress: boolean): boolean
  /** Validates an address. @throws Refusal */
  checkedAddress(address: Address): Address
  /** Logs a request that the broker accepts but ignores. */
  logIgnored(request: string): void
  /** Requires the feature level that can store arrays of zero-byte items, such as nulls. @throws MqError */
  admitBytelessItems(): void
}

/** Validates a link's messages, so that `amqp10Format` can read them later, and extracts what the broker acts on. */
export class IncomingMessage implements SendRequest {
  readonly message = new QueueMessage()
  readonly producer = undefined
  readonly sequence = 0
  destinations: readonly Address[]
  isPersistent = false
  readonly #isAnonymousRelay: boolean
  readonly #owner: Owner
  #lastToAddress: string | undefined
  #kindCode = -1
  #hasHeaderDelay = false

  /** @param target undefined if each message names its destination */
  constructor(target: Address | undefined, owner: Owner) {
    this.#owner = owner
    this.destinations = target ? [target] : []
    this.#isAnonymousRelay = !target
  }

  /** Parses and validates one message. @throws MqError, Refusal */
  read(payload: Reader, nowMs: number): this {
    const { at, buffer, end } = payload
    const { message } = this
    const sections = new Sections(buffer, at, end)
    const { bodyAt, header, properties } = sections
    if (bodyAt - at > HEAD_BYTES_MAX)
      throw new MqError(
        'messageIllegal',
        `the properties of a message have ${bodyAt - at} bytes, but the limit is ${HEAD_BYTES_MAX}`,
      )
    while (payload.at < bodyAt) checkValue(payload)
    checkBody(payload)
    if (payload.bytelessCount > 0) this.#owner.admitBytelessItems()
    message.format = AMQP10_FORMAT
    message.setHead(buffer, at, bodyAt)
    message.setBody(buffer, bodyAt, end)
    this.isPersistent = header.flag()
    message.lacksPriority = header.peek() === T.null
    message.priority = Math.min(Math.max(header.integer(0), 0), 255)
    const kindCode = this.#readAnnotations(sections, nowMs)
    if (sections.deliveryAnnotations.hasMore) this.#owner.logIgnored('delivery annotations')
    const userId = readUserId(properties.skip())
    if (this.#isAnonymousRelay) this.#setDestination(properties.text(this.#lastToAddress), kindCode)
    else properties.skipText()
    const isRabbitAddress = this.#applyRules(sections, userId)
    const ttlMs = header.integer(0)
    const expiresMs = readExpiry(properties)
    // Prefer `ttl` to the absolute expiry time, because it does not depend on the client's clock.
    if (ttlMs > 0) message.ttlMs = spanOf(ttlMs)
    else message.ttlMs = expiresMs > 0 && !isRabbitAddress ? spanOf(expiresMs - nowMs) : -1
    const delayMs = sections.application.hasMore ? delayOf(sections) : undefined
    if (delayMs === undefined) return this
    message.setHead(headWithout(message, new Set([DELAY_PROPERTY])).end().bytes)
    if (message.delayMs === 0) schedule(message, delayMs)
    return this
  }

  /** Drops the references to the message's buffer. */
  clear(): void {
    this.message.setHead(NO_BYTES)
    this.message.setBody(NO_BYTES)
  }

  /** Sets the delay and the extra routing keys. @returns the code of the destination kind */
  #readAnnotations(sections: Sections, nowMs: number): number {
    const { annotations } = sections
    let delayMs = 0
    let kindCode = -1
    this.message.moreKeys = NO_KEYS
    this.#hasHeaderDelay = false
    while (annotations.hasMore) {
      const at = annotations.skipContent(annotations.plainCode())
      if (annotations.skippedEquals(at, DESTINATION_KIND)) kindCode = annotations.integer()
      else if (annotations.skippedEquals(at, BODY_KIND) || annotations.skippedEquals(at, REPLY_KIND))
        annotations.integer()
      else if (annotations.skippedEquals(at, 'x-opt-delivery-time')) delayMs = annotations.integer() - nowMs
      else if (annotations.skippedEquals(at, 'x-opt-delivery-delay')) delayMs = annotations.integer()
      else this.#readRareAnnotation(annotations, at)
    }
    this.message.delayMs = spanOf(delayMs)
    return kindCode
  }

  /** Handles an uncommon annotation. @param at the offset of its key, which the reader has just skipped */
  #readRareAnnotation(annotations: Reader, at: number): void {
    if (annotations.skippedEquals(at, 'x-delay')) this.#hasHeaderDelay = true
    if (annotations.skippedEquals(at, 'x-cc')) this.message.moreKeys = readKeys(annotations)
    else if (!annotations.skippedEquals(at, REPEAT) && !annotations.skippedEquals(at, CRON))
      annotations.skip()
    else if (isText(annotations.peek()) ? annotations.text() : annotations.integer(0))
      throw new Refusal(
        'unsupported',
        `${REPEAT} and ${CRON} are not supported; send each message with a delay`,
      )
  }

  /** Applies JMS or RabbitMQ rules by address, and stores flags for later conversions. @returns true for RabbitMQ's */
  #applyRules(sections: Sections, userId: string | undefined): boolean {
    const { message } = this
    const isRabbitAddress = this.destinations[0]?.isRabbitAddress === true
    if (!isRabbitAddress) this.#applyJmsLimits()
    const isSigned = userId !== undefined && this.#owner.verifyUserId(userId, isRabbitAddress)
    const stamp = (isRabbitAddress ? RABBIT_RULES : 0) | (isSigned ? USER_ID_VERIFIED : 0)
    if (stamp !== 0)
      message.setHead(sections.writeStamped(STAMP_WRITER.reset(), message, stamp).buffer, 0, STAMP_WRITER.at)
    return isRabbitAddress
  }

  #applyJmsLimits(): void {
    const { message } = this
    if (this.#hasHeaderDelay) this.#owner.logIgnored('annotation x-delay')
    if (message.moreKeys.length > 0)
      this.#owner.logIgnored("annotation x-cc without an address in RabbitMQ's form")
    message.moreKeys = NO_KEYS
    message.priority = message.lacksPriority ? DEFAULT_PRIORITY : Math.min(message.priority, 9)
    message.lacksPriority = false
  }

  #setDestination(to: string | undefined, kindCode: number): void {
    if (to === undefined)
      throw new MqError('messageIllegal', "a message on a link without an address needs the property 'to'")
    if (to === this.#lastToAddress && kindCode === this.#kindCode) return
    checkAddress(to)
    this.destinations = [this.#owner.checkedAddress(destinationOf(to, kindCode))]
    this.#lastToAddress = to
    this.#kindCode = kindCode
  }
}

function readKeys(annotations: Reader): string[] {
  const keys = readValue(annotations)
  if (!Array.isArray(keys) || !keys.every((key) => typeof key === 'string'))
    throw new Refusal('invalid', 'the annotation x-cc must be a list of strings')
  for (const key of keys) checkName('a key of x-cc', key)
  return keys
}

/** Validates the properties after `to`, and returns the absolute expiry time. */
function readExpiry(properties: Reader): number {
  properties.skipText() // subject
  properties.skipText() // reply-to
  properties.skip().skipText() // content-type
  properties.skipText() // content-encoding
  const expiresMs = properties.integer(0)
  properties.integer() // creation-time
  properties.skipText() // group-id
  properties.integer() // group-sequence
  return expiresMs
}

function checkBody(payload: Reader): void {
  for (; payload.hasMore; payload.skip()) {
    const section = payload.descriptor()
    if (section < D.data || section > D.footer)
      throw undecodable('a section of a message is unknown or out of order')
  }
}

/** Limits the length of an address, because a link keeps its last one in memory. */
function checkAddress({ length }: string): void {
  if (length > ADDRESS_LENGTH_MAX)
    throw new MqError(
      'messageIllegal',
      `an address has ${length} characters, but the limit is ${ADDRESS_LENGTH_MAX}`,
    )
}

function spanOf(ms: number): number {
  return ms > 0 ? Math.min(Math.ceil(ms), DURATION_MS_MAX) : 0
}
