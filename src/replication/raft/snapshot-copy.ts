import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import { COPY_STEP_BYTES, CopySlices } from '../../store/copy/copy-slices.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import type { CopyLimit } from '../copy-limit.ts'
import { beginCopyAt, storeBytesOf } from '../segments/copy-start.ts'
import { decodeOffsets, encodeOffsets } from './links/envelope.ts'
import { FrameKind } from './links/frame-link.ts'
import type { Peer } from './links/peer.ts'
import type { RaftLog } from './log/raft-log.ts'
import type { Snapshot } from './log/snapshot.ts'
import { loadSnapshotTables, type RaftTables } from './raft-tables.ts'
import { syncForSnapshot } from './snapshotter.ts'
import { ticksOf } from './timing.ts'

/** A request without a response is repeated after this time. */
const ASK_AGAIN_TICKS = ticksOf(1000)

/** The retry delay for requesting the expired queues. It is long, because the leader must open all queues. */
const LIST_AGAIN_TICKS = ticksOf(10_000)

/** No more log is requested from the leader while this many copied bytes are unsynced. */
const UNDURABLE_BYTES_MAX = 48 * 1024 * 1024

/** A snapshot from the leader, and the Raft message that makes the engine install it. */
export interface SnapshotOffer {
  readonly snapshot: Snapshot
  readonly peer: Peer
  readonly node: number
  readonly term: number
  readonly message: Buffer
}

interface SnapshotCopyParts {
  readonly clock: Clock
  readonly log: Pick<RaftLog, 'prepareSynced'>
  readonly store: MessageStore
  readonly tables: RaftTables
  readonly copyLimit: CopyLimit
  /** Runs the continuation of asynchronous work, unless the Raft node has ended. */
  readonly run: (step: () => void) => void
  /** Whether this is the first copy into an empty store. */
  readonly isFirst: boolean
  /** Called when the commit log is durable up to the end of the snapshot. */
  readonly complete: (offer: SnapshotOffer) => void
  /** Called when the leader has deleted the messages that this member needs next. */
  readonly tooFarBehind: () => void
  readonly failed: (error: unknown) => void
}

/**
 * Copies the missing commit log of a snapshot from the leader. The messages are committed, so they go into the queues
 * at once, and an abandoned copy still counts. The snapshot's tables are loaded first, because they show which messages
 * belong to deleted topics.
 */
export class SnapshotCopy {
  /** The snapshot that is being copied. `begin` can replace it with a newer one. */
  offer: SnapshotOffer
  readonly #parts: SnapshotCopyParts
  readonly #copier: LogCopier
  readonly #slices: CopySlices
  readonly #writeRunner: StepRunner
  /** The part of the leader's response that is not copied yet, and waits for a later turn. */
  #uncopiedBytes: Buffer | undefined
  /** Ticks until the next request. */
  #pauseTicks = 0
  /** Set while the snapshot's tables are being loaded. */
  #tableLoader: StepRunner | undefined
  #isSyncing = false
  #hasExpiredQueueEnds = false
  #leaderEnd: number | undefined

  constructor(parts: SnapshotCopyParts, offer: SnapshotOffer) {
    this.#parts = parts
    this.#copier = parts.store.copyLog()
    this.#slices = new CopySlices(parts.clock)
    this.#writeRunner = new StepRunner(parts.clock)
    this.offer = offer
  }

  /** Loads a snapshot's tables, and then copies its messages. */
  begin(offer: SnapshotOffer): void {
    const { clock, failed, run, tables } = this.#parts
    const loading = new StepRunner(clock)
    this.#tableLoader?.stop()
    this.#tableLoader = loading
    this.#uncopiedBytes = undefined
    this.offer = offer
    const loaded = (): void => {
      if (this.#tableLoader !== loading) return
      this.#tableLoader = undefined
      run(() => this.#requestNext())
    }
    loading.run(loadSnapshotTables(tables, offer.snapshot)).then(loaded, (error) => {
      if (this.#tableLoader === loading) failed(error)
    })
  }

  /** Called when the Raft node ends. No table is changed afterwards. */
  stop(): void {
    this.#tableLoader?.stop()
    this.#writeRunner.stop()
  }

  tick(): void {
    if (!this.#tableLoader && !this.#uncopiedBytes && --this.#pauseTicks <= 0) this.#requestNext()
  }

  /** Requests the next part, or completes the copy. */
  #requestNext(): void {
    const { log, refusal } = this.#parts.store
    const { peer, snapshot } = this.offer
    this.#pauseTicks = 0
    if (log.writtenEnd >= snapshot.logEnd && !log.isWriting && log.unwrittenBytes === 0) this.#complete()
    else if (
      this.#copier.nextOffset < snapshot.logEnd &&
      log.undurableBytes < UNDURABLE_BYTES_MAX &&
      (refusal === undefined || this.#gainsByStartingOver) &&
      !this.#isTooFast()
    ) {
      peer.send(FrameKind.FETCH, [encodeOffsets(this.#copier.nextOffset, snapshot.logEnd)])
      this.#pauseTicks = ASK_AGAIN_TICKS
    }
  }

  /** Whether the copy exceeds its rate limit. The leader's new messages are exempt, so that the copy always ends. */
  #isTooFast(): boolean {
    const { copyLimit } = this.#parts
    const end = this.offer.peer.report?.logEnd
    if (end !== undefined) copyLimit.count(Math.min((this.#leaderEnd ?? end) - end, 0))
    this.#leaderEnd = end
    return copyLimit.isExceeded()
  }

  /** Whether a lagging member with a full disk would get a smaller store by discarding it and copying the leader's. */
  get #gainsByStartingOver(): boolean {
    const { store } = this.#parts
    const { logStart = 0, storeBytes = Number.POSITIVE_INFINITY } = this.offer.peer.report ?? {}
    if (!usesSegments(store) || logStart <= this.#copier.nextOffset) return false
    // Also true for an empty log, because the replaced store's files are deleted only once the new copy has begun.
    return store.log.files.isEmpty || storeBytes < storeBytesOf(store)
  }

  /**
   * Handles the leader's response to a FETCH.
   * @throws MqError refused if the bytes are not valid records
   */
  handleLog(response: Buffer): void {
    const { store, tooFarBehind } = this.#parts
    const [asked, from, bytes] = decodeOffsets(response)
    if (asked !== this.#copier.nextOffset || this.#isSyncing || this.#tableLoader || this.#uncopiedBytes)
      return
    if (from > asked && !store.log.files.isEmpty) {
      // Keep this store while the leader lacks data, because it may have the only copy.
      if (!usesSegments(store) || !this.offer.peer.report?.lacksData) tooFarBehind()
      return
    }
    // An empty response means that a newer snapshot follows, or that the leader is repairing its log.
    if (bytes.length === 0 && from !== this.offer.snapshot.logEnd) return
    if (from > asked) beginCopyAt(store, from)
    this.#parts.copyLimit.count(bytes.length)
    this.#copy(bytes)
  }

  /** Handles the leader's response that the next records are lost. */
  handleGap(response: Buffer): void {
    const [asked, end] = decodeOffsets(response)
    if (asked !== this.#copier.nextOffset || this.#isSyncing || this.#tableLoader || this.#uncopiedBytes)
      return
    if (this.#parts.store.refusal === undefined) this.#copier.skipTo(end)
    this.#requestNext()
  }

  #copy(bytes: Buffer): void {
    this.#uncopiedBytes = undefined
    try {
      for (let at = 0; at < bytes.length; ) {
        this.#copier.append(bytes.subarray(at, at + COPY_STEP_BYTES))
        at += COPY_STEP_BYTES
        if (at >= bytes.length || !this.#slices.isDue(COPY_STEP_BYTES)) continue
        this.#copyLater(Buffer.from(bytes.subarray(at)))
        return
      }
    } catch (error) {
      const kind = error instanceof MqError ? error.kind : undefined
      if (kind === 'storeUnreadable')
        throw new MqError('refused', `the log of the leader is damaged: ${messageOf(error)}`)
      if (kind !== 'notWritable' && kind !== 'busy') throw error
      this.#copier.restart()
      return
    }
    this.#requestNext()
  }

  #copyLater(rest: Buffer): void {
    this.#uncopiedBytes = rest
    void this.#slices.pause().then(() => {
      if (this.#uncopiedBytes === rest) this.#parts.run(() => this.#copy(rest))
    })
  }

  /** Stores the end offsets of the leader's expired queues. */
  handleExpiredQueues(content: Buffer): void {
    const { failed, store } = this.#parts
    if (this.#isSyncing || this.#hasExpiredQueueEnds) return
    this.#isSyncing = true
    const saved = (): void => {
      this.#isSyncing = false
      this.#hasExpiredQueueEnds = true
      this.#pauseTicks = 0
    }
    store.expiredQueues.applyEnds(content).then(saved, failed)
  }

  #complete(): void {
    const { complete, failed, log, store } = this.#parts
    const { offer } = this
    if (this.#isSyncing) return
    const hasLostStart = store.log.files.isEmpty ? store.log.end > 0 : store.log.minOffset > 0
    if (this.#parts.isFirst && hasLostStart && !this.#hasExpiredQueueEnds) {
      offer.peer.send(FrameKind.LIST_EXPIRED, [])
      this.#pauseTicks = LIST_AGAIN_TICKS
      return
    }
    this.#isSyncing = true
    const synced = (): void => {
      this.#isSyncing = false
      if (offer === this.offer) complete(offer)
    }
    Promise.all([log.prepareSynced(this.#writeRunner, offer.snapshot), syncForSnapshot(store, store.log.end)])
      .then(synced)
      .catch(failed)
  }
}
