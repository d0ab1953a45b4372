import type { Connection } from '../../../../base/host.ts'
import { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import { AMQP_HEADER, SASL_HEADER } from '../../amqp10/codec/protocol-headers.ts'
import { ContentMemory } from '../../connections/content-memory.ts'
import { whenChangesStored } from '../channel/channel.ts'
import type { AmqpParts } from '../channel/session.ts'
import type { SettleAction } from '../channel/unacked.ts'
import { AmqpError, REPLY_CODES } from '../codec/amqp-error.ts'
import {
  BODY_FRAME,
  FrameReader,
  HEARTBEAT,
  HEARTBEAT_FRAME,
  METHOD_FRAME,
  PROTOCOL_HEADER,
} from '../codec/frames.ts'
import {
  type Fields,
  idOf,
  type Method,
  type MethodName,
  methodFrame,
  methodIdOf,
  readMethod,
} from '../codec/methods.ts'
import { Handshake } from './handshake.ts'
import type { LazyGateway } from './lazy-gateway.ts'
import { OpenSession, type SessionPeer } from './open-session.ts'
import { closeFields, refusalOf } from './refusal.ts'

const [CLOSE, CLOSE_OK] = [idOf('connection.close'), idOf('connection.close-ok')]

/** RabbitMQ's limit for a frame before the login. */
const FIRST_FRAME_BYTES_MAX = 8192

/** The timeout in seconds for the opening handshake, and for the closing handshake. */
const HANDSHAKE_TICKS_MAX = 10

/**
 * `leaving`: the client has sent `connection.close`, but its commands still run. `closing`: the broker waits for the
 * client.
 */
type Phase = 'running' | 'leaving' | 'closing' | 'ended'

/** An AMQP 0-9-1 connection. Handles framing, channel 0, heartbeats and closing. */
export class AmqpConnection extends PeerConnection implements SessionPeer {
  readonly memory = new ContentMemory(this.input)
  /** Set while the connection is open in a virtual host. */
  session: OpenSession | undefined
  readonly #parts: AmqpParts
  readonly #amqp10: LazyGateway
  readonly #socket: Connection
  readonly #frames = new FrameReader(this.memory)
  #handshake: Handshake | undefined
  #phase: Phase = 'running'
  /** Whether a connection-level method (channel 0) is still being processed. */
  #isWaiting = false
  /** Seconds since the client last sent data, or during a handshake, since the handshake began. */
  #silentTicks = 0
  /** Whether the socket has closed while published messages still wait for a quota. */
  #isSocketLost = false

  constructor(link: PeerLink, parts: AmqpParts, amqp10: LazyGateway) {
    super(link)
    this.#parts = parts
    this.#amqp10 = amqp10
    this.#socket = link.connection
    this.#frames.expectsProtocolHeader = true
    this.#frames.bytesMax = FIRST_FRAME_BYTES_MAX + (parts.accounts.tokens?.loginBytes ?? 0)
    this.start()
  }

  send<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>): void {
    this.#write(methodFrame(0, name, fields))
  }

  proceed(): void {
    this.handleMore()
  }

  /** Sends `connection.close`, and waits for the client's reply. */
  fail(error: AmqpError, methodId: number, verdict: SettleAction = 'channelClosed'): void {
    if (this.#phase === 'closing' || this.#phase === 'ended') return
    const isLeaving = this.#phase === 'leaving'
    // A client without `authentication_failure_close` expects a refused login to just close the socket.
    const isSilent =
      !this.#handshake || (error.code === REPLY_CODES.ACCESS_REFUSED && !this.#handshake.supportsAuthFailure)
    if (verdict !== 'abandon')
      this.#parts.log.warn({ peer: this.address, reason: error.message }, 'closed an AMQP connection')
    this.#endSession('closing', verdict)
    if (!isSilent) this.send('connection.close', closeFields(error, methodId))
    if (isSilent || isLeaving) this.end()
    this.proceed()
  }

  tick(): void {
    const { session } = this
    if (this.#isSocketLost && !session?.isThrottled) this.destroy()
    const seconds = session?.terms.heartbeatSeconds ?? 0
    if (seconds > 0 && (this.#parts.ticks + this.id) % Math.max(seconds >> 1, 1) === 0) this.#write(HEARTBEAT)
    session?.tick()
    // The client cannot time out while the broker is not reading, or with heartbeats off.
    if (this.isStalled || this.#isSocketLost || (session && seconds === 0)) return
    if (++this.#silentTicks <= (session ? 2 * seconds : HANDSHAKE_TICKS_MAX)) return
    const reason = session ? `missed heartbeats, timeout: ${seconds} s` : 'the handshake has timed out'
    this.#parts.log.info({ peer: this.address, reason }, 'closed an AMQP connection')
    this.destroy()
  }

  /** Sends the outstanding confirms and replies, and then `connection.close`. */
  override finish(): Promise<void> {
    const close = async (): Promise<void> => {
      await this.session?.finish()
      // As in RabbitMQ, a shutdown counts as a failed delivery of the unacknowledged messages.
      this.#endSession(this.#phase, 'channelClosed')
      this.fail(
        new AmqpError('CONNECTION_FORCED', "broker forced connection closure with reason 'shutdown'"),
        0,
        'abandon',
      )
      await new Promise((resolve) => this.#parts.broker.queues.whenStored(resolve))
    }
    void this.exclusive(close())
    return super.finish()
  }

  override end(): void {
    this.#endSession('ended', 'abandon')
    super.end()
  }

  /** Closes the connection at once. The requeued messages do not count as failed deliveries. */
  abort(): void {
    this.#endSession('ended', 'abandon')
    this.destroy()
  }

  protected override get isStalled(): boolean {
    return this.#isWaiting || this.session?.isFull === true || !this.memory.isGranted
  }

  protected override get partialRequestBytes(): number {
    return this.#frames.restBytes
  }

  /** Whether the broker awaits more data, also within a large message: a client that stops there holds memory. */
  protected override waitsForPeer(): boolean {
    return super.waitsForPeer() || (!this.isStalled && this.memory.expectedBytes > 0)
  }

  override get requestBeganMs(): number | undefined {
    return this.isStalled || this.#isSocketLost ? undefined : super.requestBeganMs
  }

  protected override received(chunk: Buffer): void {
    if (this.session) this.#silentTicks = 0
    this.#frames.push(chunk)
  }

  protected override copyUnhandledInput(): void {
    this.#frames.hold()
  }

  protected override releaseInputBuffers(): void {
    this.#frames.clear()
  }

  override isBackedUp(bytesMax?: number): boolean {
    return !this.#isSocketLost && super.isBackedUp(bytesMax)
  }

  /** Whether to keep the connection after its socket closes, so that reconnecting cannot bypass the send quota. */
  protected override outlastsSocket(): boolean {
    this.#isSocketLost = this.session?.isThrottled === true
    if (this.#isSocketLost) this.session?.window.close()
    return this.#isSocketLost
  }

  protected override closed(): void {
    this.#endSession('ended', 'channelClosed')
  }

  protected override handleNext(): boolean {
    if (this.session?.runNext()) return true
    if (this.#phase === 'leaving' && !this.#isWaiting && this.session?.isIdle !== false)
      void this.#pauseUntil(this.#confirmClose(), CLOSE)
    if (this.isStalled || !this.#nextFrame()) return false
    const { payload, type } = this.#frames
    const id = type === METHOD_FRAME ? methodIdOf(payload) : 0
    this.countRequest(payload.end - payload.at)
    try {
      if (!this.#handshake) this.#handleProtocolHeader()
      else if (this.#phase === 'running') this.#handleFrame(this.#handshake, id)
      else if (this.#phase === 'closing' && (id === CLOSE || id === CLOSE_OK)) {
        if (id === CLOSE) this.send('connection.close-ok')
        this.end()
      }
    } catch (error) {
      this.fail(refusalOf(error, this.#parts.log), id)
    }
    return true
  }

  #nextFrame(): boolean {
    try {
      if (this.#phase !== 'ended' && this.#frames.next()) return true
    } catch (error) {
      // Framing is lost, so close without waiting for the client's `close-ok`.
      this.fail(refusalOf(error, this.#parts.log), 0)
      this.end()
    }
    if (this.#phase === 'ended') this.releaseInputBuffers()
    this.#frames.payload.set()
    return false
  }

  /** Picks the AMQP version by the protocol header. An unknown header gets the 0-9-1 header in reply (§4.2.2). */
  #handleProtocolHeader(): void {
    const { at, buffer, end } = this.#frames.payload
    const newer = [SASL_HEADER, AMQP_HEADER].find((header) => header.compare(buffer, at, end) === 0)
    this.#frames.expectsProtocolHeader = false
    if (newer) void this.#pauseUntil(this.#passToAmqp10(newer), 0)
    else if (PROTOCOL_HEADER.compare(buffer, at, end) === 0)
      this.#handshake = new Handshake(this.#parts, this, this.#socket.tls)
    else {
      this.#write(PROTOCOL_HEADER)
      const isTls = buffer[at] === 0x16
      throw new AmqpError(
        'FRAME_ERROR',
        isTls
          ? 'the client uses TLS, but this port has no certificate. Set tlsServerCertPath and tlsServerKeyPath'
          : `the client does not use AMQP 0-9-1 or 1.0: it began with 0x${buffer.toString('hex', at, end)}`,
      )
    }
  }

  #passToAmqp10(header: Buffer): Promise<void> {
    return this.#amqp10.use((gateway) => {
      if (this.#phase === 'running')
        gateway.accept(this.handOver(Buffer.concat([header, this.#frames.unread()])))
    })
  }

  #handleFrame(handshake: Handshake, id: number): void {
    const { channel, payload, type } = this.#frames
    const isOfChannels = type >= METHOD_FRAME && type <= BODY_FRAME
    if (isOfChannels && channel > 0 && this.session) this.session.frame(this.#frames)
    else if (type === METHOD_FRAME && channel === 0) {
      const work = this.#handleMethod(handshake, readMethod(payload))
      // Like RabbitMQ, report method id 0 for a refused login.
      if (work) void this.#pauseUntil(work, id === idOf('connection.start-ok') ? 0 : id)
    } else if (!isOfChannels && type !== HEARTBEAT_FRAME)
      throw new AmqpError('FRAME_ERROR', `type ${type}: unknown_frame`)
    else if (isOfChannels || channel > 0)
      throw new AmqpError('UNEXPECTED_FRAME', `type ${type} on channel ${channel}`)
  }

  #handleMethod(handshake: Handshake, method: Method): Promise<void> | undefined {
    const { session } = this
    if (method.name === 'connection.close') this.#phase = 'leaving'
    else if (session && method.name === 'connection.update-secret')
      return session.updateSecret(method.newSecret.toString())
    else if (method.name !== handshake.expected)
      throw new AmqpError(
        'CHANNEL_ERROR',
        `unexpected method in connection state ${session ? 'running' : 'starting'}`,
      )
    else if (method.name === 'connection.start-ok') return handshake.start(method)
    else if (method.name === 'connection.open') return this.#open(handshake, method.virtualHost)
    else if (method.name === 'connection.tune-ok') {
      handshake.tune(method)
      this.#frames.bytesMax = handshake.frameBytesMax
    }
    return undefined
  }

  async #open(handshake: Handshake, host: string): Promise<void> {
    const login = await handshake.enterVhost(host)
    if (this.#phase !== 'running') return
    const [group, replay] = [this.#parts.amqp.vhostDirectory.otherGroupOf(host), handshake.takeReplay(host)]
    if (group !== undefined)
      return this.#parts.passed.proxyAfterHandshake(group, this.#socket, () =>
        this.#phase === 'running' ? this.handOver(Buffer.concat([replay, this.#frames.unread()])) : undefined,
      )
    this.session = new OpenSession(this.#parts, this, handshake, login, host)
    this.#silentTicks = 0
    this.send('connection.open-ok')
  }

  async #confirmClose(): Promise<void> {
    if (this.session) {
      await this.session.finish()
      for (const work of this.#endSession(this.#phase, 'channelClosed')) await work
      await whenChangesStored(this.#parts.broker)
    }
    this.send('connection.close-ok')
    // Keep the socket open, because the Go client reports an error if the broker closes it first.
    if (this.#phase === 'leaving') this.#endSession('closing', 'channelClosed')
  }

  async #pauseUntil(work: Promise<void>, id: number): Promise<void> {
    this.#isWaiting = true
    try {
      await work
    } catch (error) {
      this.fail(refusalOf(error, this.#parts.log), id)
    }
    this.#isWaiting = false
    this.proceed()
  }

  #endSession(phase: Phase, verdict: SettleAction): Promise<void>[] {
    const { session } = this
    this.#phase = phase
    this.#silentTicks = 0
    this.session = undefined
    return session?.end(verdict) ?? []
  }

  #write(frame: Buffer): void {
    if (this.#phase === 'ended') return
    this.output.append(frame)
    this.markDirty()
  }
}
