import { AccessDenied } from '../../../access/caller.ts'
import { type ErrorKind, MqError, messageOf } from '../../../base/errors.ts'
import { LiteError } from '../../../protocol/model/lite-names.ts'
import { Code, type Status } from './codec/generated/definition.ts'

/** gRPC's own status codes, used for transport problems. All other errors are a `Status` in the response. */
export const GrpcStatus = {
  OK: 0,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  RESOURCE_EXHAUSTED: 8,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAUTHENTICATED: 16,
} as const

export const OK: Status = { code: Code.OK, message: 'OK' }

/** Client-supplied text is truncated to this length in error messages. */
const SHOWN_LENGTH_MAX = 80

/** An expected error that has its own status code in RocketMQ's gRPC protocol. */
export class Refusal extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

const codeByErrorKind: Readonly<Record<ErrorKind, number>> = {
  badFrame: Code.BAD_REQUEST,
  badHeader: Code.BAD_REQUEST,
  badBody: Code.BAD_REQUEST,
  badRecord: Code.INTERNAL_SERVER_ERROR,
  notSupported: Code.UNSUPPORTED,
  invalidParameter: Code.BAD_REQUEST,
  messageIllegal: Code.BAD_REQUEST,
  topicNotExist: Code.TOPIC_NOT_FOUND,
  groupNotExist: Code.CONSUMER_GROUP_NOT_FOUND,
  noPermission: Code.FORBIDDEN,
  notFound: Code.NOT_FOUND,
  noMessage: Code.INVALID_RECEIPT_HANDLE,
  subscriptionNotExist: Code.BAD_REQUEST,
  subscriptionNotLatest: Code.BAD_REQUEST,
  subscriptionParseFailed: Code.ILLEGAL_FILTER_EXPRESSION,
  filterDataNotExist: Code.ILLEGAL_FILTER_EXPRESSION,
  filterDataNotLatest: Code.ILLEGAL_FILTER_EXPRESSION,
  filterNotSupported: Code.ILLEGAL_FILTER_EXPRESSION,
  consumerNotOnline: Code.NOT_FOUND,
  transactionRefused: Code.INVALID_TRANSACTION_ID,
  badHandle: Code.BAD_REQUEST,
  tooLate: Code.BAD_REQUEST,
  busy: Code.TOO_MANY_REQUESTS,
  outOfMemory: Code.TOO_MANY_REQUESTS,
  notWritable: Code.INTERNAL_SERVER_ERROR,
  notMaster: Code.INTERNAL_SERVER_ERROR,
  notLeader: Code.INTERNAL_SERVER_ERROR,
  shuttingDown: Code.INTERNAL_SERVER_ERROR,
  flushTimeout: Code.MASTER_PERSISTENCE_TIMEOUT,
  replicaTimeout: Code.SLAVE_PERSISTENCE_TIMEOUT,
  storeLocked: Code.INTERNAL_SERVER_ERROR,
  storeUnreadable: Code.INTERNAL_SERVER_ERROR,
  storeTooNew: Code.INTERNAL_SERVER_ERROR,
  portTaken: Code.INTERNAL_SERVER_ERROR,
  badSetting: Code.INTERNAL_SERVER_ERROR,
  connectionLost: Code.INTERNAL_SERVER_ERROR,
  timeout: Code.PROXY_TIMEOUT,
  refused: Code.INTERNAL_SERVER_ERROR,
  closed: Code.INTERNAL_SERVER_ERROR,
  internal: Code.INTERNAL_ERROR,
}

const liteCodes = { name: Code.ILLEGAL_LITE_TOPIC, quota: Code.LITE_SUBSCRIPTION_QUOTA_EXCEEDED } as const

/** Returns the status for any thrown value. The code is INTERNAL_ERROR if the value indicates a bug. */
export function statusOf(error: unknown): Status {
  const message = messageOf(error)
  if (error instanceof Refusal) return { code: error.code, message }
  if (error instanceof LiteError) return { code: liteCodes[error.reason], message }
  // RocketMQ's proxy uses the same code for wrong signatures and for missing permissions.
  if (error instanceof AccessDenied) return { code: Code.UNAUTHORIZED, message }
  return { code: error instanceof MqError ? codeByErrorKind[error.kind] : Code.INTERNAL_ERROR, message }
}

/** Returns the overall status of a response with several entries. */
export function commonStatus(entries: readonly { readonly status: Status }[]): Status {
  const status = entries[0]?.status ?? OK
  if (entries.every((entry) => entry.status.code === status.code)) return status
  const failed = entries.filter((entry) => entry.status.code !== Code.OK)
  const message = `${failed.length} of ${entries.length} entries have failed: ${failed[0]?.status.message}`
  return { code: Code.MULTIPLE_RESULTS, message }
}

/** Quotes and truncates client-supplied text for an error message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}...` : text)
}
