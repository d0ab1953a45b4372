import { MqError } from '../../../base/errors.ts'
import type { DecodeBudget } from './body-schemas.ts'

const DEPTH_MAX = 64

/** The minimum that each decoded value costs of the decode budget, even a value that takes no bytes. */
const VALUE_COST = 8

/**
 * Charges a value to the decode budget before it is read, as a few bytes can announce billions of values.
 * @throws MqError
 */
export function chargeBudget(allowance: DecodeBudget, characters: number, depth = 0): void {
  if (depth > DEPTH_MAX) throw decodeError(`the fields are nested deeper than ${DEPTH_MAX} levels`)
  allowance.left -= VALUE_COST + characters
  if (allowance.left < 0) throw decodeError('the fields are too large to show')
}

/** Builds a decoding error. Its message is shown to the user as the reason. */
export function decodeError(reason: string, cause?: unknown): MqError {
  return new MqError('invalidParameter', reason, { cause })
}
