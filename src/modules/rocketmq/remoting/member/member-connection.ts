import { BarrierConnection, type CommitBarrier } from '../../../../access/commit-barrier.ts'
import { type Buffers, NEW_BUFFERS } from '../../../../base/buffers.ts'
import { messageOf } from '../../../../base/errors.ts'
import type { Connection } from '../../../../base/host.ts'
import type { Leader } from '../../../../cluster/client-ports.ts'
import { FRAME_PREFIX_BYTES } from '../../../../protocol/frame/frame.ts'
import { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { commandOf, encodeCommand } from '../../../../protocol/frame/remoting-command.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import {
  CONNECTION_LIMITS,
  RemotingConnection,
  type RequestSink,
} from '../../../../remoting/remoting-connection.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import type { RequestTable } from '../requests.ts'
import { LeaderRelay } from './relay.ts'
import { hasUnawaitedCommit, isForLeader, memberRuleOf, ONEWAY_FLAG } from './request-kinds.ts'

/** Longest wait for a leader. Clients time out after 3 s, and need the remaining time to try another broker group. */
const HOLD_MS_MAX = 2000

/** An offset commit that waited this long for a leader may be stale: the client may have sent a newer one directly. */
const COMMIT_LATE_MS = 100

/** Size limit of the heartbeat that is kept for replay to a new leader. */
const REPLAY_BYTES_MAX = 256 * 1024

/** Maximum number of requests that wait for a leader. */
const HELD_MAX = CONNECTION_LIMITS.inFlightMax

const liveScan = new HeaderScan()
const heldScan = new HeaderScan()

/** Where a Raft member currently sends its clients' requests. */
export interface Routing {
  readonly requests: RequestTable
  /** This member's local broker. Undefined while it restarts. */
  readonly own: RequestSink | undefined
  /** The current leader: `self` for the local broker, undefined while there is none. */
  readonly leader: Leader
  /** The commit barrier. Set while the local broker is the leader, including during a handover. */
  readonly barrier: CommitBarrier | undefined
  /** Whether requests wait for a leader. They are refused at once if there has been none for a while. */
  readonly waitsForLeader: boolean
  /** Returns why there is no leader, for error messages to clients. */
  problem(): string
  /** Pipes a connection to the leader, beginning with a frame that has been read already. */
  pipe(first: Buffer, connection: Connection): void
}

interface HeldRequest {
  readonly buffer: Buffer
  /** The used part of `buffer`. */
  readonly frame: Buffer
  readonly sinceMs: number
}

const sink: RequestSink = {
  dispatch: (connection, header, bodyAt, bodyEnd) =>
    (connection as MemberConnection).dispatch(header, bodyAt, bodyEnd),
}

/**
 * A client's connection to a Raft member. It stays open across leader changes: its requests go to the local broker, are
 * relayed to the leader, or wait for a leader, and keep their order.
 */
export class MemberConnection extends RemotingConnection {
  readonly #routing: Routing
  readonly #link: PeerLink
  readonly #output: BarrierConnection
  readonly #waitingRequests: HeldRequest[] = []
  /** Provides the memory for the frames of waiting requests. */
  readonly #buffers: Buffers
  #relay: LeaderRelay | undefined
  /**
   * The client's last heartbeat and its unregistrations since, as oneway requests. They are replayed to each new
   * leader, which then need not wait 30 s for the next heartbeat.
   */
  #replayFrames: Buffer[] = []
  /** The relay or local broker that has received `#replayFrames`. */
  #replayedTo: object | undefined
  /** The replay frames that `#replayedTo` has not received yet. */
  #unreplayed: Buffer[] = []
  /** Whether the response being written concerns only this member, and so needs no Raft commit. */
  #isLocalResponse = false
  #isRouting = false

  constructor(link: PeerLink, routing: Routing) {
    const output = new BarrierConnection(link.connection)
    super({ ...link, connection: output, scan: liveScan, dispatcher: sink, limits: CONNECTION_LIMITS })
    this.#routing = routing
    this.#link = link
    this.#output = output
    this.#buffers = link.budget?.buffers ?? NEW_BUFFERS
    output.barrier = routing.barrier
  }

  /** Whether the local broker still owes responses on this connection, other than to long polls. */
  get awaitsLocalBroker(): boolean {
    const isOpen = this.#relay?.isIdle !== false && this.inFlightCount > this.#waitingRequests.length
    const { everyWriteWaits, hasDelayedWrites, isStrict } = this.#output
    return isOpen || hasDelayedWrites || (this.output.bytes > 0 && (isStrict || everyWriteWaits))
  }

  /** Whether `routePending` has work left. */
  get needsRouting(): boolean {
    const relay = this.#relay
    const isUnknown = this.#replayFrames.length > 0 && relay?.isClosed === true
    return (
      this.#waitingRequests.length > 0 ||
      isUnknown ||
      (relay !== undefined && relay.leader !== this.#routing.leader)
    )
  }

  dispatch(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    const { leader, own } = this.#routing
    const kind = memberRuleOf(this.#routing.requests, header)
    if (kind === 'own' && own) {
      this.#isLocalResponse = true
      own.dispatch(this, header, bodyAt, bodyEnd)
      this.#isLocalResponse = false
      return
    }
    const isNext = this.#waitingRequests.length === 0 && kind !== 'own'
    if (isNext && leader === 'self' && !this.#relay) this.#handle(header, bodyAt, bodyEnd)
    // After this request the connection carries another protocol, so pipe it to the leader as raw bytes.
    else if (header.code === RequestCode.TERN_RELAY_CLIENT && isForLeader(header))
      this.#routing.pipe(Buffer.from(this.frame), this.release())
    else if (isNext && this.#relay?.isOpen && this.#relay.leader === leader)
      this.#relayToLeader(header, this.frame)
    else {
      const buffer = this.#buffers.take(this.frame.length)
      const frame = buffer.subarray(0, this.frame.copy(buffer))
      this.#waitingRequests.push({ buffer, frame, sinceMs: this.#link.clock.monoMs() })
      this.countRetained(frame.length)
      this.onWaitStart()
      this.routePending()
    }
  }

  override respond(opaque: number, response: Response): void {
    if (!this.#isLocalResponse && !response.isCommitted) this.#output.isStrict = true
    super.respond(opaque, response)
  }

  override exclusive<T>(work: Promise<T>): Promise<T> {
    return super.exclusive(work).finally(() => this.routePending())
  }

  /** Called when the local broker has become or ceased to be the leader. */
  brokerChanged(): void {
    const { barrier } = this.#routing
    this.#output.barrier = barrier
    this.#output.everyWriteWaits = false
    this.attachment = undefined
  }

  /** Switches to the current leader, and forwards or refuses the waiting requests. */
  routePending(): void {
    if (this.#isRouting || this.isClosed) return
    this.#isRouting = true
    try {
      this.#followLeader()
      while (this.#waitingRequests.length > 0 && !this.isHeldBack && this.#routeFirstHeld()) this.onWaitEnd()
    } catch (error) {
      this.#link.log.warn(
        { peer: this.address, error: messageOf(error) },
        'closed a connection that sent an invalid request',
      )
      this.destroy()
    } finally {
      this.#isRouting = false
    }
  }

  protected override responded(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    if (this.#relay?.isOpen) this.#relay.send(header, this.frame)
    else super.responded(header, bodyAt, bodyEnd)
  }

  protected override closed(error: Error | undefined): void {
    super.closed(error)
    for (const { buffer } of this.#waitingRequests.splice(0)) this.#buffers.release(buffer)
    this.#relay?.close()
  }

  #followLeader(): void {
    const { leader, own } = this.#routing
    const old = this.#relay
    // Let the requests at a former leader finish first, unless that leader is unreachable.
    if (old && old.leader !== leader && (old.isIdle || !old.leader.isHeard)) old.close()
    if (old?.isClosed) this.#relay = undefined
    const isWanted = this.#waitingRequests.length > 0 || this.#replayFrames.length > 0
    if (!this.#relay && leader && leader !== 'self' && isWanted)
      this.#relay = new LeaderRelay(leader, this, this.#link, this.#routing.requests, () =>
        this.routePending(),
      )
    const present = this.#canReachLeader ? (this.#relay ?? own) : undefined
    if (present) this.#replayHeartbeat(present)
  }

  #replayHeartbeat(receiver: object): void {
    if (receiver !== this.#replayedTo)
      this.#unreplayed = [...this.#replayFrames.splice(0), ...this.#unreplayed]
    this.#replayedTo = receiver
    while (this.#unreplayed.length > 0 && !this.isHeldBack) {
      const frame = this.#unreplayed.shift() as Buffer
      this.#forward(frame, scanOf(frame))
    }
  }

  /** Whether requests can go to the leader now. */
  get #canReachLeader(): boolean {
    const { leader } = this.#routing
    return leader === 'self' ? !this.#relay : this.#relay?.isOpen === true && this.#relay.leader === leader
  }

  /** @returns whether the first request that waits is done */
  #routeFirstHeld(): boolean {
    const { waitsForLeader, leader, own } = this.#routing
    const { buffer, frame, sinceMs } = this.#waitingRequests[0] as HeldRequest
    const header = scanOf(frame)
    const isOwn = memberRuleOf(this.#routing.requests, header) === 'own'
    const isReady = isOwn ? own !== undefined : this.#canReachLeader
    const mayWait = (waitsForLeader || leader !== undefined) && this.#waitingRequests.length < HELD_MAX
    if (!isReady && mayWait && this.#link.clock.monoMs() - sinceMs < HOLD_MS_MAX) return false
    this.#waitingRequests.shift()
    this.countRetained(-frame.length)
    try {
      if (!isReady || this.#mayBeStaleCommit(header, sinceMs)) this.#refuse(header, frame)
      else if (isOwn) this.dispatch(header, bodyAtOf(frame), frame.length)
      else this.#forward(frame, header)
    } finally {
      this.#buffers.release(buffer)
    }
    return true
  }

  /**
   * Whether a waiting offset commit may be stale: consumers rarely wait for commits, so a newer one may have reached
   * the leader directly.
   */
  #mayBeStaleCommit(header: HeaderScan, sinceMs: number): boolean {
    const leader = this.#relay?.leader
    if (!leader || this.#link.clock.monoMs() - Math.max(sinceMs, leader.sinceMs) < COMMIT_LATE_MS)
      return false
    return hasUnawaitedCommit(header)
  }

  #forward(frame: Buffer, header: HeaderScan): void {
    if (this.#relay) this.#relayToLeader(header, frame)
    else this.#handle(header, bodyAtOf(frame), frame.length)
  }

  #handle(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    const { own } = this.#routing
    const kind = memberRuleOf(this.#routing.requests, header)
    if (kind === 'pop') this.#output.everyWriteWaits = true
    else if (kind === 'table') {
      this.#output.isStrict ||= !header.isOneway
      this.#keepForReplay(header, header.buffer.subarray(bodyAt, bodyEnd), own)
    }
    own?.dispatch(this, header, bodyAt, bodyEnd)
  }

  #relayToLeader(header: HeaderScan, frame: Buffer): void {
    this.#keepForReplay(header, frame.subarray(bodyAtOf(frame)), this.#relay)
    this.#relay?.send(header, frame)
  }

  #refuse(header: HeaderScan, frame: Buffer): void {
    this.#keepForReplay(header, frame.subarray(bodyAtOf(frame)), undefined)
    if (header.isOneway) return
    // Use the response code that a RocketMQ DLedger follower returns.
    super.respond(header.opaque, { code: ResponseCode.SYSTEM_BUSY, remark: this.#routing.problem() })
  }

  #keepForReplay(header: HeaderScan, body: Buffer, receiver: object | undefined): void {
    const isHeartbeat = header.code === RequestCode.HEART_BEAT
    if (!isHeartbeat && (header.code !== RequestCode.UNREGISTER_CLIENT || this.#replayFrames.length === 0))
      return
    const frames = isHeartbeat ? [] : this.#replayFrames
    frames.push(encodeCommand({ ...commandOf(header, body), flag: ONEWAY_FLAG }, this.serializeType))
    const bytes = frames.reduce((sum, { length }) => sum + length, 0)
    this.#replayFrames = bytes > REPLAY_BYTES_MAX ? [] : frames
    this.#replayedTo = receiver
  }
}

function bodyAtOf(frame: Buffer): number {
  return FRAME_PREFIX_BYTES + (frame.readInt32BE(4) & 0xff_ffff)
}

/** Parses a frame's header into a shared object, which is valid until the next call. */
function scanOf(frame: Buffer): HeaderScan {
  heldScan.read(frame, FRAME_PREFIX_BYTES, bodyAtOf(frame), frame[4] as number)
  return heldScan
}
