/** Options of all calls that wait for a server. */
export interface AbortOptions {
  /** Stops waiting: the call rejects with the reason of the signal. The server may still process the request. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Waits for a promise, or until the signal aborts.
 * @throws the reason of the signal
 */
export function abortable<Value>(promise: Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  if (!signal) return promise
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason)
    if (signal.aborted) abort()
    else signal.addEventListener('abort', abort, { once: true })
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}
