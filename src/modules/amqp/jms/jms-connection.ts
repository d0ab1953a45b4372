import { ANONYMOUS, type VhostLogin } from '../../../access/vhost-login.ts'
import type { LoginProof } from '../../../auth/login.ts'
import { isBusy, messageOf } from '../../../base/errors.ts'
import type { Connection } from '../../../base/host.ts'
import { PeerConnection } from '../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import { certifiedProofOf, checkVhostAccess, logInPeer, whenServing } from '../connections/vhost-access.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { DEFAULT_VHOST } from '../model/types/definitions.ts'
import { JmsClient } from './client/jms-client.ts'
import type { ClientPeer, JmsParts } from './model/parts.ts'
import { Refusal, refusalOf } from './model/refusal.ts'
import type { HandshakeInfo } from './model/requests.ts'

const HANDSHAKE_TICKS_MAX = 10

interface FrameSplitter {
  readonly restBytes: number
  push(chunk: Buffer): void
  hold(): void
  clear(): void
}

/** Base class for JMS and STOMP connections: login, timeouts and closing. A subclass's constructor calls `start`. */
export abstract class JmsConnection<Token> extends PeerConnection implements ClientPeer<Token> {
  /** Set once the client has logged in and opened a virtual host. */
  client: JmsClient<Token> | undefined
  readonly parts: JmsParts
  protected abstract readonly splitter: FrameSplitter
  protected readonly socket: Connection
  /** How many seconds the client may be silent. 0: no limit. Undefined: only the login timeout applies. */
  protected silentTicksMax: number | undefined
  /** The login timeout in seconds, used while `silentTicksMax` is undefined. */
  protected loginTicksMax: number = HANDSHAKE_TICKS_MAX
  /** Whether nothing may be read or written any more. */
  protected isOver = false
  #silentTicks = 0

  constructor(link: PeerLink, parts: JmsParts) {
    super(link)
    this.parts = parts
    this.socket = link.connection
  }

  abstract answer(tokens: readonly Token[], refusal: Refusal | undefined): void

  /** Handles the next complete frame, and returns whether there was one. An error goes to `fail`. */
  protected abstract handleFrame(): boolean

  /** Sends the client the reason why the connection is closed. */
  protected abstract sendEnd(refusal: Refusal): void

  /** Called each second to send heartbeats. */
  protected abstract tickHeartbeat(): void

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
      if (++this.#silentTicks > HANDSHAKE_TICKS_MAX) this.destroy()
      return
    }
    this.tickHeartbeat()
    this.client?.tick()
    const ticksMax = this.silentTicksMax ?? (this.client ? 0 : this.loginTicksMax)
    // The client cannot time out while the broker is not reading.
    if (ticksMax > 0 && !this.isHeldBack && ++this.#silentTicks > ticksMax)
      this.fail(
        new Refusal('unavailable', this.client ? `no data for ${ticksMax} s` : 'the handshake has timed out'),
      )
  }

  /** Schedules a flush, or flushes now if memory is low, so that a large fan-out does not exceed the budget. */
  override markDirty(): void {
    super.markDirty()
    this.sendIfNearlyFull()
  }

  /** Sends the outstanding replies, and then closes the connection. */
  override finish(): Promise<void> {
    this.client?.window.close()
    this.client?.refuse(undefined, new Refusal('unavailable', 'the broker is shutting down'))
    return super.finish()
  }

  override end(): void {
    this.#endClient()
    super.end()
  }

  abort(): void {
    this.#endClient()
    this.destroy()
  }

  override get requestBeganMs(): number | undefined {
    return this.isHeldBack ? undefined : super.requestBeganMs
  }

  /** Pauses frame handling until `work` has ended. If `work` rejects, the connection fails. */
  hold(work: Promise<unknown>): void {
    void this.exclusive(work.catch((error) => this.fail(error)))
  }

  /** Like ActiveMQ, a broker without users accepts any name and password. */
  protected async logIn(proof: LoginProof | undefined): Promise<VhostLogin> {
    const login = await logInPeer(
      this.parts,
      this,
      this.parts.accounts.hasOnlyGuest
        ? ANONYMOUS
        : (proof ?? certifiedProofOf(this.parts, this) ?? ANONYMOUS),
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
   * Opens the virtual host and sets `client`, or forwards the connection to the group that has the virtual host.
   * @param replay returns the client's handshake and unread bytes for that group, which must omit the replies that the
   * client already has (`isFromGroup`)
   * @returns undefined if the connection was forwarded or has closed
   */
  protected async enterVhost(
    login: VhostLogin,
    greeting: HandshakeInfo,
    replay: () => Buffer,
  ): Promise<JmsClient<Token> | undefined> {
    const { broker, passed } = this.parts
    if (broker.role.isSlave) throw new Refusal('unavailable', 'this broker is a slave; connect to its master')
    await whenServing(broker, this)
    if (this.isOver) return undefined
    const host =
      greeting.host && broker.feature(amqpModel).vhostDirectory.has(greeting.host)
        ? greeting.host
        : DEFAULT_VHOST
    checkVhostAccess(broker, login, host, 'connect')
    const group = broker.feature(amqpModel).vhostDirectory.otherGroupOf(host)
    const ending = group === undefined && JmsClient.closeDuplicate(this.parts, login, { ...greeting, host })
    if (ending) return ending.then(() => this.enterVhost(login, greeting, replay))
    try {
      if (group === undefined) this.client = new JmsClient(this.parts, this, login, { ...greeting, host })
      else
        await passed.proxyAfterHandshake(group, this.socket, () =>
          this.isOver ? undefined : this.handOver(replay()),
        )
    } catch (error) {
      throw isBusy(error) ? new Refusal('unavailable', messageOf(error)) : error
    }
    this.#silentTicks = 0
    return this.client
  }

  protected override received(chunk: Buffer): void {
    if (this.isOver) return
    if (this.silentTicksMax !== undefined) this.#silentTicks = 0
    this.splitter.push(chunk)
  }

  protected override get partialRequestBytes(): number {
    return this.splitter.restBytes
  }

  protected override copyUnhandledInput(): void {
    this.splitter.hold()
  }

  protected override releaseInputBuffers(): void {
    this.splitter.clear()
  }

  protected override handleNext(): boolean {
    try {
      if (!this.isOver && !this.client?.isEnded) return this.handleFrame()
    } catch (error) {
      this.fail(error)
    }
    this.releaseInputBuffers()
    return false
  }

  protected override closed(): void {
    this.#endClient()
  }

  #endClient(): void {
    this.isOver = true
    this.#silentTicks = 0
    this.client?.end()
  }
}
