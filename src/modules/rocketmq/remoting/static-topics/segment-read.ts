import { type LedQueue, segmentAt } from '../../../../broker/topics/static/static-topic.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { lastMappingItem, logicalOffset, physicalOffset } from '../../../../protocol/model/queue-mapping.ts'

/** The result of a pull from the physical queue of a segment. */
export interface SegmentRead {
  readonly code: number
  /** Status of the read, such as FOUND. */
  readonly remark: string
  readonly nextBeginOffset: number
  readonly minOffset: number
  readonly maxOffset: number
  /** Further fields of the response. */
  readonly fields: Readonly<Record<string, string>>
  readonly body: Buffer
}

/** Converts a read of the segment that contains the logical `offset` into the response to the client. */
export function logicalResponse(led: LedQueue, offset: number, read: SegmentRead): Response {
  const segment = segmentAt(led, offset)
  const { code, next } = nextPullPosition(led, offset, read)
  const { logicOffset: newestStart } = lastMappingItem(led.readable)
  return {
    code,
    remark: read.remark,
    extFields: {
      ...read.fields,
      nextBeginOffset: String(next),
      minOffset: String(logicalOffset(segment, read.minOffset)),
      maxOffset: String(Math.max(logicalOffset(segment, read.maxOffset), newestStart)),
      // Clients add this delta to the records' physical offsets to get logical offsets.
      offsetDelta: String(segment.logicOffset - segment.startOffset),
    },
    body: read.body,
  }
}

/** Decides where the client continues. Only offsets outside the whole logical queue get PULL_OFFSET_MOVED. */
function nextPullPosition(led: LedQueue, offset: number, read: SegmentRead): { code: number; next: number } {
  const segment = segmentAt(led, offset)
  const index = led.readable.indexOf(segment)
  const nextStart = led.readable[index + 1]?.logicOffset
  const asked = physicalOffset(segment, offset)
  const next = Math.min(logicalOffset(segment, read.nextBeginOffset), nextStart ?? Number.POSITIVE_INFINITY)
  if (read.code === ResponseCode.SUCCESS) return { code: read.code, next }
  const retry = ResponseCode.PULL_RETRY_IMMEDIATELY
  if (read.remark === 'OFFSET_RESET') return { code: next === offset ? retry : read.code, next }
  if (asked < read.minOffset && index > 0 && read.code === ResponseCode.PULL_OFFSET_MOVED)
    return { code: retry, next }
  if (segment === led.newest || asked < read.maxOffset) return { code: read.code, next }
  // The client is at the end of an older segment. While the queue moves, the next segment has no offsets yet.
  if (nextStart === undefined) return { code: ResponseCode.PULL_NOT_FOUND, next: offset }
  return { code: retry, next: nextStart }
}
