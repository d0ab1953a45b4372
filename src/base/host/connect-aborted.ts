import { MqError } from '../errors.ts'

/** Creates the error for a connection attempt that its caller has aborted. */
export function connectAbortedError(place: string): MqError {
  return new MqError('connectionLost', `stopped connecting to ${place}`)
}
