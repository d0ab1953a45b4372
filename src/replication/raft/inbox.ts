import { MqError } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { CopyLimit } from '../copy-limit.ts'
import type { DivergenceCheck } from './divergence-check.ts'
import type { ElectionRules } from './election-rules.ts'
import type { Engine } from './engine/engine.ts'
import type { Envelope } from './links/envelope.ts'
import type { Peer } from './links/peer.ts'
import { laterOf } from './log/entry.ts'
import type { LogBytes, RaftLog } from './log/raft-log.ts'
import { decodeSnapshot } from './log/snapshot.ts'
import type { NodeEndReason } from './node-end-reason.ts'
import type { RaftTables } from './raft-tables.ts'
import { SnapshotCopy, type SnapshotOffer } from './snapshot-copy.ts'
import type { StateMachine } from './state-machine.ts'

/** A follower refuses entries while this many log bytes are unsynced. The limit is lower if memory is short. */
const UNDURABLE_BYTES_MAX = 256 * 1024 * 1024

interface RaftInboxParts {
  readonly clock: Clock
  readonly tables: RaftTables
  readonly copyLimit: CopyLimit
  readonly engine: Engine
  readonly log: RaftLog
  readonly logger: Logger
  readonly store: MessageStore
  readonly follower: LogFollower
  readonly machine: StateMachine
  readonly elections: ElectionRules
  readonly agreement: DivergenceCheck
  readonly isServing: () => boolean
  /** Processes the engine's pending work (`Ready`) after a message with entries or a snapshot. */
  readonly drain: (received: LogBytes) => void
  /** Runs the continuation of asynchronous work, unless the Raft node has ended. */
  readonly run: (step: () => void) => void
  readonly end: (ending: NodeEndReason) => void
}

/** Passes other members' messages to the Raft engine. Holds back a snapshot until its commit log is copied. */
export class RaftInbox {
  /** Set while a snapshot's commit log is being copied from the leader. */
  copy: SnapshotCopy | undefined
  readonly #parts: RaftInboxParts

  constructor(parts: RaftInboxParts) {
    this.#parts = parts
  }

  receive(peer: Peer, envelope: Envelope): void {
    const { agreement, drain, engine } = this.#parts
    const { beside, bytes, kind, logFrom } = envelope
    const node = peer.report?.node ?? 0
    if (!agreement.admits(peer, envelope) || !this.#admits(peer, envelope)) return
    if (kind === 'snapshot' && this.#beginsCopy(peer, envelope)) return
    engine.step(node, bytes)
    if (kind === 'append' || kind === 'snapshot') drain({ from: logFrom, bytes: beside })
  }

  /** Replaces the Raft log with the snapshot that the engine has accepted. */
  installSnapshot(): void {
    const { log, machine } = this.#parts
    const snapshot = this.copy?.offer.snapshot
    if (!snapshot) throw new MqError('internal', 'the engine has taken a snapshot whose messages are missing')
    this.copy = undefined
    log.replaceBy(snapshot)
    machine.roster = snapshot.roster
  }

  /** Whether to pass a message to the engine. Dropping one is safe, because Raft tolerates message loss. */
  #admits({ report }: Peer, { beside, kind, position, term }: Envelope): boolean {
    const { elections, end, follower, isServing, store } = this.#parts
    if (kind === 'vote') return elections.mayVoteFor(position)
    if (kind === 'timeoutNow') return elections.acceptsTransfer(report?.weight ?? 0)
    if (kind === 'other') return true
    // A serving leader cannot follow, as its log has unproposed messages. The next heartbeat makes it step down.
    if (isServing()) return false
    if (kind === 'snapshot') return true
    if (this.copy && (term > this.copy.offer.term || report?.isLeader !== true)) end({ kind: 'outdated' })
    if (this.copy) return false
    // With a full disk, refuse entries only while the leader accepts new messages, so that its backlog can commit.
    const isFull = follower.refusal !== undefined && report?.isAccepting === true
    const isBehind = store.log.undurableBytes > Math.min(UNDURABLE_BYTES_MAX, follower.undurableBytesMax)
    return beside.length === 0 || !(isFull || isBehind)
  }

  /** Starts copying a snapshot's commit log. Returns false if the engine can handle the snapshot without a copy. */
  #beginsCopy(peer: Peer, { beside, bytes, position, term }: Envelope): boolean {
    const { agreement, clock, copyLimit, end, log, logger, run, store, tables } = this.#parts
    if (term < log.state.term) return true
    if (!this.copy && (position.index <= log.applied || log.endAt(position.index)?.term === position.term))
      return false
    const snapshot = decodeSnapshot(Buffer.from(beside))
    if (this.copy?.offer.term !== term && !agreement.mayCopy(peer, snapshot)) return true
    const offer = { snapshot, peer, node: peer.report?.node ?? 0, term, message: Buffer.from(bytes) }
    log.change({ positionMin: laterOf(log.state.positionMin, position) })
    if (!this.copy) log.cutAfter(log.applied)
    const complete = (done: SnapshotOffer): void => run(() => this.#onSnapshotCopied(done))
    const tooFarBehind = (): void => end({ kind: 'tooFarBehind' })
    const failed = (error: unknown): void => end({ kind: 'failed', error })
    this.copy ??= new SnapshotCopy(
      {
        clock,
        copyLimit,
        log,
        store,
        tables,
        isFirst: log.snapshot.index === 0,
        run,
        complete,
        tooFarBehind,
        failed,
      },
      offer,
    )
    logger.info(
      { leader: peer.name, bytes: Math.max(snapshot.logEnd - store.log.end, 0) },
      'copying the messages of the leader',
    )
    this.copy.begin(offer)
    return true
  }

  #onSnapshotCopied({ message, node, snapshot }: SnapshotOffer): void {
    const { drain, end, engine, log } = this.#parts
    engine.step(node, message)
    drain({ from: 0, bytes: Buffer.alloc(0) })
    // The engine ignored the snapshot and still has entries that the copy removed from the log, so restart the node.
    if (log.snapshot !== snapshot) end({ kind: 'outdated' })
  }
}
