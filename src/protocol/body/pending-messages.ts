import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/** Maximum number of delayed messages or open transactions in one list response. */
export const PENDING_COUNT_MAX = 1000

const delayKinds = ['level', 'timer'] as const

/** A message that waits in a system topic. */
export interface PendingMessage {
  /** The topic that it will be delivered to. */
  readonly topic: string
  readonly id: string
  readonly tag: string
  readonly keys: string
  readonly storedMs: number
}

/** An entry of the response to TERN_LIST_DELAYS. */
export interface PendingDelay extends PendingMessage {
  readonly kind: (typeof delayKinds)[number]
  readonly dueMs: number
  /** Where a delayed AMQP or JMS message will be routed. Its `topic` is a private one. */
  readonly exchange?: string | undefined
  readonly vhost?: string | undefined
}

/** An entry of the response to TERN_COUNT_DELAYS: the messages of a level, or the timers of a topic. */
export interface DelayCount extends Pick<PendingDelay, 'kind' | 'exchange' | 'vhost'> {
  readonly topic: string | undefined
  readonly level: number | undefined
  readonly pending: number
  readonly nextDueMs: number | undefined
}

/** An entry of the response to TERN_LIST_TRANSACTIONS. */
export interface PendingTransaction extends PendingMessage {
  /** Producer group. */
  readonly group: string
  readonly ageMs: number
  readonly checks: number
}

/** The response body of TERN_LIST_DELAYS, TERN_COUNT_DELAYS and TERN_LIST_TRANSACTIONS. */
export interface PendingList<Entry> {
  readonly entries: readonly Entry[]
  /** Whether the broker has ended its search at a limit, so that entries may be missing. */
  readonly isPartial: boolean
  /** Whether the responding broker is a slave, which tracks no timers and no transactions. */
  readonly isSlave: boolean
}

export function encodePendingList(list: PendingList<PendingDelay | DelayCount | PendingTransaction>): Buffer {
  return fastJsonBytes({ ...list, entries: list.entries.map((entry) => ({ ...entry })) })
}

/** @throws MqError badBody */
export function decodePendingDelays(body: Buffer): PendingList<PendingDelay> {
  return listOf(body, 'pending delays', (fields) => ({
    ...readMessage(fields),
    kind: fields.word('kind', delayKinds),
    ...readExchange(fields),
    dueMs: fields.integer('dueMs'),
  }))
}

/** @throws MqError badBody */
export function decodeDelayCounts(body: Buffer): PendingList<DelayCount> {
  return listOf(body, 'delay counts', (fields) => ({
    kind: fields.word('kind', delayKinds),
    ...readExchange(fields),
    topic: fields.optionalText('topic'),
    level: fields.optionalInteger('level'),
    pending: fields.integer('pending'),
    nextDueMs: fields.optionalInteger('nextDueMs'),
  }))
}

/** @throws MqError badBody */
export function decodePendingTransactions(body: Buffer): PendingList<PendingTransaction> {
  return listOf(body, 'pending transactions', (fields) => ({
    ...readMessage(fields),
    group: fields.text('group'),
    ageMs: fields.integer('ageMs'),
    checks: fields.integer('checks'),
  }))
}

function listOf<Entry>(body: Buffer, what: string, read: (fields: JsonFields) => Entry): PendingList<Entry> {
  const fields = JsonFields.ofBody(body, what)
  return {
    entries: fields.objects('entries', read),
    isPartial: fields.flag('isPartial'),
    isSlave: fields.flag('isSlave'),
  }
}

function readMessage(fields: JsonFields): PendingMessage {
  return {
    topic: fields.text('topic'),
    id: fields.text('id'),
    tag: fields.text('tag'),
    keys: fields.text('keys'),
    storedMs: fields.integer('storedMs'),
  }
}

function readExchange(fields: JsonFields): Pick<PendingDelay, 'exchange' | 'vhost'> {
  return fields.has('exchange') ? { exchange: fields.text('exchange'), vhost: fields.text('vhost') } : {}
}
