import { MqError } from '../base/errors.ts'

/** Returns the error for requests during shutdown. Clients retry them, here or at another broker. */
export function shuttingDown(): MqError {
  return new MqError('busy', 'the broker is shutting down')
}
