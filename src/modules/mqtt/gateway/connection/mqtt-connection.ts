import type { Connection } from '../../../../base/host.ts'
import type { Timed } from '../../../../base/timing-wheel.ts'
import { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import { type Reply, writeReply } from '../codec/acks.ts'
import { type Connect, connack, readConnect, readVersion } from '../codec/connect.ts'
import { MqttError, protocolViolationError } from '../codec/mqtt-error.ts'
import { CONNECT, headerOf, PACKET_BYTES_MAX, PacketSplitter, type ProtocolLevel } from '../codec/packets.ts'
import { Device } from './device.ts'
import { connackProperties, logIn, negotiateOptions } from './handshake.ts'
import { PacketInput } from './packet-input.ts'
import type { MqttParts, MqttPeer } from './parts.ts'
import { isOutage, lastPacket, NOT_STORED_ERROR, refusalOf, SHUTDOWN_ERROR } from './refusal.ts'

/** The size limit of CONNECT: enough for a will and a password of the largest size. */
const CONNECT_BYTES_MAX = 256 * 1024

/** The time limit from accepting a connection to sending CONNACK. */
const HANDSHAKE_MS_MAX = 30_000

/** The time limit for a closing connection to send its last acknowledgements, and for the client to read them. */
const CLOSING_MS_MAX = 10_000

/** A connection's phase. `closing`: handles no more packets, and waits for the store. `ended`: sends nothing either. */
type Phase = 'new' | 'connecting' | 'connected' | 'closing' | 'ended'

/** An MQTT client's connection. It handles the handshake, the keep-alive and closing. */
export class MqttConnection extends PeerConnection implements MqttPeer, Timed {
  readonly parts: MqttParts
  readonly socket: Connection
  level: ProtocolLevel = 4
  packetBytesMax = PACKET_BYTES_MAX
  dueTick = 0
  readonly #packets = new PacketSplitter(this.input)
  #phase: Phase = 'new'
  /** Handles the packets after CONNECT. Set while the connection has a session. */
  #input: PacketInput | undefined
  /** Monotonic time at which the client last sent data. */
  #lastReceivedMs = 0
  #lastPacket: Buffer | undefined
  #finished: Promise<void> | undefined

  constructor(link: PeerLink, parts: MqttParts) {
    super(link)
    this.parts = parts
    this.socket = link.connection
    this.#packets.bytesMax = CONNECT_BYTES_MAX
    this.#packets.expectsConnect = true
    parts.mqtt.sessions.wheel.set(this, HANDSHAKE_MS_MAX)
    this.start()
  }

  get device(): Device | undefined {
    return this.#input?.device
  }

  get isEnding(): boolean {
    return this.#phase === 'closing' || this.#phase === 'ended'
  }

  send(reply: Reply | undefined): void {
    if (reply === undefined || this.#phase === 'ended') return
    writeReply(this.output, reply)
    this.markDirty()
  }

  /** Flushes output early if memory is low, or a fan-out's buffers could exceed the budget and close subscribers. */
  override markDirty(): void {
    super.markDirty()
    this.sendIfNearlyFull()
  }

  proceed(): void {
    this.handleMore()
  }

  close(error?: MqttError): void {
    if (this.isEnding) return
    if (error) {
      const { counters, log } = this.parts
      const fields = { peer: this.address, clientId: this.device?.clientId, reason: error.message }
      counters.closed[error.reason] = (counters.closed[error.reason] ?? 0) + 1
      if (error !== SHUTDOWN_ERROR) log.info(fields, `closed an MQTT connection: ${error.reason}`)
      this.#lastPacket = lastPacket(this, error, this.#phase === 'connected')
    }
    this.#detachSession('closing', error && isOutage(error) ? 'shutdown' : 'lost')
    this.parts.mqtt.sessions.wheel.set(this, CLOSING_MS_MAX)
    this.#finished = super.finish()
  }

  /** Closes the connection at once, because of the broker rather than the client. */
  abort(): void {
    this.#detachSession('ended', 'shutdown')
    this.destroy()
  }

  override async finish(): Promise<void> {
    this.close(SHUTDOWN_ERROR)
    await this.#finished
  }

  override end(): void {
    this.send(this.#lastPacket)
    this.#detachSession('ended', 'shutdown')
    super.end()
  }

  /** Called at the connection's deadline. Packets do not reschedule the timer; this call does. */
  onDeadline(): void {
    if (this.#phase === 'connected') this.#checkKeepAlive()
    else if (this.#phase === 'new')
      this.close(new MqttError('keepAliveTimeout', 'the client has sent no CONNECT'))
    else if (this.isEnding) this.destroy()
    else this.close(new MqttError('serverUnavailable', 'the login has timed out'))
  }

  override get requestBeganMs(): number | undefined {
    return this.#input?.isLost ? undefined : super.requestBeganMs
  }

  override isBackedUp(bytesMax?: number): boolean {
    return !this.#input?.isLost && super.isBackedUp(bytesMax)
  }

  /** Whether to pause reading, because too many packets wait. A partly read packet is finished first. */
  protected override get isStalled(): boolean {
    return this.#input?.isFull === true && this.partialRequestBytes === 0
  }

  protected override get partialRequestBytes(): number {
    return this.#packets.restBytes
  }

  protected override received(chunk: Buffer): void {
    this.#lastReceivedMs = this.lastActiveMs
    this.#packets.push(chunk)
  }

  protected override copyUnhandledInput(): void {
    this.#packets.hold()
  }

  protected override releaseInputBuffers(): void {
    this.#packets.clear()
  }

  /** Keeps handling waiting packets: a client may close its socket right after its last messages and DISCONNECT. */
  protected override outlastsSocket(): boolean {
    const input = this.#input
    if (!input || input.isIdle) return false
    input.isLost = true
    input.device.window.close()
    return true
  }

  protected override closed(): void {
    this.#detachSession('ended', 'lost')
    this.parts.mqtt.sessions.wheel.cancel(this)
  }

  protected override handleNext(): boolean {
    const input = this.#input
    try {
      if (input?.runNext() || this.#readNext()) return true
      if (input?.isLost && input.isIdle) this.destroy()
    } catch (error) {
      this.close(refusalOf(error, this.parts.log))
    }
    return false
  }

  #readNext(): boolean {
    if (this.isStalled || !this.#packets.next()) return false
    const { reader } = this.parts
    const header = this.#packets.open(reader)
    this.countRequest(reader.end - reader.at)
    if (this.#input) this.#input.accept(header, reader)
    else {
      this.#phase = 'connecting'
      const version = readVersion(reader)
      this.level = version.level
      if (this.level > 3 && header !== headerOf(CONNECT))
        throw protocolViolationError('the first byte of CONNECT has flags')
      const connecting = this.#connect(readConnect(reader, version))
      void this.exclusive(connecting.catch((error) => this.close(refusalOf(error, this.parts.log))))
    }
    return true
  }

  async #connect(connect: Connect): Promise<void> {
    const { broker } = this.parts
    this.packetBytesMax = Math.min(connect.properties.maximumPacketSize ?? PACKET_BYTES_MAX, PACKET_BYTES_MAX)
    const terms = negotiateOptions(this.parts, connect)
    const permit = await logIn(this, connect, terms.clientId)
    if (this.isEnding) return
    const device = new Device(this, connect, terms, permit)
    this.#input = new PacketInput(device)
    if (!(await new Promise((resolve) => broker.queues.whenStored(resolve)))) throw NOT_STORED_ERROR
    if (this.isEnding) return
    this.#phase = 'connected'
    this.#packets.bytesMax = terms.packetBytesMax
    this.#lastReceivedMs = broker.host.clock.monoMs()
    this.#checkKeepAlive()
    this.send(connack(this.level, 'success', connackProperties(connect, terms), device.client.isResumed))
    device.client.resume()
  }

  #checkKeepAlive(): void {
    const { host } = this.parts.broker
    const { sessions } = this.parts.mqtt
    const seconds = this.device?.keepAliveSeconds ?? 0
    const silentMsMax = seconds * 10 * this.parts.settings.mqttKeepAlivePercent
    const nowMs = host.clock.monoMs()
    if (this.#mayHaveUnreadInput) this.#lastReceivedMs = nowMs
    const leftMs = this.#lastReceivedMs + silentMsMax - nowMs
    if (silentMsMax === 0) sessions.wheel.cancel(this)
    else if (leftMs > 0) sessions.wheel.set(this, leftMs)
    else
      this.close(new MqttError('keepAliveTimeout', `the client has exceeded its keep-alive of ${seconds} s`))
  }

  /** Whether the broker waits for the store or for memory, so that the keep-alive must not count against the client. */
  get #mayHaveUnreadInput(): boolean {
    if (this.isStalled || this.#input?.isLost || this.inFlightCount > 0) return true
    return (this.partialRequestBytes > 0 || this.room?.isEmpty === false) && !this.waitsForPeer()
  }

  #detachSession(phase: Phase, cause: 'lost' | 'shutdown'): void {
    const input = this.#input
    this.#phase = phase
    this.#input = undefined
    if (!input) return
    input.end()
    input.device.window.close()
    input.device.client.end(cause)
    if (input.isLost) this.destroy()
  }
}
