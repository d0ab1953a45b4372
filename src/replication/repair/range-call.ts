import { MqError } from '../../base/errors.ts'
import { jsonLine } from '../../base/saved-state.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { readRange } from '../../store/commit-log/damage-file.ts'
import { bytesIn, type LogExcerpt } from '../../store/damage/log-excerpts.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'

/** The call that fetches a log range. The request is JSON; the response is a JSON line and the intact bytes. */
export const RANGE_CALL = 'range'

const RANGE_BYTES_MAX = 1024 * 1024

export interface RangeRequest extends Range {
  /** Whether the caller still waits for this log range. False if it has already marked the range as lost. */
  readonly isWaiting: boolean
}

export interface RangeResponse {
  readonly excerpt: LogExcerpt
  /** Whether the replica has sent all that it will ever have of the log range. */
  readonly isFinal: boolean
  readonly logStart: number
  /** The log offset before which the replica has moved its live records into segments. Unset without segments. */
  readonly sortedEnd?: number | undefined
}

export function encodeRangeRequest({ from, end }: Range, isWaiting: boolean): Buffer {
  return jsonLine({ from, end, isWaiting })
}

/** @throws MqError badBody if the request is malformed or its range is invalid */
export function decodeRangeRequest(content: Buffer): RangeRequest {
  const fields = JsonFields.ofBody(content, 'request for a part of the log')
  const { from, end } = readRange(fields)
  if (from < 0 || end <= from || end - from > RANGE_BYTES_MAX)
    throw new MqError('badBody', `cannot send the log from ${from} to ${end}`)
  return { from, end, isWaiting: fields.flag('isWaiting') }
}

export function encodeRangeResponse({ excerpt, ...state }: RangeResponse): Buffer {
  const intact = excerpt.bad.outside(excerpt)
  const bytes = Buffer.concat(intact.map((part) => bytesIn(excerpt, part)))
  return Buffer.concat([jsonLine({ intact, crc: crc32Of(bytes), ...state }), bytes])
}

/** @throws MqError badBody if the response is malformed or damaged */
export function decodeRangeResponse(content: Buffer, { from, end }: Range): RangeResponse {
  let at = content.indexOf('\n') + 1
  const fields = JsonFields.ofBody(content.subarray(0, at), 'part of the log')
  const intact = new RangeSet(new RangeSet(fields.objects('intact', readRange)).inside({ from, end }))
  if (intact.size !== content.length - at || crc32Of(content.subarray(at)) !== fields.integer('crc'))
    throw new MqError('badBody', `the log from ${from} to ${end} was damaged on its way`)
  const excerpt = {
    from,
    end,
    bytes: Buffer.alloc(end - from),
    bad: new RangeSet(intact.outside({ from, end })),
  }
  for (const part of intact.ranges) at += content.copy(bytesIn(excerpt, part), 0, at)
  return {
    excerpt,
    isFinal: fields.flag('isFinal'),
    logStart: fields.integer('logStart'),
    sortedEnd: fields.optionalInteger('sortedEnd'),
  }
}
