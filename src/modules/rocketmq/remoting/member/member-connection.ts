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
import { Relay } from './relay.ts'
import { hasPassingCommit, isForLeader, kindOf, ONEWAY_FLAG } from './request-kinds.ts'

/** Longest wait for a leader. Clients give up after 3 s, and need the rest to try another group. */
const HOLD_MS_MAX = 2000

/** A client needs longer than this to find a leader, and to commit there. */
const COMMIT_LATE_MS = 100

/** Larger heartbeats are not kept. */
const INTRODUCTION_BYTES_MAX = 256 * 1024

/** Maximum number of requests that wait for a leader. */
const HELD_MAX = CONNECTION_LIMITS.inFlightMax

const liveScan = new HeaderScan()
const heldScan = new HeaderScan()

/** Where the requests of clients go now. */
export interface Routing {
  readonly requests: RequestTable
  /** The broker of this member. Undefined while it starts again. */
  readonly own: RequestSink | undefined
  /** `self`: that broker. Undefined while there is no leader. */
  readonly leader: Leader
  /** Set while that broker is the leader, also while it hands over. */
  readonly barrier: CommitBarrier | undefined
  /** Whether requests wait for a leader. They do not if there has been none for a while. */
  readonly waitsForLeader: boolean
  /** Why there is no leader, for clients. */
  problem(): string
  /** Pipes a connection to the leader, beginning with a frame that has been read already. */
  pipe(first: Buffer, connection: Connection): void
}

interface Held {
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
 * The connection of a client to a member of a Raft group. It stays open when the leader changes: its
 * requests go to the broker of this member, go to the leader, or wait for one. They keep their order.
 */
export class MemberConnection extends RemotingConnection {
  readonly #routing: Routing
  readonly #link: PeerLink
  readonly #output: BarrierConnection
  readonly #held: Held[] = []
  /** Has the memory for their frames. */
  readonly #buffers: Buffers
  #relay: Relay | undefined
  /**
   * The last heartbeat, and the groups that the client has left since, as oneway requests. Each new leader gets
   * them, and need not wait 30 s for the next heartbeat.
   */
  #introduction: Buffer[] = []
  /** What has got them. */
  #introducedTo: object | undefined
  /** The frames of `#introduction` that `#introducedTo` has not received yet. */
  #unintroduced: Buffer[] = []
  /** Whether the response that is being written is about this member alone. */
  #isOwn = false
  #isSettling = false

  constructor(link: PeerLink, routing: Routing) {
    const output = new BarrierConnection(link.connection)
    super({ ...link, connection: output, scan: liveScan, dispatcher: sink, limits: CONNECTION_LIMITS })
    this.#routing = routing
    this.#link = link
    this.#output = output
    this.#buffers = link.budget?.buffers ?? NEW_BUFFERS
    output.barrier = routing.barrier
  }

  /** Whether the broker of this member owes it responses, other than to long polls. */
  get isWaitingForOwn(): boolean {
    const isOpen = this.#relay?.isIdle !== false && this.inFlightCount > this.#held.length
    const { isAlwaysStrict, isHolding, isStrict } = this.#output
    return isOpen || isHolding || (this.output.bytes > 0 && (isStrict || isAlwaysStrict))
  }

  /** Whether `settle` has something left to do. */
  get isUnsettled(): boolean {
    const relay = this.#relay
    const isUnknown = this.#introduction.length > 0 && relay?.isClosed === true
    return (
      this.#held.length > 0 || isUnknown || (relay !== undefined && relay.leader !== this.#routing.leader)
    )
  }

  dispatch(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    const { leader, own } = this.#routing
    const kind = kindOf(this.#routing.requests, header)
    if (kind === 'own' && own) {
      this.#isOwn = true
      own.dispatch(this, header, bodyAt, bodyEnd)
      this.#isOwn = false
      return
    }
    const isNext = this.#held.length === 0 && kind !== 'own'
    if (isNext && leader === 'self' && !this.#relay) this.#handle(header, bodyAt, bodyEnd)
    // the bytes of another protocol follow this request
    else if (header.code === RequestCode.TERN_RELAY_CLIENT && isForLeader(header))
      this.#routing.pipe(Buffer.from(this.frame), this.release())
    else if (isNext && this.#relay?.isOpen && this.#relay.leader === leader) this.#pass(header, this.frame)
    else {
      const buffer = this.#buffers.take(this.frame.length)
      const frame = buffer.subarray(0, this.frame.copy(buffer))
      this.#held.push({ buffer, frame, sinceMs: this.#link.clock.monoMs() })
      this.countKept(frame.length)
      this.began()
      this.settle()
    }
  }

  override respond(opaque: number, response: Response): void {
    if (!this.#isOwn && !response.isCommitted) this.#output.isStrict = true
    super.respond(opaque, response)
  }

  override exclusive<T>(work: Promise<T>): Promise<T> {
    return super.exclusive(work).finally(() => this.settle())
  }

  /** Called when the broker of this member has begun or stopped to lead. */
  brokerChanged(): void {
    const { barrier } = this.#routing
    this.#output.barrier = barrier
    this.#output.isAlwaysStrict = false
    this.attachment = undefined
  }

  /** Moves on to the present leader, and passes on or refuses the requests that wait. */
  settle(): void {
    if (this.#isSettling || this.isClosed) return
    this.#isSettling = true
    try {
      this.#followLeader()
      while (this.#held.length > 0 && !this.isHeldBack && this.#takeFirst()) this.ended()
    } catch (error) {
      this.#link.log.warn(
        { peer: this.address, error: messageOf(error) },
        'closed a connection that sent an invalid request',
      )
      this.destroy()
    } finally {
      this.#isSettling = false
    }
  }

  protected override responded(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    if (this.#relay?.isOpen) this.#relay.send(header, this.frame)
    else super.responded(header, bodyAt, bodyEnd)
  }

  protected override closed(error: Error | undefined): void {
    super.closed(error)
    for (const { buffer } of this.#held.splice(0)) this.#buffers.release(buffer)
    this.#relay?.close()
  }

  #followLeader(): void {
    const { leader, own } = this.#routing
    const old = this.#relay
    // the requests at a former leader come first, unless it is gone
    if (old && old.leader !== leader && (old.isIdle || !old.leader.isHeard)) old.close()
    if (old?.isClosed) this.#relay = undefined
    const isWanted = this.#held.length > 0 || this.#introduction.length > 0
    if (!this.#relay && leader && leader !== 'self' && isWanted)
      this.#relay = new Relay(leader, this, this.#link, this.#routing.requests, () => this.settle())
    const present = this.#isReady ? (this.#relay ?? own) : undefined
    if (present) this.#introduce(present)
  }

  #introduce(receiver: object): void {
    if (receiver !== this.#introducedTo)
      this.#unintroduced = [...this.#introduction.splice(0), ...this.#unintroduced]
    this.#introducedTo = receiver
    while (this.#unintroduced.length > 0 && !this.isHeldBack) {
      const frame = this.#unintroduced.shift() as Buffer
      this.#forward(frame, scanOf(frame))
    }
  }

  /** Whether requests can go to the leader now. */
  get #isReady(): boolean {
    const { leader } = this.#routing
    return leader === 'self' ? !this.#relay : this.#relay?.isOpen === true && this.#relay.leader === leader
  }

  /** @returns whether the first request that waits is done */
  #takeFirst(): boolean {
    const { waitsForLeader, leader, own } = this.#routing
    const { buffer, frame, sinceMs } = this.#held[0] as Held
    const header = scanOf(frame)
    const isOwn = kindOf(this.#routing.requests, header) === 'own'
    const isReady = isOwn ? own !== undefined : this.#isReady
    const mayWait = (waitsForLeader || leader !== undefined) && this.#held.length < HELD_MAX
    if (!isReady && mayWait && this.#link.clock.monoMs() - sinceMs < HOLD_MS_MAX) return false
    this.#held.shift()
    this.countKept(-frame.length)
    try {
      if (!isReady || this.#mayBeOvertaken(header, sinceMs)) this.#refuse(header, frame)
      else if (isOwn) this.dispatch(header, bodyAtOf(frame), frame.length)
      else this.#forward(frame, header)
    } finally {
      this.#buffers.release(buffer)
    }
    return true
  }

  /**
   * A consumer does not wait for most of its commits. If one has waited here while the leader served, the
   * consumer may have sent it a newer one.
   */
  #mayBeOvertaken(header: HeaderScan, sinceMs: number): boolean {
    const leader = this.#relay?.leader
    if (!leader || this.#link.clock.monoMs() - Math.max(sinceMs, leader.sinceMs) < COMMIT_LATE_MS)
      return false
    return hasPassingCommit(header)
  }

  #forward(frame: Buffer, header: HeaderScan): void {
    if (this.#relay) this.#pass(header, frame)
    else this.#handle(header, bodyAtOf(frame), frame.length)
  }

  #handle(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    const { own } = this.#routing
    const kind = kindOf(this.#routing.requests, header)
    if (kind === 'pop') this.#output.isAlwaysStrict = true
    else if (kind === 'table') {
      this.#output.isStrict ||= !header.isOneway
      this.#remember(header, header.buffer.subarray(bodyAt, bodyEnd), own)
    }
    own?.dispatch(this, header, bodyAt, bodyEnd)
  }

  #pass(header: HeaderScan, frame: Buffer): void {
    this.#remember(header, frame.subarray(bodyAtOf(frame)), this.#relay)
    this.#relay?.send(header, frame)
  }

  #refuse(header: HeaderScan, frame: Buffer): void {
    this.#remember(header, frame.subarray(bodyAtOf(frame)), undefined)
    if (header.isOneway) return
    // the code that a DLedger follower returns
    super.respond(header.opaque, { code: ResponseCode.SYSTEM_BUSY, remark: this.#routing.problem() })
  }

  #remember(header: HeaderScan, body: Buffer, receiver: object | undefined): void {
    const isHeartbeat = header.code === RequestCode.HEART_BEAT
    if (!isHeartbeat && (header.code !== RequestCode.UNREGISTER_CLIENT || this.#introduction.length === 0))
      return
    const frames = isHeartbeat ? [] : this.#introduction
    frames.push(encodeCommand({ ...commandOf(header, body), flag: ONEWAY_FLAG }, this.serializeType))
    const bytes = frames.reduce((sum, { length }) => sum + length, 0)
    this.#introduction = bytes > INTRODUCTION_BYTES_MAX ? [] : frames
    this.#introducedTo = receiver
  }
}

function bodyAtOf(frame: Buffer): number {
  return FRAME_PREFIX_BYTES + (frame.readInt32BE(4) & 0xff_ffff)
}

/** Valid until the next call. */
function scanOf(frame: Buffer): HeaderScan {
  heldScan.read(frame, FRAME_PREFIX_BYTES, bodyAtOf(frame), frame[4] as number)
  return heldScan
}
