// Requests from the keeper group to the leaders of broker groups during a drain. All are idempotent.

import { RequestCode } from '../frame/request-code.ts'
import type { JsonFields } from '../json/json-fields.ts'
import { readWantedTopic, type WantedTopic } from '../peer/copy-calls.ts'
import type { PeerCall } from '../peer/peer-call.ts'
import { jsonCall } from './calls.ts'

/** Names of the virtual hosts and topics that are obstacles to draining a broker group. */
export interface DrainObstacles {
  readonly hosts: readonly string[]
  /** Topics whose clients need all partitions on one broker group. */
  readonly pinned: readonly string[]
  readonly ordered: readonly string[]
}

export interface TopicReaders {
  readonly readers: readonly { readonly topic: string; readonly groups: readonly string[] }[]
}

/** The durable positions of the feeds that read from a broker group, and the messages queued for it in outboxes. */
export interface CopyProgress {
  readonly feeds: readonly WantedTopic[]
  readonly outboxed: number
}

export interface RemainsQuery {
  readonly feeds: readonly WantedTopic[]
  /** The broker group counts as idle only if no client has sent it a message for this long. */
  readonly quietMs: number
}

/** A request during a drain. The receiving leader first applies the catalogue up to `revision`. */
export type DrainCall<Call, Result> = PeerCall<Call & { readonly revision: number }, Result>

const readEmptyObject = (): object => ({})

export const GET_OBSTACLES: DrainCall<object, DrainObstacles> = drainCall(
  RequestCode.TERN_GET_DRAIN_OBSTACLES,
  readEmptyObject,
  (fields) => ({
    hosts: fields.texts('hosts'),
    pinned: fields.texts('pinned'),
    ordered: fields.texts('ordered'),
  }),
)

/** Returns the consumer groups of the given topics. */
export const GET_CONSUMER_GROUPS: DrainCall<{ topics: string[] }, TopicReaders> = drainCall(
  RequestCode.TERN_GET_READERS,
  (fields) => ({ topics: fields.texts('topics') }),
  readReaders,
)

/** Gives consumer groups an offset in those queues of a topic in which they have none. */
export const ADD_READERS: DrainCall<TopicReaders, object> = drainCall(
  RequestCode.TERN_ADD_READERS,
  readReaders,
  readEmptyObject,
)

export const GET_COPY_PROGRESS: DrainCall<{ group: string }, CopyProgress> = drainCall(
  RequestCode.TERN_GET_COPIES,
  (fields) => ({ group: fields.text('group') }),
  (fields) => ({ feeds: fields.objects('feeds', readWantedTopic), outboxed: fields.integer('outboxed') }),
)

/** Returns one sentence for each thing that would be lost by removing the broker group. */
export const GET_REMAINING_DATA: DrainCall<RemainsQuery, { remains: string[] }> = drainCall(
  RequestCode.TERN_GET_REMAINS,
  (fields) => ({ feeds: fields.objects('feeds', readWantedTopic), quietMs: fields.integer('quietMs') }),
  (fields) => ({ remains: fields.texts('remains') }),
)

/** Lets a drained broker group move its unused virtual hosts away. */
export const VACATE_VHOSTS: DrainCall<object, object> = drainCall(
  RequestCode.TERN_VACATE_HOSTS,
  readEmptyObject,
  readEmptyObject,
)

function readReaders(fields: JsonFields): TopicReaders {
  return {
    readers: fields.objects('readers', (each) => ({
      topic: each.text('topic'),
      groups: each.texts('groups'),
    })),
  }
}

function drainCall<Call, Result>(
  code: number,
  readCall: (fields: JsonFields) => Call,
  readResult: (fields: JsonFields) => Result,
): DrainCall<Call, Result> {
  return jsonCall(
    code,
    (fields) => ({ ...readCall(fields), revision: fields.integer('revision') }),
    readResult,
  )
}
