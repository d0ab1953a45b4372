import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { METHOD_SCHEMAS } from '#ternmq/modules/amqp/amqp091/codec/method-schemas.ts'
import type { MethodName } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { PROPERTIES } from '#ternmq/modules/amqp/amqp091/codec/properties.ts'
import type { MessageProperties } from '#ternmq/modules/amqp/model/types/message-format.ts'
import { type Table, Timestamp, type Value } from '#ternmq/modules/amqp/model/types/table.ts'

export const METHOD_NAMES = Object.keys(METHOD_SCHEMAS) as MethodName[]

const TEXTS = ['', 'a', 'b', '5', 'größe', 'guest', 'amq.topic', 'amq.rabbitmq.reply-to', 'x'.repeat(255)]

const FIELD_NAMES = ['', 'a', 'constructor', 'CC', 'BCC', 'x-death', 'x-priority', 'x-message-ttl', 'x-match']

export function oneOf<Item>(random: Random, items: readonly Item[]): Item {
  return items[randomBelow(random, items.length)] as Item
}

export function drawnFields(random: Random, name: MethodName): Record<string, Value | Buffer> {
  return Object.fromEntries(
    Object.entries<string>(METHOD_SCHEMAS[name][2]).map(([field, type]) => [field, drawn(random, type)]),
  )
}

export function drawnProperties(random: Random): MessageProperties {
  const present = PROPERTIES.filter(({ name }) => randomBelow(random, name === 'headers' ? 2 : 4) === 0)
  return Object.fromEntries(present.map(({ name, type }) => [name, drawn(random, type)]))
}

/** Returns a copy with a few other bytes. */
export function damaged(random: Random, bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  for (let count = randomBelow(random, 3); count >= 0; count--)
    copy[randomBelow(random, copy.length)] = oneOf(random, [
      0,
      1,
      255,
      randomBelow(random, 256),
      ...Buffer.from('AFDT'),
    ])
  return copy
}

function drawn(random: Random, type: string): Value | Buffer {
  if (type === 'bit') return randomBelow(random, 3) === 0
  if (type === 'shortstr') return oneOf(random, TEXTS)
  if (type === 'longstr') return random.bytes(randomBelow(random, 20))
  if (type === 'table') return drawnTable(random, 2)
  const bits = { octet: 8, short: 16, long: 32 }[type] ?? 53
  return oneOf(random, [0, 0, 1, 2, 2 ** bits - 1])
}

function drawnTable(random: Random, depth: number): Table {
  return Object.fromEntries(
    Array.from({ length: randomBelow(random, 4) }, () => [
      oneOf(random, FIELD_NAMES),
      drawnValue(random, depth),
    ]),
  )
}

function drawnValue(random: Random, depth: number): Value {
  const kind = randomBelow(random, depth > 0 ? 5 : 3)
  if (kind === 4) return drawnTable(random, depth - 1)
  if (kind === 3) return Array.from({ length: randomBelow(random, 4) }, () => drawnValue(random, depth - 1))
  return oneOf<Value>(
    random,
    kind === 0 ? TEXTS : [true, null, 7, -300, 70_000, -(2 ** 40), 1.5, new Timestamp(9)],
  )
}
