import type { FollowerState, Liveness } from '../../protocol/catalogue/overview.ts'
import { POLL_MS } from './feed.ts'
import type { SurveyParts } from './survey.ts'

/** Longest wait for a follower to apply a catalogue change. Clients time out after 3 s. */
const REVISION_WAIT_MS = 2300

/** How long to wait for a polling follower's report before a probe, and for one that missed the last change. */
const REPORT_MS = 250
const PROBE_AGAIN_MS = 100

/**
 * A follower's state. `address` is that of a watching process or a group's leader. Without a leader, it is empty and
 * `applied` is unknown.
 */
export type FollowerUpdate = {
  readonly liveness: Liveness
  readonly address: string
  readonly applied?: number
  readonly problem: string
}

interface CatalogueFollowerParts extends Pick<SurveyParts, 'host' | 'scope'> {
  readonly name: string
  /** Whether the follower polls the catalogue keeper, and so reports without being probed. */
  readonly polls: boolean
  /** Asks the follower for its state. Never rejects. @param revision the revision to wait for, if any */
  probe(revision: number | undefined, lastAddress: string): Promise<FollowerUpdate>
}

/** What the catalogue keeper knows about one group, replica or other process that follows the catalogue. */
export class CatalogueFollower {
  applied = 0
  readonly #parts: CatalogueFollowerParts
  #lastReport: FollowerUpdate = { liveness: 'unreachable', address: '', problem: '' }
  #lastAddress = ''
  #lastReportMs: number
  /** Whether a change has timed out waiting for this follower, which has made no progress since. */
  #isStuck = false
  readonly #waiters = new Set<() => void>()

  constructor(parts: CatalogueFollowerParts) {
    this.#parts = parts
    this.#lastReportMs = parts.host.clock.monoMs()
  }

  get state(): FollowerState {
    const { liveness, problem } = this.#lastReport
    return { name: this.#parts.name, liveness, applied: this.applied, problem }
  }

  get address(): string {
    return this.#lastReport.address
  }

  get silentMs(): number {
    return this.#parts.host.clock.monoMs() - this.#lastReportMs
  }

  get hasPolledRecently(): boolean {
    return this.#parts.polls && this.#lastReport.applied !== undefined && this.silentMs < 1.5 * POLL_MS
  }

  recordReport(news: FollowerUpdate): void {
    if (isNotServing(news) || (news.applied ?? 0) > this.applied) this.#isStuck = false
    this.#lastReport = news
    if (news.applied === undefined) return
    this.applied = news.applied
    this.#lastAddress = news.address
    this.#lastReportMs = this.#parts.host.clock.monoMs()
    for (const waiter of this.#waiters) waiter()
  }

  async probe(revision?: number): Promise<FollowerUpdate> {
    const before = this.#lastReport
    const news = await this.#parts.probe(revision, this.#lastAddress)
    const isOvertaken = this.#lastReport !== before && this.#lastReport.applied !== undefined
    if (!isOvertaken || (news.applied ?? 0) > this.applied) this.recordReport(news)
    return news
  }

  /** Waits until the follower has a revision. @returns its name and state if it may be serving without that revision */
  async awaitRevision(revision: number, isForAll: boolean): Promise<string | undefined> {
    const { host, name, scope } = this.#parts
    const stuckMs = isForAll ? REPORT_MS : 0
    const dueMs = host.clock.monoMs() + (this.#isStuck ? stuckMs : REVISION_WAIT_MS)
    const leftMs = (): number => (scope.isClosed ? 0 : Math.floor(dueMs - host.clock.monoMs()))
    if (this.hasPolledRecently && !this.#isStuck && !isNotServing(this.#lastReport))
      await this.#waitUntilApplied(revision, REPORT_MS)
    // Only a probe that began after the commit proves that a stopped follower gets the change when it starts.
    let isAway = false
    while (this.applied < revision && leftMs() > 0) {
      const probed = this.probe(revision).then((news) => {
        isAway = isNotServing(news)
      })
      await this.#waitUntilApplied(revision, leftMs(), probed)
      if (isAway) return undefined
      await this.#waitUntilApplied(revision, Math.min(PROBE_AGAIN_MS, leftMs()))
    }
    if (this.applied >= revision) return undefined
    this.#isStuck = true
    return `${name} (${this.#lastReport.problem || `it has applied revision ${this.applied} of ${revision}`})`
  }

  async #waitUntilApplied(revision: number, withinMs: number, end?: Promise<void>): Promise<void> {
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

function isNotServing({ liveness }: FollowerUpdate): boolean {
  return liveness === 'down' || liveness === 'waiting'
}
