import { MqError } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import type { LogFollower } from '../../store/copy/log-follower.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { CopyLimit } from '../copy-limit.ts'
import type { Agreement } from './agreement.ts'
import type { Elections } from './elections.ts'
import type { Ending } from './ending.ts'
import type { Engine } from './engine/engine.ts'
import type { Envelope } from './links/envelope.ts'
import type { Peer } from './links/peer.ts'
import { laterOf } from './log/entry.ts'
import type { LogBytes, RaftLog } from './log/raft-log.ts'
import { decodeSnapshot } from './log/snapshot.ts'
import type { RaftTables } from './raft-tables.ts'
import { type Offer, SnapshotCopy } from './snapshot-copy.ts'
import type { StateMachine } from './state-machine.ts'

/** A follower takes no more entries while this much is not synced, or less if it has little memory. */
const UNDURABLE_BYTES_MAX = 256 * 1024 * 1024

interface Parts {
  readonly clock: Clock
  readonly tables: RaftTables
  readonly copyLimit: CopyLimit
  readonly engine: Engine
  readonly log: RaftLog
  readonly logger: Logger
  readonly store: MessageStore
  readonly follower: LogFollower
  readonly machine: StateMachine
  readonly elections: Elections
  readonly agreement: Agreement
  readonly isServing: () => boolean
  /** Handles the engine's readies after a message with entries or a snapshot. */
  readonly drain: (received: LogBytes) => void
  /** Runs a step that follows a wait, unless the node has ended. */
  readonly run: (step: () => void) => void
  readonly end: (ending: Ending) => void
}

/** Passes the messages of other members to the engine. It gets a snapshot only when its messages are here. */
export class Inbox {
  /** Set while these messages are copied. */
  copy: SnapshotCopy | undefined
  readonly #parts: Parts

  constructor(parts: Parts) {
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

  /** Called when the engine has taken a snapshot. It replaces the log. */
  install(): void {
    const { log, machine } = this.#parts
    const snapshot = this.copy?.offer.snapshot
    if (!snapshot) throw new MqError('internal', 'the engine has taken a snapshot whose messages are missing')
    this.copy = undefined
    log.replaceBy(snapshot)
    machine.roster = snapshot.roster
  }

  /** Raft allows to lose any message. */
  #admits({ report }: Peer, { beside, kind, position, term }: Envelope): boolean {
    const { elections, end, follower, isServing, store } = this.#parts
    if (kind === 'vote') return elections.mayVoteFor(position)
    if (kind === 'timeoutNow') return elections.invited(report?.weight ?? 0)
    if (kind === 'other') return true
    // the next heartbeat ends this leader, whose commit log has more than its entries
    if (isServing()) return false
    if (kind === 'snapshot') return true
    if (this.copy && (term > this.copy.offer.term || report?.isLeader !== true)) end({ kind: 'outdated' })
    if (this.copy) return false
    // what the leader has accepted must be committed, or it could not even serve consumers
    const isFull = follower.refusal !== undefined && report?.isAccepting === true
    const isBehind = store.log.undurableBytes > Math.min(UNDURABLE_BYTES_MAX, follower.undurableBytesMax)
    return beside.length === 0 || !(isFull || isBehind)
  }

  /** @returns false if the engine can handle the snapshot without its messages */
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
    const complete = (done: Offer): void => run(() => this.#copied(done))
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

  #copied({ message, node, snapshot }: Offer): void {
    const { drain, end, engine, log } = this.#parts
    engine.step(node, message)
    drain({ from: 0, bytes: Buffer.alloc(0) })
    // the engine still has the entries that were removed for the copy
    if (log.snapshot !== snapshot) end({ kind: 'outdated' })
  }
}
