import { MqError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { ContentMemory } from '../../connections/content-memory.ts'
import { HostDenial } from '../../model/access/host-permit.ts'
import { Channel, OverQuota } from '../channel/channel.ts'
import { ChannelOutput } from '../channel/channel-output.ts'
import type { Session } from '../channel/session.ts'
import type { Verdict } from '../channel/unacked.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import { BODY_FRAME, HEADER_FRAME, METHOD_FRAME } from '../codec/frames.ts'
import { idOf, methodIdOf, nameOf, readMethod } from '../codec/methods.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { dispatch } from '../methods/dispatch.ts'
import type { Handled } from '../methods/handler.ts'
import { Backlog, type Command } from './backlog.ts'
import { IncomingMessage } from './incoming-message.ts'
import { closeFields, refusalOf } from './refusal.ts'

const [PUBLISH, ACK, CONSUME] = [idOf('basic.publish'), idOf('basic.ack'), idOf('basic.consume')]
const [CLOSE, CLOSE_OK] = [idOf('channel.close'), idOf('channel.close-ok')]

/** Pauses before a command is repeated. */
const BUSY_MS = 5
const BLOCKED_MS = 500

const EXPECTED: Readonly<Record<number, string>> = {
  [METHOD_FRAME]: 'expected method frame, got non method frame instead',
  [HEADER_FRAME]: 'expected content header for class 60, got non content header frame instead',
  [BODY_FRAME]: 'expected content body, got non content body frame instead',
}

/** The connection of a channel. */
export interface InputOwner extends Session {
  readonly memory: ContentMemory
  /** Called when a wait has ended. The owner calls `runNext` until that returns false. */
  wake(input: ChannelInput): void
  countBacklog(bytes: number): void
  /** Called when a channel begins to wait for the disk, and without a reason when that ends. */
  countBlocked(reason: string | undefined): void
  /** Closes the connection if its user may no longer have it. */
  checkLogin(): void
  /** Frees the number of a channel. */
  remove(number: number): void
  fail(error: AmqpError, methodId: number): void
}

/**
 * Turns the frames of a channel into commands, and runs them in order. While one waits for the store, a quota or disk
 * space, later ones wait as copies, and the other channels continue.
 */
export class ChannelInput {
  readonly channel: Channel
  readonly #owner: InputOwner
  #incoming: IncomingMessage | undefined
  /** Undefined while it is empty. */
  #backlog: Backlog | undefined
  /** The command that runs. It never rejects. */
  work: Promise<void> | undefined
  /** Set while the first command of the backlog waits for its next attempt. */
  #timer: Timer | undefined
  #isBlocked = false
  /** Whether the send quota has caused the last pause. */
  #wasOverQuota = false
  /** Whether the client has sent `channel.close`, and has no reply yet. */
  #owesCloseOk = false

  constructor(owner: InputOwner, number: number) {
    this.#owner = owner
    this.channel = new Channel(owner, number)
  }

  get isIdle(): boolean {
    return !this.work && !this.#backlog
  }

  /** Whether messages wait for the send quota. */
  get isThrottled(): boolean {
    return this.#wasOverQuota && this.#backlog !== undefined && !this.work
  }

  frame(type: number, payload: WireReader): void {
    const expected = this.#incoming?.expectedFrame ?? METHOD_FRAME
    const ownId = type === METHOD_FRAME ? methodIdOf(payload) : 0
    const id = expected === METHOD_FRAME ? ownId : PUBLISH
    try {
      if (!this.channel.isOpen) this.#whileClosing(ownId)
      else if (type !== expected) throw new AmqpError('UNEXPECTED_FRAME', EXPECTED[expected] ?? '')
      else if (id === PUBLISH) this.#assemble(type, payload)
      else {
        if (id === CLOSE) this.#owesCloseOk = true
        this.#accept(id, payload)
      }
    } catch (error) {
      this.#fail(error, id)
    }
  }

  /** Runs the first command of the backlog. @returns false if there is none, or if it must still wait */
  runNext(): boolean {
    const backlog = this.#backlog
    if (!backlog || this.work || this.#timer) return false
    const { command, id } = backlog.first
    if (!this.#attempt(id, command) || !this.#backlog) return true
    this.#setBlocked(undefined)
    this.#owner.countBacklog(-backlog.shift())
    if (backlog.bytes === 0) this.#backlog = undefined
    return true
  }

  tick(isUserChanged: boolean): void {
    const { consuming, isOpen } = this.channel
    if (!consuming || !isOpen) return
    try {
      // an acknowledgement may wait in the backlog
      if (!this.#isBlocked) consuming.checkTimeouts()
      if (isUserChanged)
        for (const { queue } of consuming.consumers.values())
          this.#owner.permit.require('read', 'queue', queue.name)
    } catch (error) {
      this.#fail(error, error instanceof HostDenial ? CONSUME : 0)
    }
  }

  /** Drops the waiting commands, and frees all that the channel holds. It sends nothing. @returns as `Deliveries.close` */
  end(verdict: Verdict): Promise<void> | undefined {
    this.channel.isOpen = false
    const releasing = this.channel.release(verdict)
    this.#incoming?.clear(true)
    this.#timer?.cancel()
    this.#setBlocked(undefined)
    this.#owner.countBacklog(-(this.#backlog?.bytes ?? 0))
    this.#backlog = undefined
    this.work = undefined
    return releasing
  }

  #assemble(type: number, payload: WireReader): void {
    this.#incoming ??= new IncomingMessage(this.#owner.memory)
    const incoming = this.#incoming
    const { maxMessageSize } = this.#owner.parts.broker.settings
    if (type === METHOD_FRAME) {
      payload.skip(4)
      incoming.begin(payload)
    } else if (
      type === HEADER_FRAME ? incoming.addHeader(payload, maxMessageSize) : incoming.addBody(payload)
    ) {
      this.#accept(PUBLISH, incoming)
      incoming.clear()
    }
  }

  #accept(id: number, command: Command): void {
    if (this.isIdle && this.#attempt(id, command)) return
    this.#backlog ??= new Backlog()
    this.#owner.countBacklog(this.#backlog.add(id, command))
  }

  /** @returns false if the command must be repeated */
  #attempt(id: number, command: Command): boolean {
    try {
      if (command instanceof WireReader) this.#handle(id, command)
      else this.channel.publish(command)
    } catch (error) {
      this.#wasOverQuota = id === PUBLISH && error instanceof OverQuota
      if (this.#pauseFor(error)) return false
      this.#fail(error, id)
    }
    return true
  }

  #handle(id: number, payload: WireReader): void {
    const work = this.#begin(id, payload)
    if (work) this.work = this.#await(work, id)
  }

  #begin(id: number, payload: WireReader): Handled {
    if (id === ACK) {
      payload.skip(4)
      return this.channel.settle(payload.longlong(), (payload.octet() & 1) === 1, 'ack')
    }
    const method = readMethod(new WireReader(payload.buffer, payload.at, payload.end))
    return id === CLOSE ? this.#close() : dispatch(this.channel, method.name, method)
  }

  async #await(work: Promise<void>, id: number): Promise<void> {
    try {
      await work
    } catch (error) {
      this.#fail(error, id)
    }
    this.work = undefined
    this.#owner.wake(this)
  }

  /** @returns whether the error passes by itself */
  #pauseFor(error: unknown): boolean {
    if (!(error instanceof MqError) || (error.kind !== 'busy' && error.kind !== 'notWritable')) return false
    if (error.kind === 'notWritable') this.#setBlocked(error.message)
    // a quota may be raised in the meantime
    const busyMs = error instanceof OverQuota ? Math.min(error.waitMs, BLOCKED_MS) : BUSY_MS
    this.#timer = this.#owner.parts.broker.host.clock.after(
      error.kind === 'busy' ? busyMs : BLOCKED_MS,
      () => {
        this.#timer = undefined
        this.#owner.wake(this)
      },
    )
    return true
  }

  #setBlocked(reason: string | undefined): void {
    if (this.#isBlocked === (reason !== undefined)) return
    this.#isBlocked = !this.#isBlocked
    this.#owner.countBlocked(reason)
  }

  async #close(): Promise<void> {
    const { channel } = this
    const releasing = channel.release('channelClosed')
    if (releasing) await releasing
    await channel.stored()
    if (!channel.isOpen) return
    channel.send('channel.close-ok')
    this.end('channelClosed')
    this.#owner.remove(channel.number)
  }

  /** After an error, all frames are dropped until the client confirms the end. */
  #whileClosing(id: number): void {
    const { number } = this.channel
    if (id === CLOSE) new ChannelOutput(this.#owner, number).send('channel.close-ok')
    else if (id === CLOSE_OK) this.#owner.remove(number)
  }

  #fail(error: unknown, id: number): void {
    const { parts, peer, permit } = this.#owner
    const refusal = refusalOf(error, parts.log)
    if (error instanceof HostDenial) this.#owner.checkLogin()
    if (!this.channel.isOpen) return
    if (error instanceof HostDenial) permit.audit(nameOf(id), error.subject, '', 'refused')
    if (refusal.closesConnection) this.#owner.fail(refusal, id)
    else {
      parts.log.info({ peer: peer.address, reason: refusal.message }, 'closed an AMQP channel')
      this.channel.send('channel.close', closeFields(refusal, id))
      if (this.#owesCloseOk) this.channel.send('channel.close-ok')
      this.end('channelClosed')
      this.#owner.wake(this)
    }
  }
}
