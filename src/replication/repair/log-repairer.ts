import { messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import type { LogPatch } from '../../store/damage/log-patch.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import { ASK_AGAIN_MS, awaiting, type RepairParts } from '../segments/repair-parts.ts'
import { SegmentRepairer } from '../segments/segment-repairer.ts'
import { decodeRangeResponse, encodeRangeRequest, RANGE_CALL } from './range-call.ts'

const ROUND_MS = 250

/** Fetches the damaged ranges of the log from other replicas, and gives up those that none of them has. */
export class LogRepairer {
  readonly segments: SegmentRepairer
  readonly #parts: RepairParts
  /** What each replica does not have. */
  readonly #denied = new Map<string, RangeSet>()
  /** What the files here still lacked at the last look. */
  readonly #examined = new RangeSet()
  /** The replicas of the last round, and those of them that are not asked again for the present range. */
  #peers: readonly string[] = []
  readonly #resting = new Set<string>()
  #askAgainMs = 0
  #loggedBytes = 0
  /** See `RangeResponse`. */
  #sortedEnd = 0
  #timer: Timer | undefined
  #isBusy = false
  #isStopped = false

  constructor(parts: RepairParts) {
    this.#parts = parts
    this.segments = new SegmentRepairer(parts)
  }

  /** The store must be open. Without damage, no timer runs. */
  start(): void {
    const { damage } = this.#parts.store
    damage.onWaiting = () => this.#arm(0)
    this.#arm(0)
    this.segments.start()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.segments.stop()
  }

  #arm(delayMs: number): void {
    const { host, store } = this.#parts
    if (this.#isBusy || this.#isStopped || store.damage.isNone) return
    this.#isBusy = true
    this.#timer = host.clock.after(delayMs, () => void this.#run())
  }

  get #isOver(): boolean {
    return this.#isStopped || !this.#parts.store.isOpen
  }

  async #run(): Promise<void> {
    const { host, store } = this.#parts
    const { damage } = store
    const [repairedBytes, lostBytes] = [damage.repairedBytes, store.mender.lostBytes]
    if (this.#isOver) return
    const obstacle = await this.#round()
    if (this.#isOver) return
    if (obstacle !== undefined && obstacle !== damage.obstacle)
      host.log.warn({}, `a part of the log is damaged, and ${obstacle}`)
    damage.obstacle = obstacle
    damage.tryToSave()
    if (store.mender.lostBytes > lostBytes)
      host.log.error(
        { bytes: store.mender.lostBytes },
        'no replica has a damaged part of the log: consumers skip its messages',
      )
    if (!damage.isWaiting && damage.repairedBytes > this.#loggedBytes) {
      host.log.warn(
        { bytes: damage.repairedBytes - this.#loggedBytes },
        'repaired the log from other replicas; check the disk',
      )
      this.#loggedBytes = damage.repairedBytes
    }
    this.#isBusy = false
    this.#arm(damage.repairedBytes > repairedBytes && obstacle === undefined ? 0 : ROUND_MS)
  }

  /** @returns why something still waits */
  async #round(): Promise<string | undefined> {
    const { damage, mender } = this.#parts.store
    damage.trim()
    damage.tryToSave()
    this.#notePeers()
    let awaited: string | undefined
    let failure: string | undefined
    for (const range of damage.ranges) {
      this.#resting.clear()
      try {
        for (const core of mender.coresOf(range)) {
          await this.#repair(core)
          if (this.#isOver) return undefined
          awaited = this.#decide(core) ?? awaited
        }
      } catch (error) {
        if (this.#isOver) return undefined
        // a later range may need no space, or lie in another file
        failure ??= `the repair fails: ${messageOf(error)}. Check the disk`
      }
    }
    return failure ?? (awaited && awaiting(awaited))
  }

  #notePeers(): void {
    const { calls, host } = this.#parts
    const [peers, nowMs] = [calls.peers(), host.clock.monoMs()]
    const isDue = nowMs >= this.#askAgainMs
    if (isDue) this.#askAgainMs = nowMs + ASK_AGAIN_MS
    for (const peer of peers) if (isDue || !this.#peers.includes(peer)) this.#denied.set(peer, new RangeSet())
    this.#peers = peers
  }

  async #repair(core: Range): Promise<void> {
    const { mender } = this.#parts.store
    const peers = this.#peers.filter(
      (peer) => !this.#resting.has(peer) && !this.#denied.get(peer)?.covers(core),
    )
    if (peers.length === 0 && this.#examined.covers(core)) return
    const patch = await mender.begin(core)
    if (!patch) return
    const exhausted: string[] = []
    for (const peer of peers) {
      if (patch.missing.isEmpty) break
      if (await this.#ask(peer, patch)) exhausted.push(peer)
      else if (!patch.missing.isEmpty) this.#resting.add(peer)
    }
    // an answer counts only when its bytes are stored
    await mender.finish(patch)
    const { missing } = patch
    for (const set of [this.#examined, ...exhausted.map((peer) => this.#denied.get(peer))]) set?.add(core)
    for (const set of [this.#examined, ...this.#denied.values()])
      for (const range of missing.outside(core)) set.delete(range)
  }

  /** @returns whether the replica has given all that it has */
  async #ask(peer: string, patch: LogPatch): Promise<boolean> {
    const { calls, host, store } = this.#parts
    const { damage } = store
    try {
      const content = await calls.call(peer, RANGE_CALL, encodeRangeRequest(patch.excerpt, damage.isWaiting))
      if (this.#isOver) return false
      const { excerpt, isFinal, logStart, sortedEnd } = decodeRangeResponse(content, patch.excerpt)
      if (host.fileRepairs) host.fileRepairs.fetchedBytes += content.length
      if (sortedEnd === undefined) damage.expiredEnd = Math.max(damage.expiredEnd, logStart)
      else this.#sortedEnd = Math.max(this.#sortedEnd, sortedEnd)
      if (!patch.take(excerpt))
        host.log.warn({ peer, ...patch.core }, 'another replica has a different log here; not using it')
      return isFinal
    } catch (error) {
      host.log.debug(
        { peer, error: messageOf(error) },
        'could not get a part of the log from another replica',
      )
      return false
    }
  }

  /**
   * Gives up what no replica can have.
   * @returns the replicas that the rest waits for
   */
  #decide(core: Range): string | undefined {
    const { othersThan, store, waitsForAbsent } = this.#parts
    let awaited: string | undefined
    for (const range of this.#examined.inside(core)) {
      if (range.end <= this.#sortedEnd) {
        this.#takeSorted(range)
        continue
      }
      if (!store.damage.waiting.overlaps(range.from, range.end)) continue
      const answered = [...this.#denied].flatMap(([peer, set]) => (set.covers(range) ? peer : []))
      const others =
        this.#peers.find((peer) => !answered.includes(peer)) ??
        (waitsForAbsent() ? othersThan(answered) : undefined)
      if (others === undefined) store.mender.giveUp(range)
      awaited ??= others
    }
    return awaited
  }

  /** Another replica has sorted the range. Its bytes are given up when its live records are in segments here too. */
  #takeSorted(range: Range): void {
    const { damage, log, mender } = this.#parts.store
    if (range.end > damage.expiredEnd)
      this.segments.replaceLogBefore(log.files.startOf(range.from) + log.files.fileBytes)
    else if (damage.waiting.overlaps(range.from, range.end)) mender.giveUp(range)
  }
}
