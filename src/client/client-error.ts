import { type ErrorKind, MqError, messageOf } from '../base/errors.ts'
import { LEADER_LOST } from '../protocol/frame/leader-lost.ts'
import { ResponseCode, responseCodeName } from '../protocol/frame/response-code.ts'

/** Error codes for programs to compare. They are listed in docs/reference/errors.md. */
export type ClientErrorCode = ErrorKind

/** Errors after which the same call may succeed later. */
const retriableCodes: ReadonlySet<ClientErrorCode> = new Set([
  'connectionLost',
  'timeout',
  'busy',
  'notWritable',
  'shuttingDown',
  'notLeader',
])

/** Maps response codes to error codes. All others become 'refused'. */
const codesOfResponses: ReadonlyMap<number, ClientErrorCode> = new Map([
  [ResponseCode.SYSTEM_BUSY, 'busy'],
  [ResponseCode.FLOW_CONTROL, 'busy'],
  [ResponseCode.REQUEST_CODE_NOT_SUPPORTED, 'notSupported'],
  [ResponseCode.VERSION_NOT_SUPPORTED, 'notSupported'],
  [ResponseCode.MESSAGE_ILLEGAL, 'messageIllegal'],
  [ResponseCode.SERVICE_NOT_AVAILABLE, 'notWritable'],
  [ResponseCode.NO_PERMISSION, 'noPermission'],
  [ResponseCode.TOPIC_NOT_EXIST, 'topicNotExist'],
  [ResponseCode.QUERY_NOT_FOUND, 'notFound'],
  [ResponseCode.SUBSCRIPTION_PARSE_FAILED, 'subscriptionParseFailed'],
  [ResponseCode.SUBSCRIPTION_NOT_EXIST, 'subscriptionNotExist'],
  [ResponseCode.SUBSCRIPTION_NOT_LATEST, 'subscriptionNotLatest'],
  [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, 'groupNotExist'],
  [ResponseCode.INVALID_PARAMETER, 'invalidParameter'],
  [ResponseCode.GO_AWAY, 'shuttingDown'],
  [ResponseCode.SLAVE_NOT_AVAILABLE, 'notMaster'],
  [ResponseCode.NOT_LEADER_FOR_QUEUE, 'notLeader'],
])

export interface ClientErrorOptions extends ErrorOptions {
  /** RocketMQ's response code, if a server returned one. */
  readonly responseCode?: number
  /** Header fields of the server's error response. */
  readonly fields?: Readonly<Record<string, string>>
}

/** Every error of the client. `code` is the cause, `retriable` whether a retry can help. */
export class ClientError extends MqError {
  readonly code: ClientErrorCode
  /** Whether the same call may succeed later. */
  readonly retriable: boolean
  /** RocketMQ's response code, if a server returned one. */
  readonly responseCode: number | undefined

  constructor(code: ClientErrorCode, message: string, options?: ClientErrorOptions) {
    super(code, message, options)
    this.name = 'ClientError'
    this.code = code
    this.retriable = retriableCodes.has(code)
    this.responseCode = options?.responseCode
  }
}

/** Converts an error response into a `ClientError`. */
export function refusalOf(
  response: { code: number; remark?: string | undefined; extFields?: Readonly<Record<string, string>> },
  from: string,
): ClientError {
  const { code, extFields, remark = '' } = response
  const name = responseCodeName(code) ?? 'unknown'
  const kind = remark === LEADER_LOST ? 'connectionLost' : (codesOfResponses.get(code) ?? 'refused')
  return new ClientError(kind, `${from}: ${remark} (${name}, ${code})`, {
    responseCode: code,
    ...(extFields && { fields: extFields }),
  })
}

/** Converts any thrown value into a `ClientError`, and keeps the value as its cause. */
export function clientErrorOf(error: unknown): ClientError {
  if (error instanceof ClientError) return error
  const code = error instanceof MqError ? error.kind : 'internal'
  return new ClientError(code, messageOf(error), { cause: error })
}
