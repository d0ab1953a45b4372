import { type ErrorKind, MqError } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import { HostError, type VhostReason } from '../../model/types/vhost-error.ts'

/** Why a request was refused. Each gateway maps this to its own errors. `unavailable` asks the client to reconnect. */
export type Reason =
  | 'security'
  | 'clientId'
  | 'selector'
  | 'destination'
  | 'locked'
  | 'resource'
  | 'rolledBack'
  | 'unsupported'
  | 'invalid'
  | 'unavailable'
  | 'internal'

/** An error as it is reported to a JMS or STOMP client. */
export class Refusal extends Error {
  readonly reason: Reason

  constructor(reason: Reason, message: string) {
    super(message)
    this.reason = reason
  }
}

/** The error for a message that reaches no queue through a RabbitMQ address. It is frequent, so it is preallocated. */
export const UNROUTED: Refusal = new Refusal('destination', 'the message has no route to a queue')

const REASON_BY_VHOST_REASON: Readonly<Record<VhostReason, Reason>> = {
  accessRefused: 'security',
  notAllowed: 'security',
  notFound: 'destination',
  resourceLocked: 'locked',
  preconditionFailed: 'invalid',
  notImplemented: 'unsupported',
}

const REASON_BY_ERROR_KIND: Readonly<Partial<Record<ErrorKind, Reason>>> = {
  badFrame: 'invalid',
  badHeader: 'invalid',
  badBody: 'invalid',
  invalidParameter: 'invalid',
  messageIllegal: 'invalid',
  notSupported: 'unsupported',
  topicNotExist: 'destination',
  notFound: 'destination',
  noPermission: 'security',
  subscriptionParseFailed: 'selector',
  busy: 'resource',
  outOfMemory: 'resource',
  notWritable: 'resource',
  notMaster: 'unavailable',
  notLeader: 'unavailable',
  shuttingDown: 'unavailable',
  storeUnreadable: 'unavailable',
  closed: 'unavailable',
}

/** Converts an error to a `Refusal`. Logs unexpected errors. */
export function refusalOf(error: unknown, log: Logger): Refusal {
  if (error instanceof Refusal) return error
  if (error instanceof HostError) return new Refusal(REASON_BY_VHOST_REASON[error.reason], error.message)
  if (error instanceof MqError)
    return new Refusal(REASON_BY_ERROR_KIND[error.kind] ?? 'internal', error.message)
  log.error({ err: error }, 'could not handle a frame of a client')
  return new Refusal('internal', 'see the log of the broker')
}
