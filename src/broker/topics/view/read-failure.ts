import { isBusy, MqError, messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'

/** Logs a failed load, and returns the error for the consumer. A `busy` error stays `busy`, so that clients retry. */
export function readFailure(log: Pick<Logger, 'error'>, error: unknown): MqError {
  log.error({ error: messageOf(error) }, 'messages could not be read')
  const kind = isBusy(error) ? 'busy' : 'badRecord'
  return new MqError(kind, `messages could not be read: ${messageOf(error)}`, { cause: error })
}
