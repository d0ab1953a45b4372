import { type ErrorKind, MqError } from '../../base/errors.ts'
import { reasonText } from '../cli/error-text.ts'
import { USER_EXISTS_ERROR, USER_MISSING_ERROR } from '../users/change-users.ts'
import type { Call } from './call.ts'

/** Why an admin call through the HTTP API or MCP has failed. */
export interface CallError {
  readonly kind: ErrorKind
  readonly message: string
}

/** Errors that servers report as NO_PERMISSION, as RocketMQ does, although no permission is missing. */
const FALSE_PERMISSION_ERRORS: readonly (readonly [RegExp, ErrorKind])[] = [
  [USER_EXISTS_ERROR, 'refused'],
  [/can only be set at the start|cannot be changed at run time/i, 'refused'],
  [USER_MISSING_ERROR, 'notFound'],
]

function errorKindOf(error: unknown): ErrorKind {
  if (!(error instanceof MqError)) return 'internal'
  if (error.kind !== 'noPermission') return error.kind
  return FALSE_PERMISSION_ERRORS.find(([text]) => text.test(error.message))?.[1] ?? error.kind
}

/** Describes the error of an admin call for an API client, without the hints meant for command-line users. */
export function callErrorOf(error: unknown, call?: Call): CallError {
  return {
    kind: errorKindOf(error),
    message: reasonText(error, call && { verb: call.offer.verb, given: call.given }),
  }
}
