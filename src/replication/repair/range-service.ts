import { MqError } from '../../base/errors.ts'
import { RangeSet } from '../../store/files/range-set.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import {
  decodeRangeRequest,
  encodeRangeResponse,
  RANGE_CALL,
  type RangeRequest,
  type RangeResponse,
} from './range-call.ts'

/** A replica counts as repairing its log for this long after each request. It sends several per second. */
const REPAIRING_MS = 1000

interface RangeServiceParts {
  readonly store: MessageStore
  readonly calls: ReplicaCalls
  /** Whether this is a master: all its stored bytes are final, and slaves get each other's data only through it. */
  readonly isMaster?: boolean
  readonly isDiverged?: () => boolean
}

/** Gives other replicas the intact and committed bytes of the ranges that they ask for. */
export class RangeService {
  readonly #parts: RangeServiceParts
  readonly #lastRequestMs = new Map<string, number>()

  constructor(parts: RangeServiceParts) {
    this.#parts = parts
    parts.calls.serve(RANGE_CALL, async (content, peer) => {
      const request = decodeRangeRequest(content)
      if (request.isWaiting) this.#lastRequestMs.set(peer, parts.store.clock.monoMs())
      return encodeRangeResponse(await this.#read(request))
    })
  }

  /** Whether a replica is repairing its log, judging by its recent requests. */
  isRepairing(peer: string): boolean {
    const askedMs = this.#lastRequestMs.get(peer)
    return askedMs !== undefined && this.#parts.store.clock.monoMs() - askedMs < REPAIRING_MS
  }

  async #read({ from, end }: RangeRequest): Promise<RangeResponse> {
    const { isDiverged, isMaster, store } = this.#parts
    const { damage, excerpts, log } = store
    const nothing = { from, end: from, bytes: Buffer.alloc(0), bad: new RangeSet() }
    if (isDiverged?.()) return { excerpt: nothing, isFinal: true, logStart: 0 }
    const committedEnd = Math.min(
      isMaster ? store.storedEnd : store.confirmedEnd,
      log.hasFailedSync ? log.durableEnd : log.writtenEnd,
    )
    const range = { from, end: Math.min(end, committedEnd) }
    const isThere = (): boolean => from < range.end && log.files.has(from)
    if (store.isOpen && isThere()) await excerpts.preload(range)
    if (!store.isOpen) throw new MqError('shuttingDown', 'its store is closed')
    const excerpt = isThere() ? excerpts.examine(range) : nothing
    for (const part of excerpt.bad.ranges) damage.add(part)
    const hasUncommitted = Math.max(from, committedEnd) < Math.min(end, log.end)
    const isFinal = !hasUncommitted && !(isMaster && damage.waiting.overlaps(from, end))
    const sortedEnd = usesSegments(store) ? Math.max(log.minOffset, damage.expiredEnd) : undefined
    return { excerpt, isFinal, logStart: log.minOffset, sortedEnd }
  }
}
