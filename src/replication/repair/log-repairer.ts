import { messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import type { LogPatch } from '../../store/damage/log-patch.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import { ASK_AGAIN_MS, awaitedReplicasText, type RepairParts } from '../segments/repair-parts.ts'
import { SegmentRepairer } from '../segments/segment-repairer.ts'
import { decodeRangeResponse, encodeRangeRequest, RANGE_CALL } from './range-call.ts'

const ROUND_MS = 250

/** Fetches the damaged ranges of the log from other replicas, and gives up those that none of them has. */
export class LogRepairer {
  readonly segments: SegmentRepairer
  readonly #parts: RepairParts
  /** For each replica, the log ranges that it could not supply. */
  readonly #unavailableRanges = new Map<string, RangeSet>()
  /** The ranges that were still missing locally at the last check. */
  readonly #stillMissing = new RangeSet()
  /** The replicas that were connected in the last repair round. `#skippedPeers` are not asked again for this range. */
  #peers: readonly string[] = []
  readonly #skippedPeers = new Set<string>()
  #askAgainMs = 0
  #loggedRepairBytes = 0
  /** The highest log offset before which another replica has moved its live records into segments. */
  #sortedEnd = 0
  #timer: Timer | undefined
  #isBusy = false
  #isStopped = false

  constructor(parts: RepairParts) {
    this.#parts = parts
    this.segments = new SegmentRepairer(parts)
  }

  /** Starts repairing. The store must be open. No timer runs while there is no damage. */
  start(): void {
    const { damage } = this.#parts.store
    damage.onWaiting = () => this.#scheduleRound(0)
    this.#scheduleRound(0)
    this.segments.start()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.segments.stop()
  }

  #scheduleRound(delayMs: number): void {
    const { host, store } = this.#parts
    if (this.#isBusy || this.#isStopped || store.damage.isNone) return
    this.#isBusy = true
    this.#timer = host.clock.after(delayMs, () => void this.#run())
  }

  get #isStoppedOrClosed(): boolean {
    return this.#isStopped || !this.#parts.store.isOpen
  }

  async #run(): Promise<void> {
    const { host, store } = this.#parts
    const { damage } = store
    const [repairedBytes, lostBytes] = [damage.repairedBytes, store.repairWriter.lostBytes]
    if (this.#isStoppedOrClosed) return
    const obstacle = await this.#repairRound()
    if (this.#isStoppedOrClosed) return
    if (obstacle !== undefined && obstacle !== damage.obstacle)
      host.log.warn({}, `a part of the log is damaged, and ${obstacle}`)
    damage.obstacle = obstacle
    damage.tryToSave()
    if (store.repairWriter.lostBytes > lostBytes)
      host.log.error(
        { bytes: store.repairWriter.lostBytes },
        'no replica has a damaged part of the log: consumers skip its messages',
      )
    if (!damage.isWaiting && damage.repairedBytes > this.#loggedRepairBytes) {
      host.log.warn(
        { bytes: damage.repairedBytes - this.#loggedRepairBytes },
        'repaired the log from other replicas; check the disk',
      )
      this.#loggedRepairBytes = damage.repairedBytes
    }
    this.#isBusy = false
    this.#scheduleRound(damage.repairedBytes > repairedBytes && obstacle === undefined ? 0 : ROUND_MS)
  }

  /** Tries to repair each damaged range once. Returns why some damage remains, if a reason is known. */
  async #repairRound(): Promise<string | undefined> {
    const { damage, repairWriter } = this.#parts.store
    damage.trim()
    damage.tryToSave()
    this.#refreshPeers()
    let awaited: string | undefined
    let failure: string | undefined
    for (const range of damage.ranges) {
      this.#skippedPeers.clear()
      try {
        for (const core of repairWriter.repairUnitsOf(range)) {
          await this.#repair(core)
          if (this.#isStoppedOrClosed) return undefined
          awaited = this.#giveUpUnavailable(core) ?? awaited
        }
      } catch (error) {
        if (this.#isStoppedOrClosed) return undefined
        // Continue after a failure, because a later range may need no space or be in another file.
        failure ??= `the repair fails: ${messageOf(error)}. Check the disk`
      }
    }
    return failure ?? (awaited && awaitedReplicasText(awaited))
  }

  #refreshPeers(): void {
    const { calls, host } = this.#parts
    const [peers, nowMs] = [calls.peers(), host.clock.monoMs()]
    const isDue = nowMs >= this.#askAgainMs
    if (isDue) this.#askAgainMs = nowMs + ASK_AGAIN_MS
    for (const peer of peers)
      if (isDue || !this.#peers.includes(peer)) this.#unavailableRanges.set(peer, new RangeSet())
    this.#peers = peers
  }

  async #repair(core: Range): Promise<void> {
    const { repairWriter } = this.#parts.store
    const peers = this.#peers.filter(
      (peer) => !this.#skippedPeers.has(peer) && !this.#unavailableRanges.get(peer)?.covers(core),
    )
    if (peers.length === 0 && this.#stillMissing.covers(core)) return
    const patch = await repairWriter.begin(core)
    if (!patch) return
    const exhausted: string[] = []
    for (const peer of peers) {
      if (patch.missing.isEmpty) break
      if (await this.#requestRange(peer, patch)) exhausted.push(peer)
      else if (!patch.missing.isEmpty) this.#skippedPeers.add(peer)
    }
    // Store the bytes before recording which replicas have answered.
    await repairWriter.finish(patch)
    const { missing } = patch
    for (const set of [this.#stillMissing, ...exhausted.map((peer) => this.#unavailableRanges.get(peer))])
      set?.add(core)
    for (const set of [this.#stillMissing, ...this.#unavailableRanges.values()])
      for (const range of missing.outside(core)) set.delete(range)
  }

  /** Requests a damaged range from a replica. Returns whether the replica has sent all that it has. */
  async #requestRange(peer: string, patch: LogPatch): Promise<boolean> {
    const { calls, host, store } = this.#parts
    const { damage } = store
    try {
      const content = await calls.call(peer, RANGE_CALL, encodeRangeRequest(patch.excerpt, damage.isWaiting))
      if (this.#isStoppedOrClosed) return false
      const { excerpt, isFinal, logStart, sortedEnd } = decodeRangeResponse(content, patch.excerpt)
      if (host.fileRepairs) host.fileRepairs.fetchedBytes += content.length
      if (sortedEnd === undefined) damage.expiredEnd = Math.max(damage.expiredEnd, logStart)
      else this.#sortedEnd = Math.max(this.#sortedEnd, sortedEnd)
      if (!patch.merge(excerpt))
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
   * Marks as lost the ranges that no replica can supply.
   * @returns the replicas that the other ranges still wait for
   */
  #giveUpUnavailable(core: Range): string | undefined {
    const { othersThan, store, waitsForAbsent } = this.#parts
    let awaited: string | undefined
    for (const range of this.#stillMissing.inside(core)) {
      if (range.end <= this.#sortedEnd) {
        this.#repairFromSegments(range)
        continue
      }
      if (!store.damage.waiting.overlaps(range.from, range.end)) continue
      const answered = [...this.#unavailableRanges].flatMap(([peer, set]) => (set.covers(range) ? peer : []))
      const others =
        this.#peers.find((peer) => !answered.includes(peer)) ??
        (waitsForAbsent() ? othersThan(answered) : undefined)
      if (others === undefined) store.repairWriter.markLost(range)
      awaited ??= others
    }
    return awaited
  }

  /** Handles a range that a replica has moved into segments: fetches its live records, then drops the log bytes. */
  #repairFromSegments(range: Range): void {
    const { damage, log, repairWriter } = this.#parts.store
    if (range.end > damage.expiredEnd)
      this.segments.replaceLogBefore(log.files.startOf(range.from) + log.files.fileBytes)
    else if (damage.waiting.overlaps(range.from, range.end)) repairWriter.markLost(range)
  }
}
