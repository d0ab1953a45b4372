import type { Connection } from '../../../../base/host.ts'
import { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import { AMQP_HEADER, SASL_HEADER } from '../../amqp10/codec/protocol-headers.ts'
import { ContentMemory } from '../../connections/content-memory.ts'
import { storedIn } from '../channel/channel.ts'
import type { AmqpParts } from '../channel/session.ts'
import type { Verdict } from '../channel/unacked.ts'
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

/** Seconds for the handshake at the beginning, and for that at the end. */
const HANDSHAKE_TICKS_MAX = 10

/** `leaving`: the client has sent `connection.close`, but its channels still work. `closing`: the broker waits for its end. */
type Phase = 'running' | 'leaving' | 'closing' | 'ended'

/** A connection of AMQP 0-9-1: its frames, channel 0, heartbeats and its end. */
export class AmqpConnection extends PeerConnection implements SessionPeer {
  readonly memory = new ContentMemory(this.input)
  /** Set while the connection is in a virtual host. */
  session: OpenSession | undefined
  readonly #parts: AmqpParts
  readonly #amqp10: LazyGateway
  readonly #socket: Connection
  readonly #frames = new FrameReader(this.memory)
  #handshake: Handshake | undefined
  #phase: Phase = 'running'
  /** Whether a method of channel 0 is under way. */
  #isWaiting = false
  /** Ticks since the last data. Without a session: since the handshake has begun. */
  #lateTicks = 0
  /** Whether the socket has closed while messages wait for a quota. */
  #isLost = false

  constructor(link: PeerLink, parts: AmqpParts, amqp10: LazyGateway) {
    super(link)
    this.#parts = parts
    this.#amqp10 = amqp10
    this.#socket = link.connection
    this.#frames.expectsProtocolHeader = true
    this.#frames.bytesMax = FIRST_FRAME_BYTES_MAX
    this.start()
  }

  send<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>): void {
    this.#write(methodFrame(0, name, fields))
  }

  proceed(): void {
    this.handleMore()
  }

  /** Sends `connection.close`, and waits for the client's reply. */
  fail(error: AmqpError, methodId: number, verdict: Verdict = 'channelClosed'): void {
    if (this.#phase === 'closing' || this.#phase === 'ended') return
    const isLeaving = this.#phase === 'leaving'
    // a client without the capability expects a silent end of a refused login
    const isSilent =
      !this.#handshake || (error.code === REPLY_CODES.ACCESS_REFUSED && !this.#handshake.takesLoginFailure)
    if (verdict !== 'abandon')
      this.#parts.log.warn({ peer: this.address, reason: error.message }, 'closed an AMQP connection')
    this.#leave('closing', verdict)
    if (!isSilent) this.send('connection.close', closeFields(error, methodId))
    if (isSilent || isLeaving) this.end()
    this.proceed()
  }

  tick(): void {
    const { session } = this
    if (this.#isLost && !session?.isThrottled) this.destroy()
    const seconds = session?.terms.heartbeatSeconds ?? 0
    if (seconds > 0 && (this.#parts.ticks + this.id) % Math.max(seconds >> 1, 1) === 0) this.#write(HEARTBEAT)
    session?.tick()
    // the broker does not read, so the client is not late
    if (this.isStalled || this.#isLost || (session && seconds === 0)) return
    if (++this.#lateTicks <= (session ? 2 * seconds : HANDSHAKE_TICKS_MAX)) return
    const reason = session ? `missed heartbeats, timeout: ${seconds} s` : 'the handshake has timed out'
    this.#parts.log.info({ peer: this.address, reason }, 'closed an AMQP connection')
    this.destroy()
  }

  /** Sends the outstanding confirms and replies, and then `connection.close`. */
  override finish(): Promise<void> {
    const close = async (): Promise<void> => {
      await this.session?.finish()
      // as in RabbitMQ, this counts as a failed delivery
      this.#leave(this.#phase, 'channelClosed')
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
    this.#leave('ended', 'abandon')
    super.end()
  }

  /** Closes at once, for a reason in the broker. */
  abort(): void {
    this.#leave('ended', 'abandon')
    this.destroy()
  }

  protected override get isStalled(): boolean {
    return this.#isWaiting || this.session?.isFull === true || !this.memory.isGranted
  }

  protected override get restBytes(): number {
    return this.#frames.restBytes
  }

  /** A client that stops between the frames of a large message holds memory. */
  protected override waitsForPeer(): boolean {
    return super.waitsForPeer() || (!this.isStalled && this.memory.expectedBytes > 0)
  }

  override get requestBeganMs(): number | undefined {
    return this.isStalled || this.#isLost ? undefined : super.requestBeganMs
  }

  protected override received(chunk: Buffer): void {
    if (this.session) this.#lateTicks = 0
    this.#frames.push(chunk)
  }

  protected override keepRest(): void {
    this.#frames.hold()
  }

  protected override dropRest(): void {
    this.#frames.clear()
  }

  override isBackedUp(bytesMax?: number): boolean {
    return !this.#isLost && super.isBackedUp(bytesMax)
  }

  /** To store the waiting messages at once would let a client avoid its quota by reconnecting. */
  protected override outlastsSocket(): boolean {
    this.#isLost = this.session?.isThrottled === true
    if (this.#isLost) this.session?.window.close()
    return this.#isLost
  }

  protected override closed(): void {
    this.#leave('ended', 'channelClosed')
  }

  protected override handleNext(): boolean {
    if (this.session?.runNext()) return true
    if (this.#phase === 'leaving' && !this.#isWaiting && this.session?.isIdle !== false)
      void this.#await(this.#confirmClose(), CLOSE)
    if (this.isStalled || !this.#nextFrame()) return false
    const { payload, type } = this.#frames
    const id = type === METHOD_FRAME ? methodIdOf(payload) : 0
    this.countRequest(payload.end - payload.at)
    try {
      if (!this.#handshake) this.#greet()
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
      // the client's reply cannot be found any more
      this.fail(refusalOf(error, this.#parts.log), 0)
      this.end()
    }
    if (this.#phase === 'ended') this.dropRest()
    this.#frames.payload.set()
    return false
  }

  /** The protocol header chooses the version. An unknown one gets that of 0-9-1 as its answer (§4.2.2). */
  #greet(): void {
    const { at, buffer, end } = this.#frames.payload
    const newer = [SASL_HEADER, AMQP_HEADER].find((header) => header.compare(buffer, at, end) === 0)
    this.#frames.expectsProtocolHeader = false
    if (newer) void this.#await(this.#passToAmqp10(newer), 0)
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
      // RabbitMQ names no method for a refused login
      if (work) void this.#await(work, id === idOf('connection.start-ok') ? 0 : id)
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
    const login = await handshake.enter(host)
    if (this.#phase !== 'running') return
    const [group, replay] = [this.#parts.amqp.hostDirectory.elsewhere(host), handshake.takeReplay(host)]
    if (group !== undefined)
      return this.#parts.passed.passOpened(group, this.#socket, () =>
        this.#phase === 'running' ? this.handOver(Buffer.concat([replay, this.#frames.unread()])) : undefined,
      )
    this.session = new OpenSession(this.#parts, this, handshake, login, host)
    this.#lateTicks = 0
    this.send('connection.open-ok')
  }

  async #confirmClose(): Promise<void> {
    if (this.session) {
      await this.session.finish()
      for (const work of this.#leave(this.#phase, 'channelClosed')) await work
      await storedIn(this.#parts.broker)
    }
    this.send('connection.close-ok')
    // the Go client reports an error if the broker closes the socket first
    if (this.#phase === 'leaving') this.#leave('closing', 'channelClosed')
  }

  async #await(work: Promise<void>, id: number): Promise<void> {
    this.#isWaiting = true
    try {
      await work
    } catch (error) {
      this.fail(refusalOf(error, this.#parts.log), id)
    }
    this.#isWaiting = false
    this.proceed()
  }

  #leave(phase: Phase, verdict: Verdict): Promise<void>[] {
    const { session } = this
    this.#phase = phase
    this.#lateTicks = 0
    this.session = undefined
    return session?.end(verdict) ?? []
  }

  #write(frame: Buffer): void {
    if (this.#phase === 'ended') return
    this.output.append(frame)
    this.markDirty()
  }
}
