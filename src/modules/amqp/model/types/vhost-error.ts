import { type ErrorKind, MqError } from '../../../../base/errors.ts'

const KINDS = {
  accessRefused: 'noPermission',
  notFound: 'notFound',
  resourceLocked: 'noPermission',
  preconditionFailed: 'invalidParameter',
  notAllowed: 'noPermission',
  notImplemented: 'notSupported',
} as const satisfies Record<string, ErrorKind>

/** Why an operation was refused, named after the AMQP reply codes 403, 404, 405, 406, 530 and 540. */
export type VhostReason = keyof typeof KINDS

/** A refused virtual host operation, which has changed nothing. The text is RabbitMQ's, without `NOT_FOUND - `. */
export class HostError extends MqError {
  readonly reason: VhostReason

  constructor(reason: VhostReason, message: string) {
    super(KINDS[reason], message)
    this.reason = reason
  }
}

export function invalidRequest(message: string): HostError {
  return new HostError('preconditionFailed', message)
}

/** Names a queue or an exchange as RabbitMQ's errors do. */
export function titleOf(kind: 'queue' | 'exchange', name: string, host: string): string {
  return `${kind} '${name}' in vhost '${host}'`
}
