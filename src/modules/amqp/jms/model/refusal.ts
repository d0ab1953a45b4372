import { type ErrorKind, MqError } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import { HostError, type HostReason } from '../../model/types/host-error.ts'

/** Each gateway has an error for each. After `unavailable`, a client should connect again, also elsewhere. */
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

/** What a client learns of an error. */
export class Refusal extends Error {
  readonly reason: Reason

  constructor(reason: Reason, message: string) {
    super(message)
    this.reason = reason
  }
}

/** No queue has got a message for a strict `Address`. That is frequent, so all share this object. */
export const UNROUTED: Refusal = new Refusal('destination', 'the message has no route to a queue')

const BY_HOST_REASON: Readonly<Record<HostReason, Reason>> = {
  accessRefused: 'security',
  notAllowed: 'security',
  notFound: 'destination',
  resourceLocked: 'locked',
  preconditionFailed: 'invalid',
  notImplemented: 'unsupported',
}

const BY_KIND: Readonly<Partial<Record<ErrorKind, Reason>>> = {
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

/** An unexpected error is logged. */
export function refusalOf(error: unknown, log: Logger): Refusal {
  if (error instanceof Refusal) return error
  if (error instanceof HostError) return new Refusal(BY_HOST_REASON[error.reason], error.message)
  if (error instanceof MqError) return new Refusal(BY_KIND[error.kind] ?? 'internal', error.message)
  log.error({ err: error }, 'could not handle a frame of a client')
  return new Refusal('internal', 'see the log of the broker')
}
