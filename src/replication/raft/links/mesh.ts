import { MqError, messageOf } from '../../../base/errors.ts'
import type { Connection, Endpoint, Host, Listener } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import { endpointOf } from '../../../base/written/address.ts'
import { unsupportedBy } from '../../../protocol/model/group-features.ts'
import type { GroupLineage } from '../../../protocol/model/group-lineage.ts'
import type { BufferPool } from '../../../transport/buffer-pool.ts'
import { PendingConnections } from '../../master/pending-connections.ts'
import { type Timing, ticksOf } from '../timing.ts'
import { FrameKind, FrameLink } from './frame-link.ts'
import { Handshake, type HandshakeParts, type RaftIdentity } from './handshake.ts'
import { decodeReport, encodeReport, groupOf, isOfOtherGroup, type MemberReport } from './member-report.ts'
import { Peer } from './peer.ts'
import type { RelayedClient } from './reported-ports.ts'

const CONNECT_MS_MAX = 1000
const REPORT_TICKS = ticksOf(250)

/** Maximum concurrent handshakes for relayed clients, so four followers stay within the leader's handshake limit. */
const RELAY_CONNECTS_MAX = 20

/** The reconnect delays after a failed attempt and after a refusal. */
const RETRY_TICKS = ticksOf(100)
const REFUSED_RETRY_TICKS = ticksOf(1000)

/** After this many consecutive closes during the handshake, the other member counts as refusing this one. */
const HANG_UPS_MAX = 10
const HANG_UP_PROBLEM =
  'it closes each connection at once. If it is a RocketMQ broker, it cannot be in one group with TernMQ: see "From DLedger" in docs/operations/raft.md. ' +
  'Otherwise its log says why; with TLS, it must trust the certificate of tlsClientCertPath'

export interface MeshEvents {
  /** Returns the present report of this member. */
  report(): MemberReport
  /** Called when a report has arrived, and when the last connection of a member is lost. */
  changed(peer: Peer): void
  /** Called with the other member's group history after a handshake that either side refused. */
  refused(lineage: GroupLineage): void
  /** Called for each frame from a member. The content is valid only during the call. */
  frame(peer: Peer, kind: number, content: Buffer): void
  /** Called with a connection on which another member relays a client's requests. */
  client(connection: Connection, protocol: string | undefined): void
}

interface MeshParts extends HandshakeParts {
  readonly host: Host
  readonly turn: Turn
  readonly pool: BufferPool
  readonly timing: Timing
  readonly events: MeshEvents
}

/** A Raft member's connections to all other members. They stay open across role changes. */
export class Mesh {
  /** The members that this one knows, by name. */
  readonly peers = new Map<string, Peer>()
  readonly #parts: MeshParts
  readonly #pendingConnections = new PendingConnections<FrameLink>()
  readonly #linksInHandshake = new Set<FrameLink>()
  /** Connections on which other members relay client requests to this member. */
  readonly #relayedConnections = new Map<Connection, Relay>()
  /** Queued attempts to open relay connections, and the number of attempts in progress. */
  readonly #queuedRelayConnects: (() => void)[] = []
  #relayConnectCount = 0
  #listener: Listener | undefined
  #tickCount = 0
  #refusalLoggedMs = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(parts: MeshParts) {
    this.#parts = parts
  }

  /** @throws MqError portTaken */
  async listen(at: Endpoint): Promise<void> {
    this.#listener = await this.#parts.host.net.listen(at, (connection) => {
      this.#beginHandshake(connection, { failed: (error) => this.#logRefusedConnection(connection, error) })
    })
  }

  /** @param wanted the addresses of the members to connect to, by name */
  tick(wanted: ReadonlyMap<string, string>): void {
    this.#pendingConnections.tick(this.#parts.host.clock.monoMs())
    for (const [name, address] of wanted)
      if (name !== this.#parts.self.name) this.#keepLinked(this.#peer(name, address), address)
    for (const peer of this.peers.values()) {
      peer.tick()
      // Drop a silent member's relayed requests if this member no longer leads, as it retries them at the new leader.
      if (peer.isLinked && !peer.isHeard && !this.#parts.events.report().isServing) this.#endRelayed(peer)
      if (!peer.isLinked && !wanted.has(peer.name)) this.peers.delete(peer.name)
    }
    if (++this.#tickCount % REPORT_TICKS === 0) this.report()
  }

  /** Sends this member's report to all others. Disconnects members that do not support the group's features. */
  report(): void {
    const report = this.#parts.events.report()
    const content = encodeReport(report)
    for (const peer of this.peers.values()) {
      if (peer.release && unsupportedBy(peer.release, report.features) !== undefined) peer.destroy()
      else peer.sendReport(content)
    }
  }

  /**
   * Opens a connection that relays a client's requests to another member.
   * @param done must start the connection at once; gets undefined on failure
   */
  connectFor(
    client: RelayedClient,
    peer: Peer,
    done: (connection: Connection | undefined) => void,
    isWanted?: () => boolean,
  ): void {
    const ended = (connection: Connection | undefined): void => {
      done(connection)
      this.#relayConnectCount--
      this.#startRelayConnects()
    }
    this.#queuedRelayConnects.push(() => {
      // Skip the attempt if the leader has failed or the client has left, so that other clients do not wait.
      if (peer.report?.isLeader && peer.isHeard && isWanted?.() !== false)
        void this.#connect(peer.address, client, { opened: ended, failed: () => ended(undefined) })
      else this.#parts.turn.addWork(() => ended(undefined))
    })
    this.#startRelayConnects()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const link of this.#linksInHandshake) link.destroy()
    for (const peer of this.peers.values()) peer.end()
    await this.#listener?.close()
  }

  #startRelayConnects(): void {
    while (this.#relayConnectCount < RELAY_CONNECTS_MAX && this.#queuedRelayConnects.length > 0) {
      this.#relayConnectCount++
      this.#queuedRelayConnects.shift()?.()
    }
  }

  #peer(name: string, address: string): Peer {
    const peer = this.peers.get(name) ?? new Peer(name, address, this.#parts.timing)
    this.peers.set(name, peer)
    return peer
  }

  #keepLinked(peer: Peer, address: string): void {
    if (peer.isLinked || peer.isConnecting || --peer.pauseTicks > 0) return
    peer.isConnecting = true
    peer.address = address
    const linked = (other: RaftIdentity): void => {
      peer.isConnecting = false
      if (other.name !== peer.name)
        failed(new MqError('refused', `the member there is ${other.name}: correct dLegerPeers`))
    }
    const failed = (error: unknown): void => {
      const isStated = error instanceof MqError && error.kind !== 'connectionLost' && error.kind !== 'timeout'
      peer.hangUps = error instanceof HangUpError ? peer.hangUps + 1 : 0
      const refusal = isStated ? messageOf(error) : peer.hangUps >= HANG_UPS_MAX ? HANG_UP_PROBLEM : ''
      peer.isConnecting = false
      peer.pauseTicks = refusal === '' ? RETRY_TICKS : REFUSED_RETRY_TICKS
      if (!peer.isLinked) this.#recordConnectFailure(peer, refusal)
    }
    void this.#connect(address, undefined, { linked, failed })
  }

  #recordConnectFailure(peer: Peer, refusal: string): void {
    if (refusal !== '' && refusal !== peer.refusal && !this.#isClosed)
      this.#parts.host.log.error(
        { member: peer.name, address: peer.address },
        `cannot work with another member: ${refusal}`,
      )
    peer.refusal = refusal
  }

  async #connect(
    address: string,
    client: RelayedClient | undefined,
    outcomes: HandshakeCallbacks,
  ): Promise<void> {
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

  /** @param callMsMax the handshake timeout; set only if this member is the connecting side */
  #beginHandshake(connection: Connection, outcomes: HandshakeCallbacks, callMsMax?: number): Handshake {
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
      this.#pendingConnections.delete(link)
      this.#linksInHandshake.delete(link)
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
    this.#linksInHandshake.add(link)
    if (!timer) this.#pendingConnections.add(link, host.clock.monoMs())
    return handshake
  }

  #refusalOf(
    { address, instance, name, release }: RaftIdentity,
    lineage: GroupLineage | undefined,
  ): string | undefined {
    const peer = this.peers.get(name)
    if (peer && !peer.isLinked) peer.release = release
    const unsupported = unsupportedBy(release, this.#parts.events.report().features)
    if (unsupported !== undefined) return `${name} is too old: ${unsupported}`
    if (!peer?.isHeard || peer.instance === instance) return undefined
    // Allow the duplicate name if its holder is of another Raft group, and the newcomer is of this group or of none.
    const id = groupOf(this.#parts.events.report())
    if (isOfOtherGroup(peer.report, id) && (lineage?.id === id || lineage?.id === '')) return undefined
    const places = peer.address === address ? address : `${peer.address} and ${address}`
    return `two running members are ${name} (${places}): stop the old one, or give each its own dLegerSelfId`
  }

  #handshakeEnded(
    link: FrameLink,
    { client, other }: Handshake,
    { linked, opened }: HandshakeCallbacks,
  ): void {
    const { events } = this.#parts
    const identity = other as RaftIdentity
    if (client) {
      link.events = { frame: () => undefined, closed: () => this.#relayedConnections.delete(link.connection) }
      if (opened) opened(link.release())
      else {
        const relay: Relay = { from: identity.name }
        const connection = link.release(client)
        // Drain only other protocols here. The relaying member parses main-port requests, so it drains those itself.
        if (client.protocol)
          connection.onRelayStop = (callback): void => {
            relay.drain = callback
          }
        this.#relayedConnections.set(link.connection, relay)
        events.client(connection, client.protocol)
      }
      return
    }
    const peer = this.#peer(identity.name, identity.address)
    link.authenticated()
    link.events = {
      frame: (kind, content) =>
        kind === FrameKind.REPORT ? this.#onReport(peer, content) : events.frame(peer, kind, content),
      closed: (error) => this.#onLinkClosed(peer, link, error),
    }
    peer.link(link, identity)
    link.send(FrameKind.REPORT, [encodeReport(events.report())])
    linked?.(identity)
  }

  #onReport(peer: Peer, content: Buffer): void {
    peer.setReport(decodeReport(content))
    if (peer.report?.needsDrain)
      for (const { drain, from } of this.#relayedConnections.values()) if (from === peer.name) drain?.()
    this.#parts.events.changed(peer)
  }

  #onLinkClosed(peer: Peer, link: FrameLink, error: unknown): void {
    peer.unlink(link)
    // Send the report again on any remaining connection, because the last one may have been lost.
    peer.sendReport(encodeReport(this.#parts.events.report()))
    if (peer.isLinked || this.#isClosed) return
    this.#endRelayed(peer)
    const fields = { member: peer.name, ...(error !== undefined && { error: messageOf(error) }) }
    this.#parts.host.log.warn(fields, 'lost the connection to another member; retrying')
    this.#parts.events.changed(peer)
  }

  /**
   * Closes a member's relayed connections. Its clients retry abandoned requests, so originals that arrive late could
   * move offsets back.
   */
  #endRelayed({ name }: Peer): void {
    for (const [connection, { from }] of this.#relayedConnections) if (from === name) connection.destroy()
  }

  /** Logs a refused incoming connection, at most once a minute, because anyone can connect. */
  #logRefusedConnection({ remote }: Connection, error: unknown): void {
    const { clock, log } = this.#parts.host
    const isRefusal = error instanceof MqError && error.kind !== 'connectionLost'
    if (!isRefusal || clock.monoMs() - this.#refusalLoggedMs < 60_000) return
    this.#refusalLoggedMs = clock.monoMs()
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
  /** The name of the member that relays the connection. */
  readonly from: string
  drain?: () => void
}

/** Callbacks for the possible results of a handshake. */
interface HandshakeCallbacks {
  /** Called when a connection between members is established. */
  linked?(other: RaftIdentity): void
  /** Called when a relay connection for a client of this member is established. */
  opened?(connection: Connection): void
  failed(error: unknown): void
}
