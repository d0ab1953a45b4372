import { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import { invalidRequest } from '../admin/admin-call.ts'
import { type AnyHandler, type ApiFamily, type Call, defineHandler, type KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { BatchWriter } from '../fetch/batch-writer.ts'
import { requireGroup } from '../groups/group-access.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import { adoptGroup, refuseRocketMqGroup } from '../groups/owned-offsets.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type ErrorFields, Refusal } from '../refusal.ts'
import { indexingIds } from '../topic-ids.ts'
import { acknowledge } from './acknowledgements.ts'
import { shareMemberHandlers } from './member-calls.ts'
import { shareOffsetHandlers } from './offset-calls.ts'
import { RunningShareFetch } from './running-share-fetch.ts'
import {
  type AckRequest,
  SessionEpoch,
  ShareAcknowledge,
  ShareFetch,
  type ShareFetchRequest,
  type ShareFetchResponse,
} from './share-api.ts'
import { SharePartitions } from './share-partitions.ts'
import { noShareGroup, requireMemberId, type ShareParts, useShareGroups } from './share-parts.ts'
import { type ShareSession, ShareSessions } from './share-sessions.ts'

/** Handler options for ShareFetch and ShareAcknowledge. Both wait for the Raft commit of their acknowledgements. */
const AT_LEADER = { role: 'leader', permissions: 'perItem', audit: 'none', refuse: refusalOf } as const

/** Creates the handlers for share groups (KIP-932): membership, fetching and offsets. */
export function shareApiFamily(given: GatewayParts, coordinator: GroupCoordinator): ApiFamily {
  const { arrivals, host, topics } = given.broker
  const parts: ShareParts = {
    ...given,
    partitions: new SharePartitions(given),
    watches: new QueueWatches({
      clock: host.clock,
      arrivals,
      topics,
      addWork: (work) => given.turn.addWork(work),
    }),
    writer: new BatchWriter(),
  }
  const sessions = new ShareSessions(host.clock)
  return {
    handlers: [
      fetchHandler(parts, sessions),
      acknowledgeHandler(parts, sessions),
      ...shareMemberHandlers(given, coordinator),
      ...shareOffsetHandlers(parts, coordinator),
    ],
    connectionClosed: (connection) => sessions.connectionClosed(connection),
    stop: () => {
      sessions.stop()
      parts.watches.stop()
    },
  }
}

function fetchHandler(parts: ShareParts, sessions: ShareSessions): AnyHandler {
  const serve = async (request: ShareFetchRequest, call: Call<ShareFetchResponse>): Promise<void> => {
    const { sessionEpoch, topics } = request
    await indexingIds(parts)
    if (
      sessionEpoch === SessionEpoch.OPEN &&
      topics.some(({ partitions }) => partitions.some(({ acks }) => acks.length > 0))
    )
      throw invalidRequest('the request that opens a share session cannot acknowledge records')
    const session = sessionOf(parts, sessions, request, call)
    sessions.update(session, request)
    const acked = acknowledge(parts, session, request, call)
    const fetch = new RunningShareFetch(parts, session, request, call)
    session.fetch?.cancel()
    session.fetch = fetch
    if (sessionEpoch === SessionEpoch.CLOSE) sessions.close(session)
    await fetch.run(acked)
  }
  return defineHandler({
    api: ShareFetch,
    ...AT_LEADER,
    handle: (request, call) => void serve(request, call).catch((error) => call.fail(error)),
  })
}

function acknowledgeHandler(parts: ShareParts, sessions: ShareSessions): AnyHandler {
  return defineHandler({
    api: ShareAcknowledge,
    ...AT_LEADER,
    handle: (request, call) => {
      if (request.sessionEpoch === SessionEpoch.OPEN)
        throw new Refusal(ErrorCode.INVALID_SHARE_SESSION_EPOCH, 'only a fetch can open a share session')
      const session = sessionOf(parts, sessions, request, call)
      const topics = acknowledge(parts, session, request, call)
      if (request.sessionEpoch === SessionEpoch.CLOSE) sessions.close(session)
      return { lockMs: groupSettingsOf(parts, session.group).lockMs, topics }
    },
  })
}

/** Returns a request's share session. As in Kafka, the member is not checked with the group coordinator. */
function sessionOf(
  parts: ShareParts,
  sessions: ShareSessions,
  request: AckRequest,
  caller: KafkaCaller,
): ShareSession {
  const group = requireGroup(caller, request.groupId ?? '', ['Sub'])
  const memberId = requireMemberId(request.memberId)
  useShareGroups(parts)
  refuseRocketMqGroup(parts, group)
  if (request.sessionEpoch === SessionEpoch.OPEN) adoptShareGroup(parts, group)
  return sessions.begin(group, memberId, request.sessionEpoch, caller.connection)
}

/** Registers a share group here. Only the coordinator knows the type for sure, but this broker may become it. */
function adoptShareGroup(parts: ShareParts, group: string): void {
  const {
    kafkaGroups: { table },
    slots,
  } = parts.state
  if (slots.isServed(group) && table.get(group)?.type !== 'share') throw noShareGroup(group)
  adoptGroup(parts, group)
  const stored = table.get(group)
  if (stored?.protocolType === '') table.set(group, { ...stored, type: 'share', protocolType: 'share' })
}

/** Builds an error response. Clients seek a new leader only after partition errors, which need a new session. */
function refusalOf({ sessionEpoch, topics }: AckRequest, error: ErrorFields): Draft<ShareFetchResponse> {
  if (error.errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) return error
  if (sessionEpoch !== SessionEpoch.OPEN) return { ...error, errorCode: ErrorCode.SHARE_SESSION_NOT_FOUND }
  return {
    topics: topics.map(({ partitions, topicId }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ partition, ...error })),
    })),
  }
}
