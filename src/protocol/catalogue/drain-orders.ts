// What the keeper asks the leaders of groups during a drain. All may be repeated.

import { RequestCode } from '../frame/request-code.ts'
import type { JsonFields } from '../json/json-fields.ts'
import { readWantedTopic, type WantedTopic } from '../peer/copy-calls.ts'
import type { PeerCall } from '../peer/peer-call.ts'
import { jsonCall } from './calls.ts'

/** What speaks against a drain, by name. */
export interface Obstacles {
  readonly hosts: readonly string[]
  /** Topics whose clients need all partitions on one group. */
  readonly pinned: readonly string[]
  readonly ordered: readonly string[]
}

export interface Readers {
  readonly readers: readonly { readonly topic: string; readonly groups: readonly string[] }[]
}

/** The durable positions of the feeds that read a group, and the number of messages in outboxes for it. */
export interface Copies {
  readonly feeds: readonly WantedTopic[]
  readonly outboxed: number
}

export interface RemainsQuery {
  readonly feeds: readonly WantedTopic[]
  /** For this long, no client may have sent. */
  readonly quietMs: number
}

/** The leader applies the catalogue up to `revision` first. */
export type DrainOrder<Call, Result> = PeerCall<Call & { readonly revision: number }, Result>

const nothing = (): object => ({})

export const GET_OBSTACLES: DrainOrder<object, Obstacles> = order(
  RequestCode.TERN_GET_DRAIN_OBSTACLES,
  nothing,
  (fields) => ({
    hosts: fields.texts('hosts'),
    pinned: fields.texts('pinned'),
    ordered: fields.texts('ordered'),
  }),
)

/** The consumer groups of topics. */
export const GET_READERS: DrainOrder<{ topics: string[] }, Readers> = order(
  RequestCode.TERN_GET_READERS,
  (fields) => ({ topics: fields.texts('topics') }),
  readReaders,
)

/** Gives consumer groups an offset in the queues in which they have none. */
export const ADD_READERS: DrainOrder<Readers, object> = order(
  RequestCode.TERN_ADD_READERS,
  readReaders,
  nothing,
)

export const GET_COPIES: DrainOrder<{ group: string }, Copies> = order(
  RequestCode.TERN_GET_COPIES,
  (fields) => ({ group: fields.text('group') }),
  (fields) => ({ feeds: fields.objects('feeds', readWantedTopic), outboxed: fields.integer('outboxed') }),
)

/** One sentence for each thing that the removal of the group would lose. */
export const GET_REMAINS: DrainOrder<RemainsQuery, { remains: string[] }> = order(
  RequestCode.TERN_GET_REMAINS,
  (fields) => ({ feeds: fields.objects('feeds', readWantedTopic), quietMs: fields.integer('quietMs') }),
  (fields) => ({ remains: fields.texts('remains') }),
)

/** Lets a drained group move its unused virtual hosts away. */
export const VACATE_HOSTS: DrainOrder<object, object> = order(RequestCode.TERN_VACATE_HOSTS, nothing, nothing)

function readReaders(fields: JsonFields): Readers {
  return {
    readers: fields.objects('readers', (each) => ({
      topic: each.text('topic'),
      groups: each.texts('groups'),
    })),
  }
}

function order<Call, Result>(
  code: number,
  readCall: (fields: JsonFields) => Call,
  readResult: (fields: JsonFields) => Result,
): DrainOrder<Call, Result> {
  return jsonCall(
    code,
    (fields) => ({ ...readCall(fields), revision: fields.integer('revision') }),
    readResult,
  )
}
