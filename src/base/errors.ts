/**
 * All kinds of expected errors, independent of protocols. Every gateway maps each kind to a code of
 * its protocol in an exhaustive table, so a new kind does not compile until every gateway has a
 * code for it. `docs/reference/errors.md` lists them.
 */
export const errorKinds = {
  badFrame: 'the received bytes are not a valid frame; the connection is closed',
  badHeader: 'the header of a frame cannot be parsed; the connection is closed',
  badBody: 'the body of a request does not have the format that its request code requires',
  badRecord: 'data in the commit log is not a valid message, or its body cannot be decompressed',
  notSupported: 'the request code is unknown or not supported',
  invalidParameter: 'a field is missing, malformed or out of range',
  messageIllegal: 'the message exceeds a limit: size, topic length or properties',
  topicNotExist: 'the topic does not exist and cannot be created automatically',
  groupNotExist: 'the consumer group does not exist and cannot be created automatically',
  noPermission: 'not allowed by the permissions of the topic, group, broker or user',
  notFound: 'the requested item (offset, key, message) does not exist',
  noMessage:
    'the queue has no message at the offset that was acknowledged or whose invisible time was changed',
  subscriptionNotExist: 'no consumer of the group has sent a heartbeat with this subscription',
  subscriptionNotLatest: 'the group has an older subscription than the one in the request',
  subscriptionParseFailed: 'the filter expression cannot be parsed',
  filterDataNotExist: 'the broker has no valid filter expression of the group for this topic',
  filterDataNotLatest: 'the group has an older filter expression than the one in the request',
  filterNotSupported:
    'only filtering by tag is available: enablePropertyFilter is off, or the expression type is unknown',
  consumerNotOnline: 'no consumer of the group is connected',
  transactionRefused: 'the transaction does not exist, or was already completed with another result',
  badHandle: 'the recall handle is malformed, or belongs to another topic or broker',
  tooLate: 'the request came too late, for example to recall a message that is due',
  busy: 'the broker is overloaded; try again later or use another broker',
  notWritable:
    'the store accepts no messages: the disk is full or has failed, or the broker is shutting down',
  outOfMemory: 'the memory budget (`memoryBytesMax`) has no room for a new item; nothing has changed',
  notMaster: 'the broker is a slave, and only its master can do this',
  notLeader: 'another broker has this queue of a static topic now; the client must load the route again',
  shuttingDown: 'the server is shutting down',
  flushTimeout: 'the message is stored, but was not flushed to disk in time',
  replicaTimeout: 'the message is stored, but slaves did not copy it in time',
  storeLocked: 'another process uses the store directory',
  storeUnreadable: 'the store directory contains data that is not from TernMQ or RocketMQ, or is damaged',
  storeTooNew: 'the store was written by a newer TernMQ version, in a format that this version cannot read',
  portTaken: 'the port to listen on is in use',
  badSetting: 'a setting is unknown, malformed or out of range',
  connectionLost: 'the connection was closed before a response arrived',
  timeout: 'no response arrived in time',
  refused: 'the server responded with an error code',
  closed: 'the client, producer or consumer has been closed',
  internal: 'a bug in the broker',
} as const

export type ErrorKind = keyof typeof errorKinds

export interface MqErrorOptions extends ErrorOptions {
  /** Header fields that the gateway adds to the error response. */
  readonly fields?: Readonly<Record<string, string>>
}

/** An expected error. `kind` decides the code of the response; `message` names the item and the value. */
export class MqError extends Error {
  readonly kind: ErrorKind
  readonly fields: Readonly<Record<string, string>> | undefined

  constructor(kind: ErrorKind, message: string, options?: MqErrorOptions) {
    super(message, options)
    this.name = 'MqError'
    this.kind = kind
    this.fields = options?.fields
  }
}

/** Text of any thrown value, for logs and error responses. */
export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error)
}

/**
 * Errno name of a failed file or socket call (`ENOSPC`, `EADDRINUSE`), real or simulated. Undefined
 * for other errors.
 */
export function errnoOf(error: unknown): string | undefined {
  if (!isError(error) || !('code' in error)) return undefined
  return typeof error.code === 'string' ? error.code : undefined
}

/** Whether a file call failed because the disk or the user's quota is full. */
export function isDiskFull(error: unknown): boolean {
  const errno = errnoOf(error)
  return errno === 'ENOSPC' || errno === 'EDQUOT'
}

/** Whether a call, or the store lock check before it, hit the limit of open files. That is transient and harmless. */
export function isOutOfFiles(error: unknown): boolean {
  const errno = errnoOf(error instanceof MqError ? error.cause : error)
  return errno === 'EMFILE' || errno === 'ENFILE'
}

/** Like `instanceof Error`, but across JavaScript realms: under jest, Node.js errors come from another realm. */
function isError(error: unknown): error is Error {
  return error instanceof Error || Object.prototype.toString.call(error) === '[object Error]'
}

/** Whether the error has the kind `busy`, so the operation can be retried later. */
export function isBusy(error: unknown): boolean {
  return error instanceof MqError && error.kind === 'busy'
}
