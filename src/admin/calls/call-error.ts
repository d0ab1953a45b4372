import { type ErrorKind, MqError } from '../../base/errors.ts'
import { reasonText } from '../cli/error-text.ts'
import { HAS_USER, LACKS_USER } from '../users/change-users.ts'
import type { Call } from './call.ts'

/** Why a call has failed. */
export interface CallError {
  readonly kind: ErrorKind
  readonly message: string
}

/** Servers respond to these with NO_PERMISSION, as RocketMQ does, although no permission is missing. */
const NO_MATTER_OF_RIGHTS: readonly (readonly [RegExp, ErrorKind])[] = [
  [HAS_USER, 'refused'],
  [/can only be set at the start|cannot be changed at run time/i, 'refused'],
  [LACKS_USER, 'notFound'],
]

function kindOf(error: unknown): ErrorKind {
  if (!(error instanceof MqError)) return 'internal'
  if (error.kind !== 'noPermission') return error.kind
  return NO_MATTER_OF_RIGHTS.find(([text]) => text.test(error.message))?.[1] ?? error.kind
}

/** Describes an error of `callOf` or `callVerb`, without the hints that only a terminal can follow. */
export function callErrorOf(error: unknown, call?: Call): CallError {
  return {
    kind: kindOf(error),
    message: reasonText(error, call && { verb: call.offer.verb, given: call.given }),
  }
}
