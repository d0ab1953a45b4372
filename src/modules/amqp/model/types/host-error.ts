import { type ErrorKind, MqError } from '../../../../base/errors.ts'

const KINDS = {
  accessRefused: 'noPermission',
  notFound: 'notFound',
  resourceLocked: 'noPermission',
  preconditionFailed: 'invalidParameter',
  notAllowed: 'noPermission',
  notImplemented: 'notSupported',
} as const satisfies Record<string, ErrorKind>

/** Named after the reply codes 403, 404, 405, 406, 530 and 540 of AMQP. */
export type HostReason = keyof typeof KINDS

/** A refusal with RabbitMQ's text, without a prefix such as `NOT_FOUND - `. Nothing has changed. */
export class HostError extends MqError {
  readonly reason: HostReason

  constructor(reason: HostReason, message: string) {
    super(KINDS[reason], message)
    this.reason = reason
  }
}

export function unmet(message: string): HostError {
  return new HostError('preconditionFailed', message)
}

/** Names a queue or an exchange as RabbitMQ's errors do. */
export function titleOf(kind: 'queue' | 'exchange', name: string, host: string): string {
  return `${kind} '${name}' in vhost '${host}'`
}
