import type { ErrorKind } from '../base/errors.ts'
import { type Headers, type Reply, sendJson } from './exchange.ts'

const statusTexts = {
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  405: 'Method Not Allowed',
  409: 'Conflict',
  413: 'Content Too Large',
  415: 'Unsupported Media Type',
  429: 'Too Many Requests',
  500: 'Internal Server Error',
  501: 'Not Implemented',
  502: 'Bad Gateway',
  503: 'Service Unavailable',
  504: 'Gateway Timeout',
} as const

type StatusCode = keyof typeof statusTexts

/** The status codes of the error kinds that occur only in the HTTP layer. */
const webStatuses = {
  loginRequired: 401,
  readOnly: 403,
  unknownHost: 403,
  unknownOrigin: 403,
  tlsRequired: 403,
  wrongMethod: 405,
  bodyTooLarge: 413,
  wrongContentType: 415,
  tooManyLogins: 429,
} as const

export type HttpErrorKind = ErrorKind | keyof typeof webStatuses

/** The HTTP status code of each error kind. */
export const statuses: Readonly<Record<HttpErrorKind, StatusCode>> = {
  ...webStatuses,
  invalidParameter: 400,
  messageIllegal: 400,
  subscriptionParseFailed: 400,
  badHandle: 400,
  badSetting: 400,
  noPermission: 403,
  notFound: 404,
  noMessage: 404,
  topicNotExist: 404,
  groupNotExist: 404,
  subscriptionNotExist: 404,
  filterDataNotExist: 404,
  consumerNotOnline: 404,
  subscriptionNotLatest: 409,
  filterDataNotLatest: 409,
  transactionRefused: 409,
  tooLate: 409,
  notMaster: 409,
  refused: 409,
  internal: 500,
  storeLocked: 500,
  storeUnreadable: 500,
  storeTooNew: 500,
  portTaken: 500,
  notSupported: 501,
  filterNotSupported: 501,
  badFrame: 502,
  badHeader: 502,
  badBody: 502,
  badRecord: 502,
  connectionLost: 502,
  busy: 503,
  outOfMemory: 503,
  notWritable: 503,
  notLeader: 503,
  shuttingDown: 503,
  closed: 503,
  timeout: 504,
  flushTimeout: 504,
  replicaTimeout: 504,
}

/** The JSON body of an error response. */
interface HttpErrorBody {
  readonly statusCode: number
  readonly error: string
  readonly message: string
  readonly kind: HttpErrorKind
}

/** An error that can be sent as an HTTP response. */
export class HttpError extends Error {
  readonly kind: HttpErrorKind
  readonly headers: Headers

  constructor(kind: HttpErrorKind, message: string, headers: Headers = {}) {
    super(message)
    this.kind = kind
    this.headers = headers
  }

  get body(): HttpErrorBody {
    const statusCode = statuses[this.kind]
    return { statusCode, error: statusTexts[statusCode], message: this.message, kind: this.kind }
  }

  send(reply: Reply): void {
    sendJson(reply, statuses[this.kind], this.body, this.headers)
  }
}
