// A JMS property cannot be a list, so `x-death` is text with one line per death:
// `count reason seconds queue exchange key`.

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsValue } from '../jms-message/jms-value.ts'
import type { Death } from '../types/message-format.ts'
import { type Table, Timestamp } from '../types/table.ts'

export const DEATH_HEADER = 'x-death'

/** Lists the routes that a message had before an operator redrove it, or moved it to an exchange. A line is `exchange key`. */
export const MOVED_HEADER = 'x-moved-from'

/** How often a message had died when an operator last moved or redrove it. Those deaths are no part of a cycle. */
export const MOVED_DEATHS_HEADER = 'x-moved-deaths'

const LINE = /^(\d{1,15}) ([a-z_]+) (\d{1,15}) ([^ ]*) ([^ ]*) ([^ ]*)$/

const escaped = (name: string): string => name.replace(/[% \n]/g, encodeURIComponent)
const unescaped = (name = ''): string => name.replace(/%(25|20|0A)/g, decodeURIComponent)

/** Parses the text form of `x-death` into RabbitMQ's list of tables. */
export function deathsOf(property: JmsValue | undefined): Table[] {
  return linesOf(property).map(([, count, reason = '', seconds, queue, exchange, key]) => ({
    count: Number(count),
    reason,
    queue: unescaped(queue),
    time: new Timestamp(Number(seconds)),
    exchange: unescaped(exchange),
    'routing-keys': [unescaped(key)],
  }))
}

export function withDeath(
  property: JmsValue | undefined,
  death: Death,
  { exchange, key }: QueueMessage,
): string {
  const lines = linesOf(property)
  const same = lines.find(
    ([, , reason, , queue]) => reason === death.reason && unescaped(queue) === death.queue,
  )
  const first = same
    ? [Number(same[1]) + 1, ...same.slice(2)]
    : [1, death.reason, Math.floor(death.timeMs / 1000), ...[death.queue, exchange, key].map(escaped)]
  return [first.join(' '), ...lines.filter((line) => line !== same).map(([text]) => text)].join('\n')
}

export function withEarlierRoute(header: unknown, exchange: string, keys: readonly string[]): string {
  const added = keys.map((each) => `${escaped(exchange)} ${escaped(each)}`)
  return [...new Set([...added, ...(typeof header === 'string' ? header.split('\n') : [])])].join('\n')
}

/** Parses `MOVED_HEADER` into pairs of exchange and key. */
export function earlierRoutesOf(header: unknown): string[][] {
  return typeof header === 'string' ? header.split('\n').map((line) => line.split(' ').map(unescaped)) : []
}

/** Returns RabbitMQ's `x-first-death-*` and `x-last-death-*` headers. */
export function deathSummaryHeaders(
  { queue, reason }: Death,
  { exchange }: QueueMessage,
  isFirst: boolean,
): Record<string, string> {
  const named = (which: 'first' | 'last') => ({
    [`x-${which}-death-exchange`]: exchange,
    [`x-${which}-death-queue`]: queue,
    [`x-${which}-death-reason`]: reason,
  })
  return { ...(isFirst && named('first')), ...named('last') }
}

function linesOf(property: JmsValue | undefined): RegExpExecArray[] {
  const lines = typeof property === 'string' ? property.split('\n') : []
  return lines.map((line) => LINE.exec(line)).filter((line) => line !== null)
}
