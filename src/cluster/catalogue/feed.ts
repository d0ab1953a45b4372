import { messageOf } from '../../base/errors.ts'
import type { ReadCall } from '../../protocol/catalogue/calls.ts'
import type { CataloguePage } from '../../protocol/catalogue/entry.ts'
import { isErrorOfKind } from './link.ts'
import type { RemoteKeeper } from './remote-keeper.ts'
import type { SurveyParts } from './survey.ts'

/** Duration of a long poll. Each poll also shows the catalogue keeper that its sender is alive. */
export const POLL_MS = 4000

const RETRY_MS_MIN = 20
const RETRY_MS_MAX = 500
const SEARCH_MS_MAX = 10_000

/** Failures before a warning is logged. An election or a keeper change takes fewer attempts. */
const WARN_AT_FAILURES = 8

interface CatalogueFeedParts extends Pick<SurveyParts, 'host' | 'scope'> {
  readonly remote: RemoteKeeper
  /** Returns the next read request for the catalogue keeper. */
  next(): Promise<ReadCall>
  take(page: CataloguePage): Promise<void> | void
  /** Searches for the current catalogue keeper. Called periodically while requests fail. */
  search(): Promise<unknown>
  /** Extra delay before each keeper search, except the first one before any page has arrived. Default: 0. */
  searchDelayMs?(): number
  /** Called when the catalogue keeper refuses this server or its copy of the catalogue. */
  refused(): Promise<void> | void
}

/** Fetches pages of catalogue entries from the catalogue keeper until its scope closes. */
export class CatalogueFeed {
  /** Why the last attempt has failed. */
  problem: string | undefined
  readonly #parts: CatalogueFeedParts
  /** Address of the keeper group's leader to which the current request was sent. */
  #address = ''
  #interrupt = (): void => undefined
  #failures = 0
  #searchAtMs = 0
  #hasReceivedPage = false

  constructor(parts: CatalogueFeedParts) {
    this.#parts = parts
    void this.#run()
  }

  /** Switches to the keeper's leader that has just made contact. The current request may hang at a paused leader. */
  redirect(keeper: string, address: string): void {
    if (address === this.#address) return
    this.#parts.remote.useKeeperGroup(keeper)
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
    // Stay with this keeper until the copy is complete: an incomplete copy can name a former keeper, or none.
    remote.useKeeperGroup(page.position.revision < page.position.head ? name : undefined)
    await take(page)
    if (this.#failures >= WARN_AT_FAILURES) host.log.info({}, 'following the catalogue again')
    this.#failures = 0
    this.#hasReceivedPage = true
    this.problem = undefined
  }

  async #failed(error: unknown): Promise<void> {
    const { host, refused, remote, search, searchDelayMs = () => 0 } = this.#parts
    this.#address = ''
    this.problem = `cannot follow the catalogue: ${messageOf(error)}`
    if (++this.#failures === WARN_AT_FAILURES && remote.name !== '')
      host.log.warn({}, `${this.problem}; retrying`)
    if (isErrorOfKind(error, 'refused')) {
      // Drop the redirect, which may have come from a keeper that was replaced during a partition.
      await Promise.resolve(refused()).finally(() => remote.useKeeperGroup(undefined))
    }
    const nowMs = host.clock.monoMs()
    if (this.#hasReceivedPage && this.#failures === 1) this.#searchAtMs = nowMs + searchDelayMs()
    if (nowMs < this.#searchAtMs) return
    this.#searchAtMs = nowMs + Math.min(this.#failures * 100, SEARCH_MS_MAX) + searchDelayMs()
    await search()
  }
}
