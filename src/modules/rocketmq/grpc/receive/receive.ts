import { MqError } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import { SetTable } from '../../../../base/set-table.ts'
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
import { groupOf, missingTopic, topicOf } from '../names.ts'
import type { Routes } from '../routes.ts'
import { Refusal } from '../status.ts'
import type { StreamCall } from '../stream-call.ts'
import { expressionTypeOf } from './filters.ts'
import { pollingMsOf, timeoutMsOf } from './polling-time.ts'
import { checkInvisibleTime } from './receipt-handle.ts'
import type { ReceiptRenewal } from './receipt-renewal.ts'
import { type ReceiveParts, ReceiveResponse } from './receive-response.ts'

/** A larger batch_size counts as this. */
export const BATCH_SIZE_MAX = 32

const ATTEMPT_ID_LENGTH_MAX = 256

interface Parts extends Pick<GrpcParts, 'budget' | 'settings'> {
  readonly broker: Broker
  readonly routes: Routes
  readonly renewal: ReceiptRenewal
  readonly log: Logger
  readonly sessionIdOf: (caller: GrpcCaller) => number | undefined
}

/**
 * ReceiveMessage: a pop from all queues of this broker, whichever queue the request names. It needs no settings
 * of its client, because some clients send them only minutes after they have connected again.
 */
export class ReceiveCalls {
  readonly #parts: Parts
  readonly #shared: ReceiveParts
  /** The receives without a response, by group. */
  readonly #open = new SetTable<string, ReceiveResponse>()
  readonly #byConnection = new SetTable<Http2Connection, ReceiveResponse>()
  /** Groups with a receive that leaves out some queues. */
  readonly #divided = new Set<string>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.#shared = { ...parts, onEnded: (response) => this.#ended(response) }
  }

  receive(given: ReceiveMessageRequest, call: StreamCall): void | Promise<void> {
    const { broker, renewal } = this.#parts
    if (broker.role.isSlave)
      throw new MqError('notMaster', 'this broker is a slave, and gRPC clients receive only from its master')
    const request = this.#popRequestOf(given, call.caller)
    const untilMs =
      broker.host.clock.monoMs() + pollingMsOf(given.longPollingTimeout, timeoutMsOf(call.timeout))
    if (request.attemptId) renewal.repeated(call.caller.key, request.attemptId)
    const pop = (final: PopRequest): void => this.#pop(call, final, given.autoRenew, untilMs)
    const isPlain =
      !call.caller.isLimited('pull') &&
      !groupWithPullers(
        broker.clients,
        broker.feature(rocketmqModel).requestModes,
        request.group,
        request.topic,
      )
    return isPlain ? pop(request) : this.#prepared(call, request, untilMs).then(pop)
  }

  /** Called when the members of a group have changed. Receives begin again if that changes their queues. */
  groupChanged(group: string): void {
    const { broker } = this.#parts
    const hasPullers = broker.clients.consumerGroup(group)?.hasDividers ?? false
    if (!hasPullers && !this.#divided.delete(group)) return
    for (const response of this.#open.of(group)) response.interrupt()
  }

  /** Ends the receives that wait on a connection. */
  interrupt(connection: Http2Connection): void {
    for (const response of this.#byConnection.of(connection)) response.interrupt()
  }

  /** @throws Refusal; MqError groupNotExist */
  #popRequestOf(given: ReceiveMessageRequest, caller: GrpcCaller): PopRequest {
    const { broker, sessionIdOf, settings } = this.#parts
    const { attemptId, autoRenew, batchSize, filterExpression, invisibleDuration } = given
    const [topic, group] = [topicOf(given.messageQueue?.topic), groupOf(given.group)]
    if (!broker.topics.get(topic)) throw missingTopic(topic)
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
        broker.groups.forUse(group).consumeMessageOrderly ||
        broker.feature(rocketmqModel).lite.isBound(group, topic),
      attemptId: attemptId || undefined,
      expressionType: expressionTypeOf(filterExpression),
      expression: filterExpression?.expression,
      isTagExact: true,
    }
  }

  /** Waits for the quota, and leaves out the queues of members that pull. */
  async #prepared(call: StreamCall, request: PopRequest, untilMs: number): Promise<PopRequest> {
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

  /** @throws MqError busy */
  #awaitQuota(call: StreamCall, request: PopRequest, untilMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      call.onClosed = call.caller.awaitQuota({
        direction: 'pull',
        uses: [request],
        pauseMs: (waitMs, nowMs) => {
          if (nowMs + waitMs > untilMs) return undefined
          call.waits()
          return waitMs
        },
        ended: (error) => (error ? reject(error) : resolve()),
      })
    })
  }

  #pop(call: StreamCall, request: PopRequest, isRenewed: boolean, untilMs: number): void {
    const { broker, budget } = this.#parts
    call.waits()
    if (call.isClosed) return
    const response = new ReceiveResponse(this.#shared, call, { id: budget.nextId(), request, isRenewed })
    this.#began(response)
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

  #began(response: ReceiveResponse): void {
    const { call, request } = response
    this.#open.add(request.group, response)
    this.#byConnection.add(call.connection, response)
    if (request.queueIds) this.#divided.add(request.group)
  }

  #ended(response: ReceiveResponse): void {
    const { call, request } = response
    this.#byConnection.delete(call.connection, response)
    this.#open.delete(request.group, response)
    if (this.#open.countOf(request.group) === 0) this.#divided.delete(request.group)
  }
}
