import { type ErrorKind, isDiskFull, MqError, messageOf } from '../../../base/errors.ts'
import { BatchError } from '../../../protocol/batch/batch-error.ts'
import { ErrorCode } from './codec/error-code.ts'

/** The broker role that a call requires. Clients retry a call only for the error codes of that role. */
export type Role = 'leader' | 'coordinator' | 'controller' | 'any'

/** An error with one of Kafka's codes. */
export class Refusal extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    // Skip the stack trace: every item of a request can be refused, and traces would be most of the cost.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    super(message)
    Error.stackTraceLimit = stackTraceLimit
    this.name = 'Refusal'
    this.code = code
  }
}

type ByRole = Readonly<Record<Role, number>>

/** The error codes, by role, that make a client look for the right broker again. */
const WRONG_BROKER_CODES: ByRole = {
  leader: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  coordinator: ErrorCode.NOT_COORDINATOR,
  controller: ErrorCode.NOT_CONTROLLER,
  any: ErrorCode.LEADER_NOT_AVAILABLE,
}

/** Returns the error codes, by role, that make a client retry later. */
function retryLaterCodes(leader: number): ByRole {
  const others = ErrorCode.REQUEST_TIMED_OUT
  return { leader, coordinator: ErrorCode.COORDINATOR_NOT_AVAILABLE, controller: others, any: others }
}

const CODES_BY_ERROR_KIND: Readonly<Record<ErrorKind, number | ByRole>> = {
  badFrame: ErrorCode.INVALID_REQUEST,
  badHeader: ErrorCode.INVALID_REQUEST,
  badBody: ErrorCode.INVALID_REQUEST,
  badRecord: ErrorCode.CORRUPT_MESSAGE,
  notSupported: ErrorCode.INVALID_REQUEST,
  invalidParameter: ErrorCode.INVALID_REQUEST,
  messageIllegal: ErrorCode.INVALID_RECORD,
  topicNotExist: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  groupNotExist: ErrorCode.GROUP_ID_NOT_FOUND,
  noPermission: {
    leader: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    coordinator: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    controller: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    any: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  },
  notFound: ErrorCode.INVALID_REQUEST,
  noMessage: ErrorCode.OFFSET_OUT_OF_RANGE,
  subscriptionNotExist: ErrorCode.INVALID_REQUEST,
  subscriptionNotLatest: ErrorCode.INVALID_REQUEST,
  subscriptionParseFailed: ErrorCode.INVALID_REQUEST,
  filterDataNotExist: ErrorCode.INVALID_REQUEST,
  filterDataNotLatest: ErrorCode.INVALID_REQUEST,
  filterNotSupported: ErrorCode.INVALID_REQUEST,
  consumerNotOnline: ErrorCode.UNKNOWN_MEMBER_ID,
  transactionRefused: ErrorCode.INVALID_TXN_STATE,
  badHandle: ErrorCode.INVALID_REQUEST,
  tooLate: ErrorCode.INVALID_REQUEST,
  busy: retryLaterCodes(ErrorCode.REQUEST_TIMED_OUT),
  outOfMemory: ErrorCode.POLICY_VIOLATION,
  notWritable: retryLaterCodes(ErrorCode.KAFKA_STORAGE_ERROR),
  notMaster: WRONG_BROKER_CODES,
  notLeader: WRONG_BROKER_CODES,
  shuttingDown: WRONG_BROKER_CODES,
  flushTimeout: retryLaterCodes(ErrorCode.REQUEST_TIMED_OUT),
  replicaTimeout: retryLaterCodes(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND),
  storeLocked: retryLaterCodes(ErrorCode.KAFKA_STORAGE_ERROR),
  storeUnreadable: retryLaterCodes(ErrorCode.KAFKA_STORAGE_ERROR),
  storeTooNew: ErrorCode.UNKNOWN_SERVER_ERROR,
  portTaken: ErrorCode.UNKNOWN_SERVER_ERROR,
  badSetting: ErrorCode.INVALID_CONFIG,
  connectionLost: retryLaterCodes(ErrorCode.REQUEST_TIMED_OUT),
  timeout: retryLaterCodes(ErrorCode.REQUEST_TIMED_OUT),
  refused: ErrorCode.UNKNOWN_SERVER_ERROR,
  closed: WRONG_BROKER_CODES,
  internal: ErrorCode.UNKNOWN_SERVER_ERROR,
}

const BATCH_CODES: Readonly<Record<BatchError['fault'], number>> = {
  invalid: ErrorCode.INVALID_RECORD,
  tooLarge: ErrorCode.MESSAGE_TOO_LARGE,
  noCodec: ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
}

/** The two fields with which most responses report an error. */
export interface ErrorFields {
  readonly errorCode: number
  readonly errorMessage: string
}

export function errorFieldsOf(error: unknown, role: Role): ErrorFields {
  const errorMessage = messageOf(error)
  if (error instanceof Refusal) return { errorCode: error.code, errorMessage }
  if (error instanceof BatchError) return { errorCode: BATCH_CODES[error.fault], errorMessage }
  const otherKind = isDiskFull(error) ? 'notWritable' : 'internal'
  const code = CODES_BY_ERROR_KIND[error instanceof MqError ? error.kind : otherKind]
  return { errorCode: typeof code === 'number' ? code : code[role], errorMessage }
}

/** The error that a broker returns if it is not the master or leader. */
export function notLeaderError(role: Role): ErrorFields {
  return { errorCode: WRONG_BROKER_CODES[role], errorMessage: 'this broker is not the leader' }
}
