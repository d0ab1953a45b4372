import type { Caller } from '../../../../access/caller.ts'
import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { outOfMemoryText } from '../../../../base/heap-budget.ts'
import type { ContentMemory } from '../../connections/content-memory.ts'
import { VhostPermit } from '../../model/access/vhost-permit.ts'
import type { ChannelFacts, ConnectionFacts, VhostConnection } from '../../model/types/clients.ts'
import { tableOf } from '../../model/types/table.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import { rotate } from '../channel/deliveries.ts'
import type { AmqpParts } from '../channel/session.ts'
import type { SettleAction } from '../channel/unacked.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import { type FrameReader, METHOD_FRAME } from '../codec/frames.ts'
import { readMethod } from '../codec/methods.ts'
import { ChannelInput, type InputOwner } from './channel-input.ts'
import { GetWindow } from './get-window.ts'
import type { AmqpPeer, Handshake } from './handshake.ts'

/** Reading pauses if the waiting commands exceed this size. A higher limit applies while the disk is full. */
const BACKLOG_BYTES_MAX = 256 * 1024
const BLOCKED_BACKLOG_BYTES_MAX = 8 * 1024 * 1024

/** The estimated size of a channel, for the memory budget. */
const CHANNEL_BYTES = 1536

export interface SessionPeer extends AmqpPeer {
  readonly memory: ContentMemory
  /** Makes the connection run its waiting commands, and resume reading. */
  proceed(): void
  fail(error: AmqpError, methodId: number): void
}

/** An open AMQP 0-9-1 connection in a virtual host, with its channels. */
export class OpenSession implements InputOwner, VhostConnection {
  readonly parts: AmqpParts
  readonly peer: SessionPeer
  readonly terms: Handshake
  readonly host: VirtualHost
  permit: VhostPermit
  readonly window: GetWindow = new GetWindow(this)
  readonly inputs = new Map<number, ChannelInput>()
  readonly #connectedMs: number
  /** Channels whose waiting commands can run again. */
  readonly #woken: ChannelInput[] = []
  #backlogBytes = 0
  #blockedCount = 0
  #isEnded = false

  /** Connects to the virtual host. @throws HostError */
  constructor(parts: AmqpParts, peer: SessionPeer, terms: Handshake, login: VhostLogin, host: string) {
    this.parts = parts
    this.peer = peer
    this.terms = terms
    this.host = parts.amqp.vhosts.connect(host, this)
    this.permit = new VhostPermit(login, this.host)
    this.#connectedMs = parts.broker.host.clock.nowMs()
  }

  get user(): string {
    return this.permit.login.name
  }

  get caller(): Caller {
    return this.permit.login.caller
  }

  get memory(): ContentMemory {
    return this.peer.memory
  }

  get isBlocked(): boolean {
    return this.#blockedCount > 0
  }

  /** Whether reading must pause. A message that has reserved its memory is still read to its end. */
  get isFull(): boolean {
    if (this.#backlogBytes === 0) return false
    const bytesMax = this.isBlocked ? BLOCKED_BACKLOG_BYTES_MAX : BACKLOG_BYTES_MAX
    return (
      this.#backlogBytes > bytesMax || (this.parts.budget.memory.isScarce && this.memory.expectedBytes === 0)
    )
  }

  /** Whether no channel has a running or waiting command. */
  get isIdle(): boolean {
    for (const input of this.inputs.values()) if (!input.isIdle) return false
    return true
  }

  get isThrottled(): boolean {
    return [...this.inputs.values()].some(({ isThrottled }) => isThrottled)
  }

  /** Passes a frame to its channel, which is not channel 0. @throws AmqpError */
  frame({ channel, payload, type }: FrameReader): void {
    const input = this.inputs.get(channel)
    if (input) input.frame(type, payload)
    else if (type !== METHOD_FRAME)
      throw new AmqpError('UNEXPECTED_FRAME', 'expected method frame, got non method frame instead')
    else if (readMethod(payload).name === 'channel.open') this.#open(channel)
    else throw new AmqpError('CHANNEL_ERROR', "expected 'channel.open'")
  }

  /** Runs one waiting command. @returns whether there was one */
  runNext(): boolean {
    const woken = this.#woken
    for (; woken.length > 0; woken.shift()) if (woken[0]?.runNext()) return true
    return false
  }

  checkLogin(): void {
    const { login } = this.permit
    if (!login.mayEnter(this.host.name)) this.forceClose(login.reasonForLeaving(this.host.name))
  }

  tick(): void {
    const isChanged = this.permit.takeChange()
    this.checkLogin()
    for (const input of this.inputs.values()) input.tick(isChanged)
  }

  /**
   * Handles `connection.update-secret`. As in RabbitMQ, a wrong password leaves the current login valid, and a bad
   * token closes the connection. @throws AmqpError
   */
  async updateSecret(password: string): Promise<void> {
    const { name, user } = this.permit.login
    const login = await this.terms.logIn({ user: name, password }, 'connection.update-secret')
    // An ended login has skipped messages, so it must not come back.
    if (!this.permit.login.isValid) return this.checkLogin()
    if (login?.name === name) this.permit.login = login
    else if (login || user?.token)
      throw new AmqpError('NOT_ALLOWED', 'the new secret must be a valid token of the same user')
    this.peer.send('connection.update-secret-ok')
  }

  /** Stops the deliveries, and resolves when the commands under way have their replies and confirms. */
  async finish(): Promise<void> {
    this.window.close()
    await Promise.allSettled(
      [...this.inputs.values()].flatMap(({ channel, work }) => [work, channel.stored()]),
    )
  }

  /** Closes all channels. @returns promises for the cleanup that needs several turns */
  end(verdict: SettleAction): Promise<void>[] {
    this.#isEnded = true
    this.window.close()
    const works = Array.from(this.inputs.values(), (input) => input.end(verdict))
    this.parts.amqp.vhosts.traffic.channelsClosed += this.inputs.size
    this.inputs.clear()
    return [...works, this.host.disconnect(this)].filter((work) => work !== undefined)
  }

  resumeConsumers(): void {
    for (const { channel } of this.inputs.values()) channel.consuming?.resume()
    rotate(this.inputs)
  }

  wake(input: ChannelInput): void {
    if (!input.isIdle) this.#woken.push(input)
    this.peer.proceed()
  }

  countBacklog(bytes: number): void {
    this.#backlogBytes += bytes
    this.peer.countMemory(bytes)
  }

  countBlocked(reason: string | undefined): void {
    const wasBlocked = this.isBlocked
    this.#blockedCount += reason === undefined ? -1 : 1
    if (this.isBlocked === wasBlocked || this.#isEnded || !this.terms.takesBlocked) return
    if (reason === undefined) this.peer.send('connection.unblocked')
    else this.peer.send('connection.blocked', { reason })
  }

  remove(number: number): void {
    if (this.inputs.delete(number)) this.parts.amqp.vhosts.traffic.channelsClosed++
    this.peer.chargeOf('consumers').count(-CHANNEL_BYTES)
  }

  fail(error: AmqpError, methodId: number): void {
    this.peer.fail(error, methodId)
  }

  forceClose(reason: string): void {
    this.fail(new AmqpError('CONNECTION_FORCED', reason), 0)
  }

  get login(): VhostLogin {
    return this.permit.login
  }

  checkTopic(topic: string, action: 'Pub' | 'Sub'): void {
    this.permit.checkTopic(topic, action)
  }

  facts(): ConnectionFacts {
    const { address, local, remote } = this.peer
    const { channelsMax, frameBytesMax, heartbeatSeconds, isTls, mechanism, properties } = this.terms
    return {
      name: `${address} -> ${local.host}:${local.port}`,
      host: this.host.name,
      user: this.permit.login.name,
      protocol: 'AMQP 0-9-1',
      ...{ mechanism, remote, local, isTls, heartbeatSeconds, frameBytesMax, channelsMax },
      isBlocked: this.isBlocked,
      connectedMs: this.#connectedMs,
      channelCount: this.inputs.size,
      clientProperties: tableOf(properties),
    }
  }

  *channels(): Iterable<ChannelFacts> {
    for (const { channel } of this.inputs.values()) if (channel.isOpen) yield channel.facts()
  }

  #open(number: number): void {
    const { channelsMax } = this.terms
    if (this.inputs.size >= channelsMax)
      throw new AmqpError(
        'NOT_ALLOWED',
        `number of channels opened (${this.inputs.size}) has reached the negotiated channel_max (${channelsMax})`,
      )
    const charge = this.peer.chargeOf('consumers')
    if (!charge.hasRoom) throw new AmqpError('RESOURCE_ERROR', outOfMemoryText('consumers'))
    charge.count(CHANNEL_BYTES)
    const input = new ChannelInput(this, number)
    this.inputs.set(number, input)
    this.parts.amqp.vhosts.traffic.channelsOpened++
    input.channel.send('channel.open-ok')
  }
}
