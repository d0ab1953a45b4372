import type { FollowerState, Liveness } from '../../protocol/catalogue/overview.ts'
import { POLL_MS } from './feed.ts'
import type { SurveyParts } from './survey.ts'

/** Clients give up after 3 s. */
const REACH_MS = 2300

/** Time for a live follower to report by itself, and for one that has missed the last change. */
const REPORT_MS = 250
const PROBE_AGAIN_MS = 100

/** `address` is that of a watcher or of a group's leader. Without a leader, it is empty and `applied` is unknown. */
export type News = {
  readonly liveness: Liveness
  readonly address: string
  readonly applied?: number
  readonly problem: string
}

interface Parts extends Pick<SurveyParts, 'host' | 'scope'> {
  readonly name: string
  /** Whether it reports without a probe. */
  readonly polls: boolean
  /** Never rejects. @param revision undefined if only the state is needed */
  probe(revision: number | undefined, lastAddress: string): Promise<News>
}

/** What the keeper knows about one group, replica or watcher. */
export class Follower {
  applied = 0
  readonly #parts: Parts
  #news: News = { liveness: 'unreachable', address: '', problem: '' }
  #lastAddress = ''
  #heardMs: number
  /** Whether a change has waited for it in vain, and it has made no progress since. */
  #isStuck = false
  readonly #waiters = new Set<() => void>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.#heardMs = parts.host.clock.monoMs()
  }

  get state(): FollowerState {
    const { liveness, problem } = this.#news
    return { name: this.#parts.name, liveness, applied: this.applied, problem }
  }

  get address(): string {
    return this.#news.address
  }

  get silentMs(): number {
    return this.#parts.host.clock.monoMs() - this.#heardMs
  }

  /** Whether it has polled lately. */
  get isHeard(): boolean {
    return this.#parts.polls && this.#news.applied !== undefined && this.silentMs < 1.5 * POLL_MS
  }

  take(news: News): void {
    if (isHarmless(news) || (news.applied ?? 0) > this.applied) this.#isStuck = false
    this.#news = news
    if (news.applied === undefined) return
    this.applied = news.applied
    this.#lastAddress = news.address
    this.#heardMs = this.#parts.host.clock.monoMs()
    for (const waiter of this.#waiters) waiter()
  }

  async probe(revision?: number): Promise<News> {
    const before = this.#news
    const news = await this.#parts.probe(revision, this.#lastAddress)
    const isOvertaken = this.#news !== before && this.#news.applied !== undefined
    if (!isOvertaken || (news.applied ?? 0) > this.applied) this.take(news)
    return news
  }

  /** @returns its name and state if it may serve clients without the revision */
  async reach(revision: number, isForAll: boolean): Promise<string | undefined> {
    const { host, name, scope } = this.#parts
    const stuckMs = isForAll ? REPORT_MS : 0
    const dueMs = host.clock.monoMs() + (this.#isStuck ? stuckMs : REACH_MS)
    const leftMs = (): number => (scope.isClosed ? 0 : Math.floor(dueMs - host.clock.monoMs()))
    if (this.isHeard && !this.#isStuck && !isHarmless(this.#news)) await this.#until(revision, REPORT_MS)
    // only a probe that began after the commit proves that a later start gets the change
    let isAway = false
    while (this.applied < revision && leftMs() > 0) {
      const probed = this.probe(revision).then((news) => {
        isAway = isHarmless(news)
      })
      await this.#until(revision, leftMs(), probed)
      if (isAway) return undefined
      await this.#until(revision, Math.min(PROBE_AGAIN_MS, leftMs()))
    }
    if (this.applied >= revision) return undefined
    this.#isStuck = true
    return `${name} (${this.#news.problem || `it has applied revision ${this.applied} of ${revision}`})`
  }

  async #until(revision: number, withinMs: number, end?: Promise<void>): Promise<void> {
    if (this.applied >= revision || withinMs <= 0) return
    let waiter = (): void => undefined
    const applied = new Promise<void>((resolve) => {
      waiter = () => void (this.applied >= revision && resolve())
      void end?.then(resolve)
    })
    this.#waiters.add(waiter)
    await this.#parts.scope.sleep(withinMs, applied)
    this.#waiters.delete(waiter)
  }
}

function isHarmless({ liveness }: News): boolean {
  return liveness === 'down' || liveness === 'waiting'
}
