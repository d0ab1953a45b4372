import type { Logger } from '../../base/host.ts'

/** Limits the number and length of logged request names, because clients can invent any number of them. */
const [NAMES_MAX, NAME_LENGTH_MAX] = [256, 120]

/** Logs each kind of request that a gateway accepts but ignores, once per process start. */
export class IgnoredRequestLog {
  readonly #log: Logger
  readonly #logged = new Set<string>()

  constructor(log: Logger) {
    this.#log = log
  }

  /**
   * @param request describes the ignored request, such as `the STOMP header transformation`
   * @param fields log fields that identify the first client that sent it
   */
  logOnce(request: string, fields: object = {}): void {
    const name = request.slice(0, NAME_LENGTH_MAX)
    if (this.#logged.has(name) || this.#logged.size >= NAMES_MAX) return
    this.#logged.add(name)
    this.#log.warn({ ...fields, request: name }, 'a request of a client has no effect; this is logged once')
    if (this.#logged.size === NAMES_MAX)
      this.#log.warn({}, 'further kinds of requests without effect are not logged')
  }
}
