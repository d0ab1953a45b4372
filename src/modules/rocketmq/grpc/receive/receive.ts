import { MqError } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import { MultiMap } from '../../../../base/multi-map.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { Http2Connection } from '../../../../transport/http2/http2-connection.ts'
import { groupWithPullers, queuesForPoppers } from '../../model/pop/mixed-groups.ts'
import type { PopRequest } from '../../model/pop/pop-request.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { Code } from '../codec/generated/definition.ts'
import type { ReceiveMessageRequest } from '../codec/generated/service.ts'
import { msOf } from '../codec/times.ts'
import type { GrpcCaller } from '../grpc-caller.ts'
import type { GrpcParts } from '../grpc-parts.ts'
import { groupOf, missingTopicError, topicOf } from '../names.ts'
import type { RouteCalls } from '../routes.ts'
import { Refusal } from '../status.ts'
import type { StreamCall } from '../stream-call.ts'
import { expressionTypeOf } from './filters.ts'
import { pollingMsOf, timeoutMsOf } from './polling-time.ts'
import { checkInvisibleTime } from './receipt-handle.ts'
import type { ReceiptRenewal } from './receipt-renewal.ts'
import { type ReceiveParts, ReceiveResponse } from './receive-response.ts'

/** Maximum messages per receive. A larger `batch_size` is reduced to this. */
export const BATCH_SIZE_MAX = 32

const ATTEMPT_ID_LENGTH_MAX = 256

interface ReceiveCallsParts extends Pick<GrpcParts, 'budget' | 'settings'> {
  readonly broker: Broker
  readonly routes: RouteCalls
  readonly renewal: ReceiptRenewal
  readonly log: Logger
  readonly sessionIdOf: (caller: GrpcCaller) => number | undefined
}

/**
 * Handles ReceiveMessage as a pop from all queues of this broker, whichever queue the request names. It does not need
 * the client's settings, because some clients send them only minutes after they reconnect.
 */
export class ReceiveCalls {
  readonly #parts: ReceiveCallsParts
  readonly #receiveParts: ReceiveParts
  /** The receives that have no response yet, by consumer group. */
  readonly #pendingByGroup = new MultiMap<string, ReceiveResponse>()
  readonly #byConnection = new MultiMap<Http2Connection, ReceiveResponse>()
  /** Consumer groups with a receive that skips some queues, because pulling members own them. */
  readonly #groupsWithSkippedQueues = new Set<string>()

  constructor(parts: ReceiveCallsParts) {
    this.#parts = parts
    this.#receiveParts = { ...parts, onEnded: (response) => this.#untrackReceive(response) }
  }

  receive(given: ReceiveMessageRequest, call: StreamCall): void | Promise<void> {
    const { broker, renewal } = this.#parts
    if (broker.role.isSlave)
      throw new MqError('notMaster', 'this broker is a slave, and gRPC clients receive only from its master')
    const request = this.#popRequestOf(given, call.caller)
    const untilMs =
      broker.host.clock.monoMs() + pollingMsOf(given.longPollingTimeout, timeoutMsOf(call.timeout))
    if (request.attemptId) renewal.forgetAttempt(call.caller.key, request.attemptId)
    const pop = (final: PopRequest): void => this.#pop(call, final, given.autoRenew, untilMs)
    const isPlain =
      !call.caller.hasQuota('pull') &&
      !groupWithPullers(
        broker.clients,
        broker.feature(rocketmqModel).requestModes,
        request.group,
        request.topic,
      )
    return isPlain ? pop(request) : this.#prepareRequest(call, request, untilMs).then(pop)
  }

  /** Called when a group's members have changed. Restarts its receives if their queues may have changed. */
  groupChanged(group: string): void {
    const { broker } = this.#parts
    const hasPullers = broker.clients.consumerGroup(group)?.hasRebalancingMembers ?? false
    if (!hasPullers && !this.#groupsWithSkippedQueues.delete(group)) return
    for (const response of this.#pendingByGroup.of(group)) response.interrupt()
  }

  /** Ends the receives that wait on a connection. */
  interrupt(connection: Http2Connection): void {
    for (const response of this.#byConnection.of(connection)) response.interrupt()
  }

  /** Converts a ReceiveMessage request to a pop request. @throws Refusal; MqError groupNotExist */
  #popRequestOf(given: ReceiveMessageRequest, caller: GrpcCaller): PopRequest {
    const { broker, sessionIdOf, settings } = this.#parts
    const { attemptId, autoRenew, batchSize, filterExpression, invisibleDuration } = given
    const [topic, group] = [topicOf(given.messageQueue?.topic), groupOf(given.group)]
    if (!broker.topics.get(topic)) throw missingTopicError(topic)
    if (batchSize < 1) throw new Refusal(Code.BAD_REQUEST, `batch_size must be at least 1, got ${batchSize}`)
    if ((attemptId?.length ?? 0) > ATTEMPT_ID_LENGTH_MAX)
      throw new Refusal(Code.BAD_REQUEST, `attempt_id may have at most ${ATTEMPT_ID_LENGTH_MAX} characters`)
    const ownMs = invisibleDuration ? msOf(invisibleDuration) : 0
    if (!autoRenew)
      checkInvisibleTime(ownMs, settings.minInvisibleTimeMillsForRecv, 'minInvisibleTimeMillsForRecv')
    return {
      connectionId: sessionIdOf(caller),
      group,
      topic,
      queueId: -1,
      countMax: Math.min(batchSize, BATCH_SIZE_MAX),
      invisibleMs: autoRenew ? settings.defaultInvisibleTimeMills : ownMs,
      isFromEnd: true,
      isOrdered:
        broker.groups.getOrCreate(group).consumeMessageOrderly ||
        broker.feature(rocketmqModel).lite.isBound(group, topic),
      attemptId: attemptId || undefined,
      expressionType: expressionTypeOf(filterExpression),
      expression: filterExpression?.expression,
      isTagExact: true,
    }
  }

  /** Waits for the quota, and removes from the request the queues that belong to pulling members. */
  async #prepareRequest(call: StreamCall, request: PopRequest, untilMs: number): Promise<PopRequest> {
    const { broker, routes } = this.#parts
    const { group, topic } = request
    await this.#awaitQuota(call, request, untilMs)
    if (!groupWithPullers(broker.clients, broker.feature(rocketmqModel).requestModes, group, topic))
      return request
    const queues = (await routes.require(topic))
      .filter(({ perm }) => isReadable(perm))
      .flatMap(({ brokerName, readQueueNums: length }) =>
        Array.from({ length }, (_, queueId) => ({ topic, brokerName, queueId })),
      )
    const mixed = groupWithPullers(broker.clients, broker.feature(rocketmqModel).requestModes, group, topic)
    if (!mixed) return request
    const own = queuesForPoppers(mixed, queues).filter(
      ({ brokerName }) => brokerName === broker.settings.brokerName,
    )
    return { ...request, queueIds: new Set(own.map(({ queueId }) => queueId)) }
  }

  /** Waits until the quotas allow a receive, at most until `untilMs`. @throws MqError busy */
  #awaitQuota(call: StreamCall, request: PopRequest, untilMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      call.onClosed = call.caller.awaitQuota({
        direction: 'pull',
        uses: [request],
        pauseMs: (waitMs, nowMs) => {
          if (nowMs + waitMs > untilMs) return undefined
          call.markIdle()
          return waitMs
        },
        ended: (error) => (error ? reject(error) : resolve()),
      })
    })
  }

  #pop(call: StreamCall, request: PopRequest, isRenewed: boolean, untilMs: number): void {
    const { broker, budget } = this.#parts
    call.markIdle()
    if (call.isClosed) return
    const response = new ReceiveResponse(this.#receiveParts, call, {
      id: budget.nextId(),
      request,
      isRenewed,
    })
    this.#trackReceive(response)
    try {
      const waitMs = Math.max(untilMs - broker.host.clock.monoMs(), 0)
      if (broker.feature(rocketmqModel).lite.isBound(request.group, request.topic))
        broker.feature(rocketmqModel).lite.pops.forClient(call.caller.clientId, request, waitMs, response)
      else broker.feature(rocketmqModel).popRequests.pop(request, waitMs, response)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      response.refused(error)
    }
  }

  #trackReceive(response: ReceiveResponse): void {
    const { call, request } = response
    this.#pendingByGroup.add(request.group, response)
    this.#byConnection.add(call.connection, response)
    if (request.queueIds) this.#groupsWithSkippedQueues.add(request.group)
  }

  #untrackReceive(response: ReceiveResponse): void {
    const { call, request } = response
    this.#byConnection.delete(call.connection, response)
    this.#pendingByGroup.delete(request.group, response)
    if (this.#pendingByGroup.countOf(request.group) === 0) this.#groupsWithSkippedQueues.delete(request.group)
  }
}
