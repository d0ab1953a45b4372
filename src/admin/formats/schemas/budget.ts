import { MqError } from '../../../base/errors.ts'
import type { Allowance } from './body-schemas.ts'

const DEPTH_MAX = 64

/** What each value costs, also one without bytes. */
const VALUE_COST = 8

/**
 * Counts a value before it is read. A few bytes can announce billions of values.
 * @throws MqError
 */
export function spend(allowance: Allowance, characters: number, depth = 0): void {
  if (depth > DEPTH_MAX) throw undecodable(`the fields are nested deeper than ${DEPTH_MAX} levels`)
  allowance.left -= VALUE_COST + characters
  if (allowance.left < 0) throw undecodable('the fields are too large to show')
}

/** An error whose message becomes the reason that people see. */
export function undecodable(reason: string, cause?: unknown): MqError {
  return new MqError('invalidParameter', reason, { cause })
}
