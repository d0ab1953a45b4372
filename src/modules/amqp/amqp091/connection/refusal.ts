import { type ErrorKind, MqError } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import { HostError, type VhostReason } from '../../model/types/vhost-error.ts'
import { AmqpError, type ReplyName } from '../codec/amqp-error.ts'
import type { Fields } from '../codec/methods.ts'

const REPLY_BY_REASON: Readonly<Record<VhostReason, ReplyName>> = {
  accessRefused: 'ACCESS_REFUSED',
  notFound: 'NOT_FOUND',
  resourceLocked: 'RESOURCE_LOCKED',
  preconditionFailed: 'PRECONDITION_FAILED',
  notAllowed: 'NOT_ALLOWED',
  notImplemented: 'NOT_IMPLEMENTED',
}

export const REPLY_BY_KIND: Readonly<Record<ErrorKind, ReplyName>> = {
  badFrame: 'FRAME_ERROR',
  badHeader: 'FRAME_ERROR',
  badBody: 'PRECONDITION_FAILED',
  badRecord: 'INTERNAL_ERROR',
  notSupported: 'NOT_IMPLEMENTED',
  invalidParameter: 'PRECONDITION_FAILED',
  messageIllegal: 'PRECONDITION_FAILED',
  topicNotExist: 'NOT_FOUND',
  groupNotExist: 'NOT_FOUND',
  noPermission: 'ACCESS_REFUSED',
  notFound: 'NOT_FOUND',
  noMessage: 'NOT_FOUND',
  subscriptionNotExist: 'INTERNAL_ERROR',
  subscriptionNotLatest: 'INTERNAL_ERROR',
  subscriptionParseFailed: 'PRECONDITION_FAILED',
  filterDataNotExist: 'INTERNAL_ERROR',
  filterDataNotLatest: 'INTERNAL_ERROR',
  filterNotSupported: 'NOT_IMPLEMENTED',
  consumerNotOnline: 'INTERNAL_ERROR',
  transactionRefused: 'PRECONDITION_FAILED',
  badHandle: 'PRECONDITION_FAILED',
  tooLate: 'PRECONDITION_FAILED',
  busy: 'RESOURCE_ERROR',
  // PRECONDITION_FAILED closes only the channel, so the connection survives a lack of memory.
  outOfMemory: 'PRECONDITION_FAILED',
  notWritable: 'RESOURCE_ERROR',
  notMaster: 'CONNECTION_FORCED',
  notLeader: 'CONNECTION_FORCED',
  shuttingDown: 'CONNECTION_FORCED',
  flushTimeout: 'RESOURCE_ERROR',
  replicaTimeout: 'RESOURCE_ERROR',
  storeLocked: 'INTERNAL_ERROR',
  storeUnreadable: 'INTERNAL_ERROR',
  storeTooNew: 'INTERNAL_ERROR',
  portTaken: 'INTERNAL_ERROR',
  badSetting: 'INTERNAL_ERROR',
  connectionLost: 'INTERNAL_ERROR',
  timeout: 'RESOURCE_ERROR',
  refused: 'INTERNAL_ERROR',
  closed: 'CONNECTION_FORCED',
  internal: 'INTERNAL_ERROR',
}

/** Converts an error to the AMQP error for the client. Logs unexpected errors. */
export function refusalOf(error: unknown, log: Logger): AmqpError {
  if (error instanceof AmqpError) return error
  if (error instanceof HostError) return new AmqpError(REPLY_BY_REASON[error.reason], error.message)
  if (error instanceof MqError) return new AmqpError(REPLY_BY_KIND[error.kind], error.message)
  log.error({ err: error }, 'could not handle a frame of an AMQP client')
  return new AmqpError('INTERNAL_ERROR', 'see the log of the broker')
}

/** Builds the fields of a close method. @param id the method that has failed, or 0 */
export function closeFields({ code, message }: AmqpError, id: number): Fields<'channel.close'> {
  return { replyCode: code, replyText: message, classId: id >>> 16, methodId: id & 0xffff }
}
