import { type Http2Headers, headerList } from '../../../transport/http2/http2-stream.ts'
import { GrpcStatus } from './status.ts'

/** The request headers that the gateway reads, with their indexes in `Http2Headers`. */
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
  'x-mq-session-token': 9,
} as const

const RESPONSE = { ':status': 200, 'content-type': 'application/grpc' }

export const RESPONSE_HEADERS: Buffer = headerList(RESPONSE)
export const SUCCESS_TRAILERS: Buffer = headerList({ 'grpc-status': GrpcStatus.OK })

/** Limit on the status text: header space is limited, and an escaped character can take nine bytes. */
const STATUS_TEXT_LENGTH_MAX = 500

export function isGrpcCall(headers: Http2Headers): boolean {
  const type = headers[Header['content-type']] ?? ''
  return headers[Header[':method']] === 'POST' && type.startsWith('application/grpc')
}

/** Returns the total length of the header values, an upper bound on the memory that a stream keeps for them. */
export function headersLengthOf(headers: Http2Headers): number {
  let length = 0
  for (let index = 0; index < headers.length; index++) length += headers[index]?.length ?? 0
  return length
}

/** Returns the error trailers for a response that has already begun. */
export function failureTrailers(status: number, text: string): Buffer {
  return headerList(statusFields(status, text))
}

/** Returns a headers-only error response. gRPC's compression specification requires the accepted encoding in it. */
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
