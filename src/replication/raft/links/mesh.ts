import { MqError, messageOf } from '../../../base/errors.ts'
import type { Connection, Endpoint, Host, Listener } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import { endpointOf } from '../../../base/written/address.ts'
import { unsupportedBy } from '../../../protocol/model/group-features.ts'
import type { GroupLineage } from '../../../protocol/model/group-lineage.ts'
import type { BufferPool } from '../../../transport/buffer-pool.ts'
import { Newcomers } from '../../master/newcomers.ts'
import { type Timing, ticksOf } from '../timing.ts'
import { FrameKind, FrameLink } from './frame-link.ts'
import { Handshake, type HandshakeParts, type Identity } from './handshake.ts'
import { decodeReport, encodeReport, groupOf, isOfOtherGroup, type MemberReport } from './member-report.ts'
import { Peer } from './peer.ts'
import type { ClientEnds } from './reported-ports.ts'

const CONNECT_MS_MAX = 1000
const REPORT_TICKS = ticksOf(250)

/** Connections for clients that are opened at once. Those of four followers stay below the leader's limit of `Newcomers`. */
const CLIENT_CALLS_MAX = 20

/** Pauses before the next attempt to connect: after a failed one, and after a refusal. */
const RETRY_TICKS = ticksOf(100)
const REFUSED_TICKS = ticksOf(1000)

/** A member that closes this many connections in a row before its handshake refuses this one. */
const HANG_UPS_MAX = 10
const HANGS_UP =
  'it closes each connection at once. If it is a RocketMQ broker, it cannot be in one group with TernMQ: see "From DLedger" in docs/operations/raft.md. ' +
  'Otherwise its log says why; with TLS, it must trust the certificate of tlsClientCertPath'

export interface MeshEvents {
  /** Returns the present report of this member. */
  report(): MemberReport
  /** Called when a report has arrived, and when the last connection of a member is lost. */
  changed(peer: Peer): void
  /** Called with the group of a member after a handshake that one side has refused. */
  refused(lineage: GroupLineage): void
  /** The content is valid during the call. */
  frame(peer: Peer, kind: number, content: Buffer): void
  /** Called with a connection on which another member passes on the requests of a client. */
  client(connection: Connection, protocol: string | undefined): void
}

interface Parts extends HandshakeParts {
  readonly host: Host
  readonly turn: Turn
  readonly pool: BufferPool
  readonly timing: Timing
  readonly events: MeshEvents
}

/** The connections of a member to the other members. They outlast its changes of role. */
export class Mesh {
  /** The members that this one knows, by name. */
  readonly peers = new Map<string, Peer>()
  readonly #parts: Parts
  readonly #newcomers = new Newcomers<FrameLink>()
  readonly #handshake = new Set<FrameLink>()
  /** Connections on which other members pass requests on to this one. */
  readonly #relayed = new Map<Connection, Relay>()
  /** Connections for clients that are to be opened, and the number of those under way. */
  readonly #clientCalls: (() => void)[] = []
  #clientCallCount = 0
  #listener: Listener | undefined
  #tickCount = 0
  #strangerLoggedMs = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** @throws MqError portTaken */
  async listen(at: Endpoint): Promise<void> {
    this.#listener = await this.#parts.host.net.listen(at, (connection) => {
      this.#beginHandshake(connection, { failed: (error) => this.#refusedStranger(connection, error) })
    })
  }

  /** @param wanted the addresses of the members to connect to, by name */
  tick(wanted: ReadonlyMap<string, string>): void {
    this.#newcomers.tick(this.#parts.host.clock.monoMs())
    for (const [name, address] of wanted)
      if (name !== this.#parts.self.name) this.#keepLinked(this.#peer(name, address), address)
    for (const peer of this.peers.values()) {
      peer.tick()
      // if the connection to a former leader is silent, a member gives up its requests and uses the next leader
      if (peer.isLinked && !peer.isHeard && !this.#parts.events.report().isServing) this.#endRelayed(peer)
      if (!peer.isLinked && !wanted.has(peer.name)) this.peers.delete(peer.name)
    }
    if (++this.#tickCount % REPORT_TICKS === 0) this.report()
  }

  /** Sends the report of this member to all others. Disconnects those that do not support its features. */
  report(): void {
    const report = this.#parts.events.report()
    const content = encodeReport(report)
    for (const peer of this.peers.values()) {
      if (peer.release && unsupportedBy(peer.release, report.features) !== undefined) peer.destroy()
      else peer.sendReport(content)
    }
  }

  /**
   * Opens a connection on which another member handles the requests of a client.
   * @param done gets undefined if that fails. It must start the connection at once
   */
  connectFor(
    client: ClientEnds,
    peer: Peer,
    done: (connection: Connection | undefined) => void,
    isWanted?: () => boolean,
  ): void {
    const ended = (connection: Connection | undefined): void => {
      done(connection)
      this.#clientCallCount--
      this.#callForClients()
    }
    this.#clientCalls.push(() => {
      // a leader that has failed meanwhile, or a client that has left, must not keep the others waiting
      if (peer.report?.isLeader && peer.isHeard && isWanted?.() !== false)
        void this.#call(peer.address, client, { opened: ended, failed: () => ended(undefined) })
      else this.#parts.turn.addWork(() => ended(undefined))
    })
    this.#callForClients()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const link of this.#handshake) link.destroy()
    for (const peer of this.peers.values()) peer.end()
    await this.#listener?.close()
  }

  #callForClients(): void {
    while (this.#clientCallCount < CLIENT_CALLS_MAX && this.#clientCalls.length > 0) {
      this.#clientCallCount++
      this.#clientCalls.shift()?.()
    }
  }

  #peer(name: string, address: string): Peer {
    const peer = this.peers.get(name) ?? new Peer(name, address, this.#parts.timing)
    this.peers.set(name, peer)
    return peer
  }

  #keepLinked(peer: Peer, address: string): void {
    if (peer.isLinked || peer.isCalled || --peer.pauseTicks > 0) return
    peer.isCalled = true
    peer.address = address
    const linked = (other: Identity): void => {
      peer.isCalled = false
      if (other.name !== peer.name)
        failed(new MqError('refused', `the member there is ${other.name}: correct dLegerPeers`))
    }
    const failed = (error: unknown): void => {
      const isStated = error instanceof MqError && error.kind !== 'connectionLost' && error.kind !== 'timeout'
      peer.hangUps = error instanceof HangUpError ? peer.hangUps + 1 : 0
      const refusal = isStated ? messageOf(error) : peer.hangUps >= HANG_UPS_MAX ? HANGS_UP : ''
      peer.isCalled = false
      peer.pauseTicks = refusal === '' ? RETRY_TICKS : REFUSED_TICKS
      if (!peer.isLinked) this.#noteFailure(peer, refusal)
    }
    void this.#call(address, undefined, { linked, failed })
  }

  #noteFailure(peer: Peer, refusal: string): void {
    if (refusal !== '' && refusal !== peer.refusal && !this.#isClosed)
      this.#parts.host.log.error(
        { member: peer.name, address: peer.address },
        `cannot work with another member: ${refusal}`,
      )
    peer.refusal = refusal
  }

  async #call(address: string, client: ClientEnds | undefined, outcomes: Outcomes): Promise<void> {
    const timeoutMs = this.#parts.timing.ms(CONNECT_MS_MAX)
    let connection: Connection
    try {
      connection = await this.#parts.host.net.connect(endpointOf(address), timeoutMs)
    } catch (error) {
      outcomes.failed(error)
      return
    }
    if (this.#isClosed) connection.destroy()
    else this.#beginHandshake(connection, outcomes, timeoutMs).call(client)
  }

  /** @param callMsMax time for the handshake if this member calls */
  #beginHandshake(connection: Connection, outcomes: Outcomes, callMsMax?: number): Handshake {
    const { host, pool, turn } = this.#parts
    const { remote } = connection
    const timer =
      callMsMax === undefined
        ? undefined
        : host.clock.after(callMsMax, () =>
            link.destroy(
              new MqError(
                'connectionLost',
                `Raft handshake with ${remote.host}:${remote.port} timed out after ${callMsMax} ms`,
              ),
            ),
          )
    const forget = (): void => {
      timer?.cancel()
      this.#newcomers.delete(link)
      this.#handshake.delete(link)
    }
    const link = new FrameLink(
      connection,
      { turn, pool },
      {
        frame: (kind, content) => {
          if (!handshake.frame(kind, content, (other) => this.#refusalOf(other, handshake.otherLineage)))
            return
          forget()
          this.#handshakeEnded(link, handshake, outcomes)
        },
        closed: (error) => {
          forget()
          if (handshake.otherLineage) this.#parts.events.refused(handshake.otherLineage)
          outcomes.failed(error instanceof MqError ? error : new HangUpError(error))
        },
      },
    )
    const handshake = new Handshake(this.#parts, link, this.#parts.events.report().lineage)
    this.#handshake.add(link)
    if (!timer) this.#newcomers.add(link, host.clock.monoMs())
    return handshake
  }

  #refusalOf(
    { address, instance, name, release }: Identity,
    lineage: GroupLineage | undefined,
  ): string | undefined {
    const peer = this.peers.get(name)
    if (peer && !peer.isLinked) peer.release = release
    const unsupported = unsupportedBy(release, this.#parts.events.report().features)
    if (unsupported !== undefined) return `${name} is too old: ${unsupported}`
    if (!peer?.isHeard || peer.instance === instance) return undefined
    // a member of another group must not block the name for one of this group, or for an empty one
    const id = groupOf(this.#parts.events.report())
    if (isOfOtherGroup(peer.report, id) && (lineage?.id === id || lineage?.id === '')) return undefined
    const places = peer.address === address ? address : `${peer.address} and ${address}`
    return `two running members are ${name} (${places}): stop the old one, or give each its own dLegerSelfId`
  }

  #handshakeEnded(link: FrameLink, { client, other }: Handshake, { linked, opened }: Outcomes): void {
    const { events } = this.#parts
    const identity = other as Identity
    if (client) {
      link.events = { frame: () => undefined, closed: () => this.#relayed.delete(link.connection) }
      if (opened) opened(link.release())
      else {
        const relay: Relay = { from: identity.name }
        const connection = link.release(client)
        // the member drains the main port itself, because it knows the requests there
        if (client.protocol)
          connection.onRelayStop = (callback): void => {
            relay.drain = callback
          }
        this.#relayed.set(link.connection, relay)
        events.client(connection, client.protocol)
      }
      return
    }
    const peer = this.#peer(identity.name, identity.address)
    link.authenticated()
    link.events = {
      frame: (kind, content) =>
        kind === FrameKind.REPORT ? this.#reported(peer, content) : events.frame(peer, kind, content),
      closed: (error) => this.#unlinked(peer, link, error),
    }
    peer.link(link, identity)
    link.send(FrameKind.REPORT, [encodeReport(events.report())])
    linked?.(identity)
  }

  #reported(peer: Peer, content: Buffer): void {
    peer.take(decodeReport(content))
    if (peer.report?.needsDrain)
      for (const { drain, from } of this.#relayed.values()) if (from === peer.name) drain?.()
    this.#parts.events.changed(peer)
  }

  #unlinked(peer: Peer, link: FrameLink, error: unknown): void {
    peer.unlink(link)
    // the last report may be lost with the connection
    peer.sendReport(encodeReport(this.#parts.events.report()))
    if (peer.isLinked || this.#isClosed) return
    this.#endRelayed(peer)
    const fields = { member: peer.name, ...(error !== undefined && { error: messageOf(error) }) }
    this.#parts.host.log.warn(fields, 'lost the connection to another member; retrying')
    this.#parts.events.changed(peer)
  }

  /**
   * A member that has given up its requests lets its clients repeat them. If those that are stuck in the network
   * arrived later, they would move offsets back.
   */
  #endRelayed({ name }: Peer): void {
    for (const [connection, { from }] of this.#relayed) if (from === name) connection.destroy()
  }

  /** Anyone can connect, so this is logged once a minute. */
  #refusedStranger({ remote }: Connection, error: unknown): void {
    const { clock, log } = this.#parts.host
    const isRefusal = error instanceof MqError && error.kind !== 'connectionLost'
    if (!isRefusal || clock.monoMs() - this.#strangerLoggedMs < 60_000) return
    this.#strangerLoggedMs = clock.monoMs()
    log.warn(
      { from: remote.host, reason: messageOf(error) },
      'refused a connection to the port of the Raft group',
    )
  }
}

/** The other side has closed a connection during the handshake. */
class HangUpError extends MqError {
  constructor(cause: unknown) {
    super('connectionLost', 'the connection was closed', { cause })
  }
}

interface Relay {
  /** The name of the member. */
  readonly from: string
  drain?: () => void
}

/** How a handshake can end. */
interface Outcomes {
  /** With a connection for this member. */
  linked?(other: Identity): void
  /** With a connection for a client of this member. */
  opened?(connection: Connection): void
  failed(error: unknown): void
}
