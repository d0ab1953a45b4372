import type { Table } from '#ternmq/modules/amqp/model/types/table.ts'

export const AMQP_PORT = 5672

/** A direct exchange. Its key `shared` leads to all of `BOUND`, and `plain` only to that queue. */
export const EXCHANGE = 'in'

/** The durable queues, with their arguments. */
export const QUEUES = {
  plain: {},
  /** A transaction replaces a message by its `HALVES` in `moved`, or rejects it. */
  work: { 'x-queue-type': 'quorum', ...deadLettersTo('moved') },
  brief: { 'x-message-ttl': 700, 'x-max-length': 5, ...deadLettersTo('dead') },
  kept: { 'x-max-priority': 1 },
  moved: {},
  dead: {},
} as const satisfies Record<string, Table>

const BOUND = ['plain', 'work', 'brief', 'kept'] as const

export const BINDINGS = [
  ...BOUND.map((queue) => ({ queue, routingKey: 'shared' })),
  { queue: 'plain', routingKey: 'plain' },
] as const

/** These become empty under the load. The others are read after it. */
export const FLOWING = ['plain', 'work', 'brief'] as const

export type Backlogs = Readonly<Record<'kept' | 'moved' | 'dead', readonly string[]>>

export const HALVES = [' a', ' b'] as const

function deadLettersTo(queue: string): Table {
  return { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue }
}
