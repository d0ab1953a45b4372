import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { supportsReplicaCalls } from '../calls/replica-calls.ts'
import type { Engine, EngineMessage } from './engine/engine.ts'
import { decodeOffsets, encodeEnvelope, encodeOffsets } from './links/envelope.ts'
import { FrameKind } from './links/frame-link.ts'
import type { Peer } from './links/peer.ts'
import type { RaftEntry } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { encodeSnapshot } from './log/snapshot.ts'

/** Maximum part of the commit log in one response to a member that copies it. */
const FETCH_BYTES = 512 * 1024

/** Appends are queued while a member has this many unsent bytes. That saves memory and keeps heartbeats timely. */
const UNSENT_BYTES_MAX = 4 * 1024 * 1024

/** Maximum queued appends per member; more are dropped. Only the Raft engine's retries can reach this limit. */
const WAITING_MAX = 64

interface RaftOutboxParts {
  readonly engine: Pick<Engine, 'unreachable' | 'snapshotFailed'>
  readonly log: Pick<RaftLog, 'entryAt' | 'hasRange' | 'snapshot'> & { readonly state: { term: number } }
  readonly store: MessageStore
  readonly follower: Pick<LogFollower, 'read'>
  readonly peerOf: (node: number) => Pick<Peer, 'send' | 'unsentBytes'> | undefined
  /** Called when the messages of an entry cannot be sent, because they have expired or are damaged. */
  readonly unreadable: (entry: RaftEntry, isDamaged: boolean) => void
}

/** Sends the Raft engine's messages, with the commit log bytes or the snapshot that they refer to. */
export class RaftOutbox {
  readonly #parts: RaftOutboxParts
  /** Queued appends, by the receiver's node id. */
  readonly #waiting = new Map<number, EngineMessage[]>()

  constructor(parts: RaftOutboxParts) {
    this.#parts = parts
  }

  /** @throws the disk's error */
  send(message: EngineMessage): void {
    const { kind, to } = message
    const waiting = this.#waiting.get(to)
    if (kind !== 'append' || !(waiting || this.#isBackedUp(to))) this.#sendNow(message)
    else if (!waiting) this.#waiting.set(to, [message])
    else if (waiting.length < WAITING_MAX) waiting.push(message)
    else this.#parts.engine.unreachable(to)
  }

  /**
   * Sends the queued appends until their connections have backpressure.
   * @throws the disk's error
   */
  sendWaiting(): void {
    if (this.#waiting.size === 0) return
    for (const [node, waiting] of this.#waiting) {
      while (waiting.length > 0 && !this.#isBackedUp(node)) {
        const message = waiting.shift() as EngineMessage
        // Drop appends of an earlier term, because the log may now have other entries at their indexes.
        if (message.term === this.#parts.log.state.term) this.#sendNow(message)
      }
      if (waiting.length === 0) this.#waiting.delete(node)
    }
  }

  /**
   * Answers a FETCH frame with a range of the commit log.
   * @throws the disk's error; MqError badFrame
   */
  async respondToFetch(peer: Peer, request: Buffer): Promise<void> {
    const { store } = this.#parts
    const { files, minOffset } = store.log
    const [asked, wantedEnd] = decodeOffsets(request)
    const from = Math.max(asked, minOffset)
    const end = Math.min(
      wantedEnd,
      from + FETCH_BYTES,
      files.startOf(from) + files.fileBytes,
      store.log.writtenEnd,
    )
    const bytes = Buffer.allocUnsafe(Math.max(end - from, 0))
    const copy = { end: wantedEnd, takesGaps: supportsReplicaCalls(peer.release) }
    const part = bytes.length > 0 ? await store.excerpts.readForCopy(bytes, from, copy) : undefined
    if (part?.gapEnd !== undefined && from === asked)
      peer.send(FrameKind.GAP, [encodeOffsets(asked, part.gapEnd)])
    // If the log begins with a gap of lost records, send one byte of it, so that the member's log starts there too.
    else
      peer.send(FrameKind.LOG, [
        encodeOffsets(asked, from),
        bytes.subarray(0, part?.gapEnd ? 1 : part?.bytes),
      ])
  }

  /**
   * Sends the end offsets of expired queues to a member that has copied the log into an empty store.
   * @throws the disk's error
   */
  async respondWithExpired(peer: Peer): Promise<void> {
    peer.send(FrameKind.EXPIRED, [await this.#parts.store.expiredQueues.encode()])
  }

  #isBackedUp(node: number): boolean {
    return (this.#parts.peerOf(node)?.unsentBytes ?? 0) > UNSENT_BYTES_MAX
  }

  #sendNow(message: EngineMessage): void {
    const { engine, peerOf } = this.#parts
    const peer = peerOf(message.to)
    const frame = peer && this.#frameOf(message)
    if (frame && peer.send(FrameKind.MESSAGE, frame)) return
    if (message.kind === 'append') engine.unreachable(message.to)
    else if (message.kind === 'snapshot') engine.snapshotFailed(message.to)
  }

  #frameOf(message: EngineMessage): Buffer[] | undefined {
    const { follower, log } = this.#parts
    const { entryCount, kind, position } = message
    if (kind === 'snapshot')
      return position.index === log.snapshot.index
        ? encodeEnvelope(message, 0, encodeSnapshot(log.snapshot))
        : undefined
    if (kind !== 'append' || entryCount === 0) return encodeEnvelope(message, 0, [])
    const [first, last] = [log.entryAt(position.index + 1), log.entryAt(position.index + entryCount)]
    if (!first || !last || !this.#areReadable(first, last)) return undefined
    return encodeEnvelope(message, first.logFrom, follower.read(first.logFrom, last.logEnd))
  }

  /** Whether the messages of these entries can be read. Checks only those that are no longer in memory. */
  #areReadable(first: RaftEntry, last: RaftEntry): boolean {
    const { log, store, unreadable } = this.#parts
    for (let index = first.index; index <= last.index; index++) {
      const entry = log.entryAt(index) as RaftEntry
      if (entry.logEnd === entry.logFrom) continue
      const isExpired = entry.logFrom < store.log.minOffset
      // Check expiry first: the cache can still hold a deleted log file's records, but not its end padding.
      if (!isExpired && store.log.tail.find(entry.logFrom)) return true
      if (isExpired || !log.hasRange(entry)) {
        unreadable(entry, !isExpired)
        return false
      }
    }
    return true
  }
}
