import { asQuery, asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onConsumed, onTopic, onTopicOrConsumed, READ_ACTIONS } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { noOffsetError } from '../../../../broker/topics/offsets/offset-queries.ts'
import { requireOffsetRoom } from '../../../../broker/topics/offsets/offset-room.ts'
import type { LedQueue } from '../../../../broker/topics/static/static-topic.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { lightNameOf } from '../../../../protocol/model/lite-names.ts'
import { logicalOffset } from '../../../../protocol/model/queue-mapping.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { FastHandler } from '../../../../remoting/request-dispatcher.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { StaticTopics } from '../static-topics/static-topics.ts'
import type { NewGroupStartOffsets } from './new-group-start-offsets.ts'
import type { PendingEndOffsets } from './pending-end-offsets.ts'

export const offsetRequests = {
  QUERY_CONSUMER_OFFSET: asQuery(onConsumed(...READ_ACTIONS), { atSlave: 'copied' }),
  UPDATE_CONSUMER_OFFSET: asTraffic(onConsumed('Sub', 'Update'), { atSlave: 'own' }),
  GET_MAX_OFFSET: asQuery(onTopicOrConsumed(...READ_ACTIONS), { audit: 'lookups' }),
  GET_MIN_OFFSET: asQuery(onTopic('topic', ...READ_ACTIONS), { audit: 'lookups' }),
  GET_EARLIEST_MSG_STORETIME: asQuery(onTopic('topic', ...READ_ACTIONS)),
  SEARCH_OFFSET_BY_TIMESTAMP: asQuery(onTopic('topic', ...READ_ACTIONS), { audit: 'lookups' }),
} satisfies RequestDeclarations

/** Offset requests that consumers send with nearly every pull (docs/protocol/requests.md#offsets-and-messages). */
export function consumerOffsetHandlers(
  broker: Broker,
  starts: NewGroupStartOffsets,
  statics: StaticTopics,
): Readonly<Record<number, FastHandler>> {
  const { lateReaders, mappings, queries } = broker
  const { lite, members } = broker.feature(rocketmqModel)
  return {
    [RequestCode.QUERY_CONSUMER_OFFSET]: (connection, header) => {
      const group = header.requiredText('consumerGroup')
      const isZeroAllowed = header.optionalBoolean('setZeroIfNotFound') ?? true
      const named = scannedQueue(header)
      if (lite.index.has(named.topic))
        return answerOffset(connection, header, lite.pulls.consumerOffset(group, named, isZeroAllowed))
      const led = statics.logicalQueueOf(named, header.optionalBoolean('lo'))
      const queue = led?.physical ?? named
      const notFound = (error: unknown): never => {
        // Remember the queue's end as a new group's start. Clients with `setZeroIfNotFound=false` do not need it.
        if (isZeroAllowed) starts.offsetNotFound(connection, group, queue)
        throw error
      }
      if (led && !led.isUnmoved) {
        const found = statics.offsets.committed(group, led)
        const response = found.then((offset) =>
          offsetResponse(offset ?? notFound(noOffsetError(group, named))),
        )
        statics.deferredResponder(connection, header)(response)
        return
      }
      try {
        const offset = queries.consumerOffset(group, queue, isZeroAllowed)
        answerOffset(connection, header, lateReaders.recordLookup(connection.id, queue, offset))
      } catch (error) {
        notFound(error)
      }
    },
    [RequestCode.UPDATE_CONSUMER_OFFSET]: (connection, header) => {
      const group = header.requiredText('consumerGroup')
      const offset = header.requiredInteger('commitOffset')
      const queue = scannedQueue(header)
      if (!header.isOneway) requireOffsetRoom(broker)
      let done: Promise<void> | undefined
      if (lite.index.has(queue.topic)) lite.pulls.commit(group, queue, offset)
      else if (mappings.get(queue.topic)) {
        const led = statics.logicalQueueOf(queue, header.optionalBoolean('lo'))
        if (led) done = statics.offsets.commit(connection.id, group, led, offset)
        // This is a physical queue: the broker that leads its logical queue has already checked the lock.
        else queries.commit(group, queue, offset)
      } else members.commit(connection.id, group, queue, offset, header.isOneway)
      if (done) statics.deferredResponder(connection, header)(done.then(() => ({})))
      else if (!header.isOneway) connection.respond(header.opaque, { code: ResponseCode.SUCCESS })
    },
  }
}

/** Requests for the first and last offset of queues, and for offsets by time. */
export function queueOffsetHandlers(
  broker: Broker,
  ends: PendingEndOffsets,
  statics: StaticTopics,
): HandlersByCode {
  const { lateReaders, queries } = broker
  const { lite } = broker.feature(rocketmqModel)
  const logical = statics.offsets
  const queriesOf = (request: Request) => (lite.index.has(queueOf(request).topic) ? lite.pulls : queries)
  const ledOf = (request: Request): LedQueue | undefined =>
    statics.logicalQueueOf(queueOf(request), request.optionalBoolean('lo', true))
  return {
    [RequestCode.GET_MAX_OFFSET]: (request) => {
      const led = ledOf(request)
      if (led && led.newest.logicOffset < 0) return logical.max(led).then(offsetResponse)
      const queue = led?.physical ?? queueOf(request)
      const end = lateReaders.recordLookup(
        request.peer.id,
        queue,
        ends.takeEnd(request.peer, queue) ?? queriesOf(request).max(queue),
      )
      return offsetResponse(led ? logicalOffset(led.newest, end) : end)
    },
    [RequestCode.GET_MIN_OFFSET]: (request) => {
      const led = ledOf(request)
      return led
        ? logical.min(led).then(offsetResponse)
        : offsetResponse(queriesOf(request).min(queueOf(request)))
    },
    [RequestCode.GET_EARLIEST_MSG_STORETIME]: (request) => {
      const led = ledOf(request)
      if (led) return logical.earliestStoredMs(led).then(timeResponse)
      return queriesOf(request).earliestStoredMs(queueOf(request)).then(timeResponse)
    },
    [RequestCode.SEARCH_OFFSET_BY_TIMESTAMP]: (request) => {
      const [led, timestampMs, boundary] = [ledOf(request), request.integer('timestamp'), boundaryOf(request)]
      if (led) return logical.byTime(led, timestampMs, boundary).then(offsetResponse)
      const [queue, { id }] = [queueOf(request), request.peer]
      return queriesOf(request)
        .byTime(queue, timestampMs, boundary)
        .then((offset) => offsetResponse(lateReaders.recordLookup(id, queue, offset)))
    },
  }
}

function timeResponse(timestampMs: number): { extFields: { timestamp: string } } {
  return { extFields: { timestamp: String(timestampMs) } }
}

function offsetResponse(offset: number): { extFields: { offset: string } } {
  return { extFields: { offset: String(offset) } }
}

function answerOffset(connection: RemotingConnection, header: HeaderScan, offset: number): void {
  if (!header.isOneway) connection.respond(header.opaque, offsetResponse(offset))
}

function scannedQueue(header: HeaderScan): TopicQueue {
  return { topic: header.requiredText('topic'), queueId: header.requiredInteger('queueId') }
}

function queueOf(request: Request): TopicQueue {
  const [topic, liteTopic] = [request.text('topic'), request.optionalText('liteTopic')]
  return { topic: liteTopic ? lightNameOf(topic, liteTopic) : topic, queueId: request.integer('queueId') }
}

/** @throws MqError invalidParameter if the field has another value */
function boundaryOf(request: Request): 'LOWER' | 'UPPER' {
  const boundary = (request.optionalText('boundaryType') ?? 'LOWER').toUpperCase()
  if (boundary === 'LOWER' || boundary === 'UPPER') return boundary
  throw new MqError('invalidParameter', `boundaryType must be LOWER or UPPER, got "${boundary.slice(0, 20)}"`)
}
