import { QueueWatches } from '../../../broker/pull/queue-watches.ts'
import { BufferPool } from '../../../transport/buffer-pool.ts'
import { defineHandler, type Feature } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { BatchWriter } from './batch-writer.ts'
import { Fetch } from './fetch-api.ts'
import { offsetForLeaderEpoch } from './leader-epochs.ts'
import { OffsetLister } from './list-offsets.ts'
import { type FetchParts, RunningFetch } from './running-fetch.ts'

/** Fetch, ListOffsets and OffsetForLeaderEpoch. */
export function fetchFeature(given: GatewayParts, coordinator: GroupCoordinator): Feature {
  const { arrivals, history, host, topics } = given.broker
  history.useEpochs()
  const addWork = (callback: () => void): void => given.turn.addWork(callback)
  const parts: FetchParts = {
    ...given,
    watches: new QueueWatches({ clock: host.clock, arrivals, topics, addWork }),
    writer: new BatchWriter(),
    groups: coordinator.fetching,
    pool: new BufferPool(),
    random: host.random.fork('kafka-fetch'),
  }
  const lister = new OffsetLister(given)
  /** A connection has one request at a time. */
  const running = new Map<KafkaConnection, RunningFetch>()
  let isStopped = false
  const fetchHandler = defineHandler({
    api: Fetch,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    // a fetch returns only records that the Raft group has committed
    skipsBarrier: true,
    handle: (request, call) => {
      call.connection.fetchesAs ??= call.clientId
      // each response has the session id 0, with which clients keep sending all their partitions
      if (request.sessionEpoch > 0) return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND }
      const fetch = new RunningFetch(parts, request, call)
      running.set(call.connection, fetch)
      if (isStopped) fetch.cancel()
      void fetch.run().then(() => running.get(call.connection) === fetch && running.delete(call.connection))
      return undefined
    },
    refuse: ({ topics }, { errorCode }) => ({
      topics: topics.map(({ partitions, topic, topicId }) => ({
        topic,
        topicId,
        partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
      })),
    }),
  })
  return {
    handlers: [fetchHandler, lister.handler, offsetForLeaderEpoch(given)],
    connectionClosed: (connection) => {
      running.get(connection)?.cancel()
      running.delete(connection)
      parts.groups.connectionClosed(connection)
    },
    stop: () => {
      isStopped = true
      for (const fetch of running.values()) fetch.cancel()
      parts.watches.stop()
      lister.stop()
    },
  }
}
