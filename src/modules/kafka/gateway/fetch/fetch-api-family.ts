import { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import { type ApiFamily, defineHandler } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { BatchWriter } from './batch-writer.ts'
import { Fetch, type FetchRequest, type FetchResponse } from './fetch-api.ts'
import { FetchSessions, isIncremental } from './fetch-sessions.ts'
import { offsetForLeaderEpoch } from './leader-epochs.ts'
import { OffsetLister } from './list-offsets.ts'
import { type FetchParts, RunningFetch } from './running-fetch.ts'

/** Creates the handlers for Fetch, ListOffsets and OffsetForLeaderEpoch. */
export function fetchApiFamily(given: GatewayParts, coordinator: GroupCoordinator): ApiFamily {
  const { arrivals, history, host, topics } = given.broker
  history.useEpochs()
  const addWork = (callback: () => void): void => given.turn.addWork(callback)
  const parts: FetchParts = {
    ...given,
    watches: new QueueWatches({ clock: host.clock, arrivals, topics, addWork }),
    writer: new BatchWriter(),
    groups: coordinator.fetching,
    random: host.random.fork('kafka-fetch'),
  }
  const sessions = new FetchSessions(host, parts.watches)
  const lister = new OffsetLister(given)
  /** The fetch in progress on each connection. A connection has at most one. */
  const running = new Map<KafkaConnection, RunningFetch>()
  let isStopped = false
  const fetchHandler = defineHandler({
    api: Fetch,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    // No Raft commit barrier is needed, because a fetch returns only committed records.
    skipsBarrier: true,
    handle: (request, call) => {
      call.connection.fetchesAs ??= call.clientId
      const session = sessions.begin(request, call)
      if (typeof session === 'number') return { errorCode: session }
      const fetch = new RunningFetch(parts, request, call, session)
      running.set(call.connection, fetch)
      if (isStopped) fetch.cancel()
      void fetch.run().then(() => running.get(call.connection) === fetch && running.delete(call.connection))
      return undefined
    },
    refuse: (request, { errorCode }, { connection }) => {
      sessions.close(connection)
      return refusalOf(request, errorCode)
    },
  })
  return {
    handlers: [fetchHandler, lister.handler, offsetForLeaderEpoch(given)],
    connectionClosed: (connection) => {
      running.get(connection)?.cancel()
      running.delete(connection)
      sessions.close(connection)
      parts.groups.connectionClosed(connection)
    },
    stop: () => {
      isStopped = true
      for (const fetch of running.values()) fetch.cancel()
      sessions.closeAll()
      parts.watches.stop()
      lister.stop()
    },
  }
}

function refusalOf(request: FetchRequest, errorCode: number): Draft<FetchResponse> {
  // FETCH_SESSION_ID_NOT_FOUND makes the client send a full fetch, which gets the real error for each partition.
  if (isIncremental(request)) return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND }
  return {
    topics: request.topics.map(({ partitions, topic, topicId }) => ({
      topic,
      topicId,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
    })),
  }
}
