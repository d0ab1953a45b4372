import { type ErrorKind, MqError } from '../../base/errors.ts'
import { reasonText } from '../cli/error-text.ts'
import type { Call } from './call.ts'

/** Why a call has failed. */
export interface CallError {
  readonly kind: ErrorKind
  readonly message: string
}

/** Describes an error of `callOf` or `callVerb`, without the hints that only a terminal can follow. */
export function callErrorOf(error: unknown, call?: Call): CallError {
  const kind = error instanceof MqError ? error.kind : 'internal'
  return { kind, message: reasonText(error, call && { verb: call.offer.verb, given: call.given }) }
}
