import { lowestOf } from '../../../../base/lists.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import {
  messageOffsetInfo,
  messageOrderCountInfo,
  ORDER_REVIVE_QUEUE_ID,
  queueOrderCountInfo,
  startOffsetInfo,
} from '../../../../protocol/message/pop-handle.ts'
import type { LightPop } from '../../model/lite/consume/light-pops.ts'
import type { PopRequest, PopResult } from '../../model/pop/pop-request.ts'

/** The `initMode` of a pop whose new group starts at the queue's end (RocketMQ's ConsumeInitMode.MAX). */
const INIT_MODE_MAX = 1

/**
 * Reads a pop request.
 * @throws MqError invalidParameter
 */
export function popRequestOf(header: HeaderScan, connectionId: number): PopRequest {
  return {
    connectionId,
    group: header.requiredText('consumerGroup'),
    topic: header.requiredText('topic'),
    queueId: header.requiredInteger('queueId'),
    countMax: header.requiredInteger('maxMsgNums'),
    invisibleMs: Math.max(header.requiredInteger('invisibleTime'), 0),
    isFromEnd: header.optionalInteger('initMode', 0) === INIT_MODE_MAX,
    // As in RocketMQ's QUERY_CONSUMER_OFFSET, `setZeroIfNotFound=false` means that a new group starts at the exact end.
    isEndExact: header.optionalBoolean('setZeroIfNotFound') === false,
    isOrdered: header.optionalBoolean('order') ?? false,
    attemptId: header.optionalText('attemptId'),
    expressionType: header.optionalText('expType') ?? '',
    expression: header.optionalText('exp'),
  }
}

/** Reads POP_LITE_MESSAGE. @throws MqError invalidParameter */
export function litePopOf(header: HeaderScan): LightPop {
  return {
    group: header.requiredText('consumerGroup'),
    topic: header.requiredText('topic'),
    countMax: header.requiredInteger('maxMsgNum'),
    invisibleMs: Math.max(header.requiredInteger('invisibleTime'), 0),
  }
}

/** Returns the fields of the POP_LITE_MESSAGE response, with each message's number of earlier deliveries. */
export function litePopFieldsOf(
  { invisibleMs }: LightPop,
  { popTimeMs, queues }: PopResult,
): Record<string, string> {
  return {
    popTime: String(popTimeMs),
    invisibleTime: String(invisibleMs),
    reviveQid: String(ORDER_REVIVE_QUEUE_ID),
    orderCountInfo: queues
      .flatMap(({ consumedCounts, queueOffsets }) =>
        queueOffsets.map((offset) => consumedCounts?.get(offset) ?? 0),
      )
      .join(';'),
  }
}

/** Returns the fields of the response to a pop (docs/protocol/requests.md#pop). */
export function popFieldsOf(request: PopRequest, result: PopResult): Record<string, string> {
  const { queues } = result
  return {
    popTime: String(result.popTimeMs),
    invisibleTime: String(request.invisibleMs),
    reviveQid: String(request.isOrdered ? ORDER_REVIVE_QUEUE_ID : 0),
    restNum: String(result.restCount),
    startOffsetInfo: queues
      .map((queue) => startOffsetInfo(queue.topic, queue.queueId, queue.startOffset))
      .join(';'),
    msgOffsetInfo: queues
      .map((queue) => messageOffsetInfo(queue.topic, queue.queueId, queue.queueOffsets))
      .join(';'),
    ...(request.isOrdered && { orderCountInfo: queues.flatMap(orderCountsOf).join(';') }),
  }
}

/** Returns an ordered pop's delivery counts: one per redelivered message, and the queue's lowest for old clients. */
function orderCountsOf({
  consumedCounts,
  queueId,
  queueOffsets,
  topic,
}: PopResult['queues'][number]): string[] {
  const counts = [...(consumedCounts ?? [])]
  const isAll = counts.length === queueOffsets.length
  return [
    ...counts.map(([queueOffset, count]) => messageOrderCountInfo(topic, { queueId, queueOffset, count })),
    queueOrderCountInfo(topic, queueId, isAll ? lowestOf(counts.map(([, count]) => count)) : 0),
  ]
}
