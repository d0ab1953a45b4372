import { messageOf } from '../../base/errors.ts'
import type { ReadCall } from '../../protocol/catalogue/calls.ts'
import type { Page } from '../../protocol/catalogue/entry.ts'
import { hasKind } from './link.ts'
import type { RemoteKeeper } from './remote-keeper.ts'
import type { SurveyParts } from './survey.ts'

/** Duration of a long poll. Each one tells the keeper that its sender is live. */
export const POLL_MS = 4000

const RETRY_MS_MIN = 20
const RETRY_MS_MAX = 500
const SEARCH_MS_MAX = 10_000

/** An election or a hand-over takes fewer attempts, and is not logged. */
const WARN_AT_FAILURES = 8

interface Parts extends Pick<SurveyParts, 'host' | 'scope'> {
  readonly remote: RemoteKeeper
  /** Returns the next request. */
  next(): Promise<ReadCall>
  take(page: Page): Promise<void> | void
  /** Called now and then while the keeper fails. */
  search(): Promise<unknown>
  /** Delays each search, except the first one of a feed that has had no page. Default: 0. */
  searchDelayMs?(): number
  /** Called when the keeper does not accept the copy or its owner. */
  refused(): Promise<void> | void
}

/** Fetches pages from the keeper until its scope closes. */
export class Feed {
  /** Why the last attempt has failed. */
  problem: string | undefined
  readonly #parts: Parts
  /** The leader that has the present request. */
  #address = ''
  #interrupt = (): void => undefined
  #failures = 0
  #searchAtMs = 0
  #hasFollowed = false

  constructor(parts: Parts) {
    this.#parts = parts
    void this.#run()
  }

  /** Turns to a keeper's leader that has made contact. The present request may wait at a paused one. */
  redirect(keeper: string, address: string): void {
    if (address === this.#address) return
    this.#parts.remote.use(keeper)
    this.#parts.remote.groups.forget(keeper)
    this.#interrupt()
  }

  async #run(): Promise<void> {
    const { host, scope } = this.#parts
    while (!scope.isClosed) {
      const interrupted = new Promise<undefined>((resolve) => {
        this.#interrupt = () => resolve(undefined)
      })
      try {
        await this.#fetch(interrupted)
      } catch (error) {
        if (scope.isClosed) return
        const recovery = this.#failed(error).catch((cause) =>
          host.log.debug({ error: messageOf(cause) }, 'could not find the keeper'),
        )
        await Promise.race([recovery, interrupted])
        await scope.sleep(Math.min(RETRY_MS_MIN * 2 ** (this.#failures - 1), RETRY_MS_MAX), interrupted)
      }
    }
  }

  async #fetch(interrupted: Promise<undefined>): Promise<void> {
    const { host, next, remote, scope, take } = this.#parts
    const call = await next()
    const { name } = remote
    this.#address = await remote.leader()
    const page = await Promise.race([remote.read(this.problem ? { ...call, waitMs: 0 } : call), interrupted])
    if (!page || scope.isClosed) return
    // an incomplete copy can name a former keeper, or none
    remote.use(page.position.revision < page.position.head ? name : undefined)
    await take(page)
    if (this.#failures >= WARN_AT_FAILURES) host.log.info({}, 'following the catalogue again')
    this.#failures = 0
    this.#hasFollowed = true
    this.problem = undefined
  }

  async #failed(error: unknown): Promise<void> {
    const { host, refused, remote, search, searchDelayMs = () => 0 } = this.#parts
    this.#address = ''
    this.problem = `cannot follow the catalogue: ${messageOf(error)}`
    if (++this.#failures === WARN_AT_FAILURES && remote.name !== '')
      host.log.warn({}, `${this.problem}; retrying`)
    if (hasKind(error, 'refused')) {
      // a keeper that was replaced during a partition can have redirected this feed
      await Promise.resolve(refused()).finally(() => remote.use(undefined))
    }
    const nowMs = host.clock.monoMs()
    if (this.#hasFollowed && this.#failures === 1) this.#searchAtMs = nowMs + searchDelayMs()
    if (nowMs < this.#searchAtMs) return
    this.#searchAtMs = nowMs + Math.min(this.#failures * 100, SEARCH_MS_MAX) + searchDelayMs()
    await search()
  }
}
