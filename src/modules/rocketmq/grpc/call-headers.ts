import { type Http2Headers, headerList } from '../../../transport/http2/http2-stream.ts'
import { GrpcStatus } from './status.ts'

/** The headers of a request that the gateway reads, with their places in `Http2Headers`. */
export const Header = {
  ':method': 0,
  ':path': 1,
  'content-type': 2,
  'grpc-timeout': 3,
  'x-mq-client-id': 4,
  'x-mq-language': 5,
  'x-mq-client-version': 6,
  'x-mq-date-time': 7,
  authorization: 8,
} as const

const RESPONSE = { ':status': 200, 'content-type': 'application/grpc' }

export const RESPONSE_HEADERS: Buffer = headerList(RESPONSE)
export const SUCCESS_TRAILERS: Buffer = headerList({ 'grpc-status': GrpcStatus.OK })

/** Headers have limited room, and a character can take nine bytes of it. */
const STATUS_TEXT_LENGTH_MAX = 500

export function isCall(headers: Http2Headers): boolean {
  const type = headers[Header['content-type']] ?? ''
  return headers[Header[':method']] === 'POST' && type.startsWith('application/grpc')
}

/** The memory that a stream keeps with them, at most. */
export function lengthOf(headers: Http2Headers): number {
  let length = 0
  for (let index = 0; index < headers.length; index++) length += headers[index]?.length ?? 0
  return length
}

/** Returns the end of a response that has begun. */
export function failureTrailers(status: number, text: string): Buffer {
  return headerList(statusFields(status, text))
}

/** Returns a whole response. gRPC's compression specification requires the encoding in a refusal. */
export function failureHeaders(status: number, text: string): Buffer {
  return headerList({ ...RESPONSE, 'grpc-accept-encoding': 'identity', ...statusFields(status, text) })
}

function statusFields(status: number, text: string): Record<string, number | string> {
  const bytes = Buffer.from(text.slice(0, STATUS_TEXT_LENGTH_MAX)).toString('latin1')
  const escaped = bytes.replace(
    /[^ -$&-~]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  )
  return { 'grpc-status': status, 'grpc-message': escaped.trim() }
}
