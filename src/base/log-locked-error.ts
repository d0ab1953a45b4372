import { MqError } from './errors.ts'

/** Another process uses the store's commit log, but not the store itself. Another commit log folder solves this. */
export class LogLockedError extends MqError {
  constructor(message: string, options?: ErrorOptions) {
    super('storeLocked', message, options)
  }
}
