import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import { ContentMemory } from '../../connections/content-memory.ts'
import { JmsConnection } from '../../jms/jms-connection.ts'
import type { JmsParts } from '../../jms/model/parts.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { D } from '../codec/descriptors.ts'
import { FRAME_BYTES_MAX, FrameReader, HEARTBEAT } from '../codec/frames.ts'
import { NO_ITEMS } from '../codec/reader.ts'
import { supportedCapabilities } from '../links/attach.ts'
import type { ConnectionState } from '../links/channel.ts'
import { ConditionError, writeError } from '../links/conditions.ts'
import { FrameOutput } from '../links/frame-output.ts'
import { answerAll, type ReplyToken } from '../links/receipts.ts'
import { Handshake } from './handshake.ts'
import { type Amqp10Settings, CAPABILITIES, type OpenFrame, writeOpen } from './opening.ts'
import { Session } from './session.ts'

const FIRST_FRAME_BYTES_MAX = 8192

const HEARTBEAT_MS_MAX = 3_600_000

/** An AMQP 1.0 connection. Handles framing, sessions, heartbeats and closing. */
export class Amqp10Connection extends JmsConnection<ReplyToken> {
  readonly #settings: Amqp10Settings
  readonly #memory = new ContentMemory(this.input)
  protected readonly splitter: FrameReader = new FrameReader(this.#memory)
  readonly #wire = new FrameOutput(this)
  readonly #sessions = new Map<number, Session>()
  #state: Handshake | ConnectionState
  #channelMax = 0
  #heartbeatTimer: Timer | undefined

  constructor(link: PeerLink, parts: JmsParts, settings: Amqp10Settings) {
    super(link, parts)
    this.#settings = settings
    this.splitter.bytesMax = FIRST_FRAME_BYTES_MAX + (parts.accounts.tokens?.loginBytes ?? 0)
    // Mute the handshake for a forwarded client, because the first broker group has already replied to it.
    this.#wire.isMuted = this.isFromGroup
    this.#state = new Handshake({
      wire: this.#wire,
      certificateUser: () =>
        this.socket.tls?.[
          parts.accounts.certifiedPart ?? (settings.amqpCertificateUser === 'CN' ? 'commonName' : 'subject')
        ],
      logIn: (proof) => this.logIn(proof),
      open: (login, opening, handshake) => this.#open(login, opening, handshake),
    })
    this.start()
  }

  answer(tokens: readonly ReplyToken[], refusal: Refusal | undefined): void {
    if (!this.isOver) answerAll(tokens, refusal)
  }

  override fail(error: unknown): void {
    super.fail(
      error instanceof MqError && error.kind === 'badFrame'
        ? new ConditionError('decode-error', error.message)
        : error,
    )
  }

  override end(): void {
    this.#wire.isMuted = true
    super.end()
  }

  protected override get isStalled(): boolean {
    return !this.#memory.isGranted
  }

  protected override get isHeldBack(): boolean {
    return super.isHeldBack || this.isStalled
  }

  /** Whether the broker waits for the client, also in the middle of a large message, which holds memory. */
  protected override waitsForPeer(): boolean {
    if (super.waitsForPeer()) return true
    return (
      !this.isHeldBack &&
      (this.#memory.expectedBytes > 0 || [...this.#sessions.values()].some((each) => each.awaitsWindow))
    )
  }

  protected override closed(): void {
    super.closed()
    this.#wire.isMuted = true
    this.#heartbeatTimer?.cancel()
    // Release the sessions later in the turn, because a link may still be using its buffer.
    this.parts.turn.addWork(() => this.#releaseSessions())
  }

  protected handleFrame(): boolean {
    const frames = this.splitter
    frames.body = NO_ITEMS
    if (this.isStalled || !frames.next()) return false
    this.countRequest(frames.body.end - frames.body.at)
    if (!frames.isHeader && !frames.body.hasMore) return true
    if (this.#state instanceof Handshake) {
      const work = this.#state.handle(frames)
      if (work) this.hold(work)
    } else this.#handle(this.#state, frames)
    return true
  }

  protected sendEnd(refusal: Refusal | undefined): void {
    const state = this.#state
    if (state instanceof Handshake && state.expected !== 'open' && !this.isFromGroup && refusal)
      state.refuse(refusal)
    else {
      if (state instanceof Handshake) this.#sendOpen(undefined)
      writeError(this.#wire.frame(0, D.close), refusal)
      this.#wire.send()
    }
  }

  protected tickHeartbeat(): void {
    // Heartbeats have their own timer, because a client can need more than one per second.
  }

  #handle(container: ConnectionState, { body, channel }: FrameReader): void {
    const performative = body.descriptor()
    const fields = body.list()
    const session = this.#sessions.get(channel)
    if (performative === D.close) this.#close(container)
    else if (session && performative === D.end) {
      this.#sessions.delete(channel)
      session.end()
      session.release()
    } else if (session) session.handle(performative, fields, body)
    else if (performative !== D.begin)
      throw new ConditionError('illegal-state', `the channel ${channel} has no session`)
    else if (channel <= this.#channelMax) this.#sessions.set(channel, new Session(container, channel, fields))
    else
      throw new ConditionError(
        'connection:framing-error',
        `the channel ${channel} exceeds amqpChannelsMax (${this.#channelMax})`,
      )
  }

  async #open(
    login: VhostLogin,
    { desired, frameBytesMax, greeting, idleMs }: OpenFrame,
    { frames, mechanism }: Handshake,
  ): Promise<void> {
    const heartbeatSeconds = this.#settings.amqpHeartbeatSeconds
    const client = await this.enterVhost(login, { ...greeting, mechanism, heartbeatSeconds }, () =>
      Buffer.concat([...frames, this.splitter.unread()]),
    )
    if (!client || this.isOver) return
    if (greeting.host !== undefined && greeting.host !== client.host.name)
      throw new Refusal('destination', `vhost ${greeting.host} not found`)
    const fields = { peer: this.address }
    const logIgnored = (request: string): void =>
      this.parts.ignored.logOnce(`the AMQP 1.0 ${request}`, fields)
    supportedCapabilities(desired, CAPABILITIES, logIgnored)
    this.#state = {
      client,
      logIgnored,
      wire: this.#wire,
      memory: this.#memory,
      transactions: new Map(),
      lastTransactionId: 0,
      hold: this.hold.bind(this),
    }
    this.splitter.bytesMax = FRAME_BYTES_MAX
    this.#wire.frameBytesMax = frameBytesMax
    this.#channelMax = this.#settings.amqpChannelsMax
    // §2.4.5: a peer announces half of its real timeout.
    this.silentTicksMax = 2 * this.#settings.amqpHeartbeatSeconds
    this.#sendOpen(greeting)
    if (idleMs > 0) this.#sendHeartbeatsEvery(Math.min(idleMs / 2, HEARTBEAT_MS_MAX))
  }

  #sendOpen(greeting: OpenFrame['greeting'] | undefined): void {
    this.#wire.isMuted = false
    writeOpen(this.#wire.frame(0, D.open), this.parts.broker.settings, this.#settings, greeting)
    this.#wire.send()
  }

  #sendHeartbeatsEvery(ms: number): void {
    this.#heartbeatTimer = this.parts.broker.host.clock.after(ms, () => {
      this.#wire.append(HEARTBEAT)
      if (!this.isOver) this.#sendHeartbeatsEvery(ms)
    })
  }

  #close({ client }: ConnectionState): void {
    client.window.close()
    this.#releaseSessions()
    client.end()
    client.confirm(() => {
      this.sendEnd(undefined)
      this.end()
    })
  }

  #releaseSessions(): void {
    for (const session of this.#sessions.values()) session.release()
    this.#sessions.clear()
  }
}
