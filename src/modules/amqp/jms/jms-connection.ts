import { ANONYMOUS, type HostLogin, type Proof } from '../../../access/host-login.ts'
import { isBusy, messageOf } from '../../../base/errors.ts'
import type { Connection } from '../../../base/host.ts'
import { PeerConnection } from '../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import { checkEntry, logInAt, whenServing } from '../connections/host-entry.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { DEFAULT_HOST } from '../model/types/definitions.ts'
import { JmsClient } from './client/jms-client.ts'
import type { ClientPeer, JmsParts } from './model/parts.ts'
import { Refusal, refusalOf } from './model/refusal.ts'
import type { Greeting } from './model/requests.ts'

const HANDSHAKE_TICKS_MAX = 10

interface FrameSplitter {
  readonly restBytes: number
  push(chunk: Buffer): void
  hold(): void
  clear(): void
}

/** The login, the timeouts and the end of a connection. A subclass has the frames, and calls `start` in its constructor. */
export abstract class JmsConnection<Token> extends PeerConnection implements ClientPeer<Token> {
  /** Set from the login on. */
  client: JmsClient<Token> | undefined
  readonly parts: JmsParts
  protected abstract readonly splitter: FrameSplitter
  protected readonly socket: Connection
  /** Seconds that the client may be silent. 0: any time. Undefined: the handshake has a fixed time. */
  protected silentTicksMax: number | undefined
  /** Seconds until the login, without `silentTicksMax`. */
  protected loginTicksMax: number = HANDSHAKE_TICKS_MAX
  /** Whether nothing may be read or written any more. */
  protected isOver = false
  #lateTicks = 0

  constructor(link: PeerLink, parts: JmsParts) {
    super(link)
    this.parts = parts
    this.socket = link.connection
  }

  abstract answer(tokens: readonly Token[], refusal: Refusal | undefined): void

  /** As `PeerConnection.handleNext`. An error goes to `fail`. */
  protected abstract handleFrame(): boolean

  /** Tells the client why the connection ends. */
  protected abstract sendEnd(refusal: Refusal): void

  /** Called each second, for heartbeats. */
  protected abstract beat(): void

  get isTls(): boolean {
    return this.socket.tls !== undefined
  }

  fail(error: unknown): void {
    if (this.isOver) return
    const { log } = this.parts
    const refusal = this.client?.refusalOf(error) ?? refusalOf(error, log)
    log[refusal.reason === 'unavailable' ? 'info' : 'warn'](
      { peer: this.address, protocol: this.parts.access.protocol, reason: refusal.message },
      'closed a connection',
    )
    this.sendEnd(refusal)
    this.end()
  }

  tick(): void {
    if (this.isOver) {
      if (++this.#lateTicks > HANDSHAKE_TICKS_MAX) this.destroy()
      return
    }
    this.beat()
    this.client?.tick()
    const ticksMax = this.silentTicksMax ?? (this.client ? 0 : this.loginTicksMax)
    // while the broker does not read, the client is not late
    if (ticksMax > 0 && !this.isHeldBack && ++this.#lateTicks > ticksMax)
      this.fail(
        new Refusal('unavailable', this.client ? `no data for ${ticksMax} s` : 'the handshake has timed out'),
      )
  }

  /** A fan-out takes a buffer for each subscriber. Without this, the memory budget would close them. */
  override markDirty(): void {
    super.markDirty()
    this.sendIfNearlyFull()
  }

  /** Sends the outstanding answers first. */
  override finish(): Promise<void> {
    this.client?.window.close()
    this.client?.refuse(undefined, new Refusal('unavailable', 'the broker is shutting down'))
    return super.finish()
  }

  override end(): void {
    this.#leave()
    super.end()
  }

  abort(): void {
    this.#leave()
    this.destroy()
  }

  override get requestBeganMs(): number | undefined {
    return this.isHeldBack ? undefined : super.requestBeganMs
  }

  /** Handles no further frame until the work has ended. Its error goes to `fail`. */
  hold(work: Promise<unknown>): void {
    void this.exclusive(work.catch((error) => this.fail(error)))
  }

  /** Like ActiveMQ, a broker without users accepts any name and password. */
  protected async logIn(proof: Proof | undefined): Promise<HostLogin> {
    const login = await logInAt(
      this.parts,
      this,
      this.parts.accounts.isOpen ? ANONYMOUS : (proof ?? ANONYMOUS),
      'connect',
    )
    if (!login)
      throw new Refusal(
        'security',
        'the user name or the password is wrong. The log of the broker has details',
      )
    return login
  }

  /**
   * Sets `client`, unless another group has the virtual host.
   * @param replay returns the client's handshake and the unread bytes for that group, whose gateway must leave out
   *   the replies that the client already has (`isFromGroup`)
   * @returns undefined if the connection was passed on, or has ended
   */
  protected async enter(
    login: HostLogin,
    greeting: Greeting,
    replay: () => Buffer,
  ): Promise<JmsClient<Token> | undefined> {
    const { broker, passed } = this.parts
    if (broker.role.isSlave) throw new Refusal('unavailable', 'this broker is a slave; connect to its master')
    await whenServing(broker, this)
    if (this.isOver) return undefined
    const host =
      greeting.host && broker.feature(amqpModel).hostDirectory.has(greeting.host)
        ? greeting.host
        : DEFAULT_HOST
    checkEntry(broker, login, host, 'connect')
    const group = broker.feature(amqpModel).hostDirectory.elsewhere(host)
    const ending = group === undefined && JmsClient.displace(this.parts, login, { ...greeting, host })
    if (ending) return ending.then(() => this.enter(login, greeting, replay))
    try {
      if (group === undefined) this.client = new JmsClient(this.parts, this, login, { ...greeting, host })
      else
        await passed.passOpened(group, this.socket, () => (this.isOver ? undefined : this.handOver(replay())))
    } catch (error) {
      throw isBusy(error) ? new Refusal('unavailable', messageOf(error)) : error
    }
    this.#lateTicks = 0
    return this.client
  }

  protected override received(chunk: Buffer): void {
    if (this.isOver) return
    if (this.silentTicksMax !== undefined) this.#lateTicks = 0
    this.splitter.push(chunk)
  }

  protected override get restBytes(): number {
    return this.splitter.restBytes
  }

  protected override keepRest(): void {
    this.splitter.hold()
  }

  protected override dropRest(): void {
    this.splitter.clear()
  }

  protected override handleNext(): boolean {
    try {
      if (!this.isOver && !this.client?.isEnded) return this.handleFrame()
    } catch (error) {
      this.fail(error)
    }
    this.dropRest()
    return false
  }

  protected override closed(): void {
    this.#leave()
  }

  #leave(): void {
    this.isOver = true
    this.#lateTicks = 0
    this.client?.end()
  }
}
