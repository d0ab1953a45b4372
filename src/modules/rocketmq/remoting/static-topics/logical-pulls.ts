import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { type LedQueue, segmentAt } from '../../../../broker/topics/static/static-topic.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { EMPTY_BODY } from '../../../../protocol/frame/remoting-command.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import { PullSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { type MappingItem, physicalOffset } from '../../../../protocol/model/queue-mapping.ts'
import { ExpressionType } from '../../../../protocol/model/subscription-data.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { PullRequest, PullStatus, ValidatedPull } from '../../model/pull/message-puller.ts'
import type { PullResult } from '../../model/pull/pulls.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { LogicalOffsets } from '../../model/static-topics/logical-offsets.ts'
import { PullResponse, pullCodeOf } from '../reply/pull-response.ts'
import { numberOf, type RemoteBrokers } from './remote-brokers.ts'
import { logicalResponse, type SegmentRead } from './segment-read.ts'

/** Delay of an empty response from an older segment, because clients pull again at once. */
const EMPTY_DELAY_MS = 200

const EMPTY_PULL_CODES = [
  ResponseCode.PULL_NOT_FOUND,
  ResponseCode.PULL_RETRY_IMMEDIATELY,
  ResponseCode.PULL_OFFSET_MOVED,
]

/** A pull request with its client connection. */
export interface PullCall {
  readonly request: PullRequest
  readonly waitMs: number
  readonly permit: ReadPermit | undefined
  readonly connection: RemotingConnection
  readonly opaque: number
  /** Sends the response, or its error, once the promise settles. */
  readonly later: (result: Promise<Response>) => void
}

/** Serves pulls from static topics. Older segments are read from the brokers that store them. */
export class LogicalPulls {
  readonly #broker: Broker
  readonly #offsets: LogicalOffsets
  readonly #otherBrokers: RemoteBrokers

  constructor(broker: Broker, offsets: LogicalOffsets, others: RemoteBrokers) {
    this.#broker = broker
    this.#offsets = offsets
    this.#otherBrokers = others
  }

  /** @throws MqError as `Pulls.pull` */
  pull(led: LedQueue, call: PullCall): void {
    const { offsets, role } = this.#broker
    const { puller, pulls } = this.#broker.feature(rocketmqModel)
    const { connection, opaque, permit, request, waitMs } = call
    const { queueId } = led.newest
    if (led.isUnmoved) {
      pulls.pull({ ...request, queueId }, waitMs, new PullResponse(connection, opaque, permit))
      return
    }
    const segment = segmentAt(led, request.queueOffset)
    // This broker decides whether the group may read, even for segments on other brokers.
    const checked = segment === led.newest ? undefined : puller.begin(physicalPullOf(request, led.newest))
    if (checked && !role.isSlave && offsets.takeReset(request.group, led.topic, queueId) !== undefined) {
      call.later(this.#afterReset(led, checked, request.queueOffset))
      return
    }
    if (!role.isSlave && request.commitOffset >= 0) void this.#commit(led, request)
    if (checked && segment.bname !== led.mapping.bname) call.later(this.#pullRemote(led, call, checked))
    else this.#pullHere(led, call, segment)
  }

  /**
   * Handles a pull from a physical queue, which other brokers and tools send. The reported end includes unconfirmed
   * messages, so that no reader moves on to the next segment before it has them.
   * @throws MqError as `Pulls.pull`
   */
  pullPhysical(call: PullCall): void {
    const { connection, opaque } = call
    this.#read(call, (_, { fields, code, remark, body, ...offsets }) => {
      const numbers = Object.entries(offsets).map(([name, value]) => [name, String(value)])
      connection.respond(opaque, {
        code,
        remark,
        body,
        extFields: { ...fields, ...Object.fromEntries(numbers) },
      })
    })
  }

  #pullHere(led: LedQueue, call: PullCall, segment: MappingItem): void {
    const { connection, opaque, request } = call
    const isNewest = segment === led.newest
    const part = { ...call, request: physicalPullOf(request, segment), waitMs: isNewest ? call.waitMs : 0 }
    this.#read(part, (pull, read) => {
      if (!isNewest) call.later(this.#olderSegmentResponse(led, request, read))
      else if (read.remark === 'OFFSET_RESET') call.later(this.#afterReset(led, pull, request.queueOffset))
      else connection.respond(opaque, logicalResponse(led, request.queueOffset, read))
    })
  }

  #read(call: PullCall, onRead: (pull: ValidatedPull, read: SegmentRead) => void): void {
    const { connection, opaque, permit, request, waitMs } = call
    this.#broker.feature(rocketmqModel).pulls.pull(request, waitMs, {
      peer: connection,
      permit,
      pulled: (pull, status, result) => onRead(pull, readOf(pull, status, result)),
      failed: (error) => new PullResponse(connection, opaque, permit).failed(error),
    })
  }

  async #pullRemote(led: LedQueue, { permit, request }: PullCall, checked: ValidatedPull): Promise<Response> {
    const { group, topic } = request
    const segment = segmentAt(led, request.queueOffset)
    // Send the subscription along, because the client may have sent no heartbeat to the other broker.
    const known = request.hasSubscription ? undefined : this.#broker.clients.consumerGroup(group)
    const subscription = known?.subscription(topic)
    const fields = {
      consumerGroup: group,
      topic,
      queueId: segment.queueId,
      queueOffset: physicalPullOf(request, segment).queueOffset,
      maxMsgNums: request.countMax,
      maxMsgBytes: request.bytesMax,
      sysFlag: PullSysFlag.SUBSCRIPTION,
      commitOffset: 0,
      suspendTimeoutMillis: 0,
      subVersion: request.subVersion,
      subscription: subscription?.subString ?? request.subscription ?? '',
      expressionType: subscription?.expressionType ?? (request.expressionType || ExpressionType.TAG),
    }
    const response = await this.#otherBrokers.ask(
      segment.bname,
      RequestCode.PULL_MESSAGE,
      fields,
      EMPTY_PULL_CODES,
    )
    // Check the client's permissions here, because the other broker has seen only this broker's credentials.
    const refusal = permit?.consumeRefusal(request)
    if (refusal) throw refusal
    permit?.chargeRead([...recordsIn(response.body)].length, response.body.length)
    return this.#olderSegmentResponse(led, request, {
      code: response.code,
      remark: response.remark ?? '',
      nextBeginOffset: numberOf(response, 'nextBeginOffset'),
      minOffset: numberOf(response, 'minOffset'),
      maxOffset: numberOf(response, 'maxOffset'),
      fields: fieldsOf(checked),
      body: response.body,
    })
  }

  async #olderSegmentResponse(led: LedQueue, request: PullRequest, read: SegmentRead): Promise<Response> {
    const response = logicalResponse(led, request.queueOffset, read)
    if (response.code === ResponseCode.PULL_NOT_FOUND)
      await new Promise<void>((resolve) => this.#broker.host.clock.after(EMPTY_DELAY_MS, resolve))
    return response
  }

  /** Responds to a pull after an offset reset by time. The group continues in the first segment with a backlog. */
  async #afterReset(led: LedQueue, pull: ValidatedPull, asked: number): Promise<Response> {
    const { offsets } = this.#broker
    const { group } = pull.request
    const { queueId } = led.newest
    try {
      const next = (await this.#offsets.committed(group, led)) ?? asked
      const [min, max] = await Promise.all([this.#offsets.min(led), this.#offsets.max(led)])
      const limits = { nextBeginOffset: String(next), minOffset: String(min), maxOffset: String(max) }
      const code = next === asked ? ResponseCode.PULL_RETRY_IMMEDIATELY : ResponseCode.PULL_OFFSET_MOVED
      return { code, remark: 'OFFSET_RESET', extFields: { ...fieldsOf(pull), ...limits } }
    } catch (error) {
      // The response failed, so mark the offset reset as pending again for the next pull.
      const reset = pull.offsets.get(queueId)
      if (reset !== undefined) offsets.reset(group, led.topic, queueId, reset)
      throw error
    }
  }

  /** Commits a pull's offset. As for other topics, a refused commit does not fail the pull. */
  async #commit(led: LedQueue, { commitOffset, connectionId, group }: PullRequest): Promise<void> {
    try {
      await this.#offsets.commit(connectionId, group, led, commitOffset)
    } catch (error) {
      const fields = { group, topic: led.topic, queueId: led.id, error: messageOf(error) }
      const level = error instanceof MqError ? 'debug' : 'error'
      this.#broker.host.log[level](fields, 'could not commit the offset of a pull')
    }
  }
}

/** Converts a pull to one from a segment's physical queue, without its offset commit. */
function physicalPullOf(request: PullRequest, segment: MappingItem): PullRequest {
  const offset = segment.logicOffset < 0 ? 0 : physicalOffset(segment, request.queueOffset)
  const queueOffset = Math.max(offset, segment.startOffset)
  return { ...request, queueId: segment.queueId, queueOffset, commitOffset: -1 }
}

function readOf(pull: ValidatedPull, status: PullStatus, result: PullResult): SegmentRead {
  const { minOffset, nextBeginOffset, slices } = result
  const body = status === 'FOUND' ? Buffer.allocUnsafe(slices.bytes) : EMPTY_BODY
  if (status === 'FOUND') slices.copyTo(body, 0)
  const code = pullCodeOf(status, pull.request.queueOffset)
  // If this slave has not replicated the offset yet, report a higher end, so that the queue does not look finished.
  const maxOffset = Math.max(pull.queue.nextOffset, status === 'NOT_COPIED' ? nextBeginOffset + 1 : 0)
  return { code, remark: status, nextBeginOffset, minOffset, maxOffset, fields: fieldsOf(pull), body }
}

function fieldsOf({ group, nextBrokerId, topic }: ValidatedPull): Record<string, string> {
  return {
    suggestWhichBrokerId: String(nextBrokerId),
    groupSysFlag: String(group.groupSysFlag),
    topicSysFlag: String(topic.config.topicSysFlag),
  }
}
