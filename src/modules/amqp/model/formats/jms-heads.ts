import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsHead } from '../jms-message/content.ts'
import { JavaNumber, type JmsValue } from '../jms-message/jms-value.ts'
import { unwrapNumber } from '../jms-message/plain-body.ts'
import { replyAddressOf } from '../jms-message/reply-address.ts'
import { TEN_YEARS_MS } from '../rules/settings.ts'
import { GROUP_HEADER, type JmsFormat, SEQUENCE_HEADER } from '../types/jms-format.ts'
import type { Death, HeaderValue, MessageFormat, MessageProperties } from '../types/message-format.ts'
import type { Table, Value } from '../types/table.ts'
import { isShort } from './head-limits.ts'
import { DEATH_HEADER, deathSummaryHeaders, deathsOf, withDeath } from './jms-deaths.ts'

const TEXT_PROPERTIES = [
  'contentType',
  'contentEncoding',
  'correlationId',
  'messageId',
  'type',
  'userId',
] as const

/** Adapts a `JmsFormat` to `MessageFormat`, so that routing and dead-lettering can use JMS headers. */
export class JmsHeads implements MessageFormat {
  readonly id: number
  readonly #format: JmsFormat

  constructor(format: JmsFormat) {
    this.id = format.id
    this.#format = format
  }

  headersOf(message: QueueMessage): Table {
    return headerTableOf(this.#format.headOf(message))
  }

  propertiesOf(message: QueueMessage): MessageProperties {
    const head = this.#format.headOf(message)
    return { ...basicPropertiesOf(head, message), headers: headerTableOf(head) }
  }

  setProperties(): void {
    throw new MqError('notSupported', `only clients create messages of format ${this.id}`)
  }

  putHeaders(message: QueueMessage, headers: Readonly<Record<string, HeaderValue>>): void {
    const properties = new Map<string, JmsValue>()
    for (const [name, value] of Object.entries(headers))
      properties.set(name, typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : value)
    message.setHead(this.#format.headWith(message, properties))
  }

  deadLetterHead(death: Death, message: QueueMessage): Buffer {
    const { plain, properties } = this.#format.headOf(message)
    const earlier = properties.get(DEATH_HEADER)
    const added = {
      [DEATH_HEADER]: withDeath(earlier, death, message),
      ...(plain && deathSummaryHeaders(death, message, deathsOf(earlier).length === 0)),
    }
    return this.#format.headWith(message, new Map(Object.entries(added)))
  }
}

/** Converts the JMS header fields that AMQP 0-9-1 can hold to its properties, without the header table. */
export function basicPropertiesOf(given: JmsHead, { ttlMs }: QueueMessage): MessageProperties {
  const head = given.plain ? { ...given, ...given.plain } : given
  const properties: MessageProperties = { deliveryMode: head.isPersistent ? 2 : 1 }
  if (head.priority !== undefined) properties.priority = head.priority
  for (const name of TEXT_PROPERTIES) {
    const text = head[name]
    if (isShort(text)) properties[name] = text
  }
  const replyTo = head.replyTo && replyAddressOf(head.replyTo)
  if (isShort(replyTo)) properties.replyTo = replyTo
  if (head.timestampMs > 0 && Number.isSafeInteger(head.timestampMs))
    properties.timestamp = Math.floor(head.timestampMs / 1000)
  if (ttlMs >= 0) properties.expiration = String(Math.min(Math.ceil(ttlMs), TEN_YEARS_MS))
  return properties
}

/** Yields a JMS message's group, annotations and properties as AMQP 0-9-1 headers. */
export function* typedHeadersOf({
  groupId,
  groupSequence,
  plain,
  properties,
}: JmsHead): Iterable<[string, JmsValue]> {
  if (groupId !== undefined) yield [GROUP_HEADER, groupId]
  if (groupSequence) yield [SEQUENCE_HEADER, new JavaNumber('int', groupSequence)]
  if (plain) yield* plain.headers
  yield* properties
}

function headerTableOf(head: JmsHead): Table {
  const [table, deaths] = [fieldsOf(typedHeadersOf(head)), deathsOf(head.properties.get(DEATH_HEADER))]
  return deaths.length > 0 ? { ...table, [DEATH_HEADER]: deaths } : table
}

function fieldsOf(entries: Iterable<[string, JmsValue]>): Table {
  return Object.fromEntries(Array.from(entries, ([name, value]) => [name, untyped(value)]))
}

function untyped(value: JmsValue): Value {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof JavaNumber) return unwrapNumber(value)
  if (Buffer.isBuffer(value)) return value.toString()
  return 'length' in value ? value.map(untyped) : fieldsOf(value)
}
