import { MqError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { ContentMemory } from '../../connections/content-memory.ts'
import { VhostDenial } from '../../model/access/vhost-permit.ts'
import { Channel, OverQuota } from '../channel/channel.ts'
import { ChannelOutput } from '../channel/channel-output.ts'
import type { Session } from '../channel/session.ts'
import type { SettleAction } from '../channel/unacked.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import { BODY_FRAME, HEADER_FRAME, METHOD_FRAME } from '../codec/frames.ts'
import { idOf, methodIdOf, nameOf, readMethod } from '../codec/methods.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { dispatch } from '../methods/dispatch.ts'
import type { HandlerResult } from '../methods/handler.ts'
import { type Command, CommandBacklog } from './backlog.ts'
import { IncomingMessage } from './incoming-message.ts'
import { closeFields, refusalOf } from './refusal.ts'

const [PUBLISH, ACK, CONSUME] = [idOf('basic.publish'), idOf('basic.ack'), idOf('basic.consume')]
const [CLOSE, CLOSE_OK] = [idOf('channel.close'), idOf('channel.close-ok')]

/** The delays before a command is retried: while the store is busy, and while it is not writable. */
const BUSY_RETRY_MS = 5
const BLOCKED_RETRY_MS = 500

const UNEXPECTED_FRAME_TEXTS: Readonly<Record<number, string>> = {
  [METHOD_FRAME]: 'expected method frame, got non method frame instead',
  [HEADER_FRAME]: 'expected content header for class 60, got non content header frame instead',
  [BODY_FRAME]: 'expected content body, got non content body frame instead',
}

/** What a `ChannelInput` needs from its connection. */
export interface InputOwner extends Session {
  readonly memory: ContentMemory
  /** Called when a channel can continue. The connection then calls `runNext` until it returns false. */
  wake(input: ChannelInput): void
  countBacklog(bytes: number): void
  /** Called with a reason when a channel is blocked by the disk, and with undefined when it is unblocked. */
  countBlocked(reason: string | undefined): void
  /** Closes the connection if its user has lost access to the virtual host. */
  checkLogin(): void
  /** Removes a closed channel, so that its number can be reused. */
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
  /** The waiting commands. Undefined if there are none. */
  #backlog: CommandBacklog | undefined
  /** The command that is running. The promise never rejects. */
  work: Promise<void> | undefined
  /** Set while the oldest waiting command is paused before a retry. */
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
      if (!this.channel.isOpen) this.#handleWhileClosing(ownId)
      else if (type !== expected)
        throw new AmqpError('UNEXPECTED_FRAME', UNEXPECTED_FRAME_TEXTS[expected] ?? '')
      else if (id === PUBLISH) this.#assembleMessage(type, payload)
      else {
        if (id === CLOSE) this.#owesCloseOk = true
        this.#runOrEnqueue(id, payload)
      }
    } catch (error) {
      this.#fail(error, id)
    }
  }

  /** Runs the oldest waiting command. @returns false if there is none, or if it must still wait */
  runNext(): boolean {
    const backlog = this.#backlog
    if (!backlog || this.work || this.#timer) return false
    const { command, id } = backlog.first
    if (!this.#tryCommand(id, command) || !this.#backlog) return true
    this.#setBlocked(undefined)
    this.#owner.countBacklog(-backlog.shift())
    if (backlog.bytes === 0) this.#backlog = undefined
    return true
  }

  tick(isUserChanged: boolean): void {
    const { consuming, isOpen } = this.channel
    if (!consuming || !isOpen) return
    try {
      // Skip the timeouts while the channel is blocked, because an acknowledgement may be in the backlog.
      if (!this.#isBlocked) consuming.checkTimeouts()
      if (isUserChanged)
        for (const { queue, subscription } of consuming.consumers.values()) {
          this.#owner.permit.require('read', 'queue', queue.name)
          subscription.rescan?.()
        }
    } catch (error) {
      this.#fail(error, error instanceof VhostDenial ? CONSUME : 0)
    }
  }

  /**
   * Drops the waiting commands and frees the channel, without sending. @returns a promise if that takes several turns
   */
  end(verdict: SettleAction): Promise<void> | undefined {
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

  #assembleMessage(type: number, payload: WireReader): void {
    this.#incoming ??= new IncomingMessage(this.#owner.memory)
    const incoming = this.#incoming
    const { maxMessageSize } = this.#owner.parts.broker.settings
    if (type === METHOD_FRAME) {
      payload.skip(4)
      incoming.begin(payload)
    } else if (
      type === HEADER_FRAME ? incoming.addHeader(payload, maxMessageSize) : incoming.addBody(payload)
    ) {
      this.#runOrEnqueue(PUBLISH, incoming)
      incoming.clear()
    }
  }

  #runOrEnqueue(id: number, command: Command): void {
    if (this.isIdle && this.#tryCommand(id, command)) return
    this.#backlog ??= new CommandBacklog()
    this.#owner.countBacklog(this.#backlog.add(id, command))
  }

  /** Tries to run a command. @returns false if it must be retried */
  #tryCommand(id: number, command: Command): boolean {
    try {
      if (command instanceof WireReader) this.#handle(id, command)
      else this.channel.publish(command)
    } catch (error) {
      this.#wasOverQuota = id === PUBLISH && error instanceof OverQuota
      if (this.#scheduleRetry(error)) return false
      this.#fail(error, id)
    }
    return true
  }

  #handle(id: number, payload: WireReader): void {
    const work = this.#startMethod(id, payload)
    if (work) this.work = this.#pauseUntil(work, id)
  }

  #startMethod(id: number, payload: WireReader): HandlerResult {
    if (id === ACK) {
      payload.skip(4)
      return this.channel.settle(payload.longlong(), (payload.octet() & 1) === 1, 'ack')
    }
    const method = readMethod(new WireReader(payload.buffer, payload.at, payload.end))
    return id === CLOSE ? this.#close() : dispatch(this.channel, method.name, method)
  }

  async #pauseUntil(work: Promise<void>, id: number): Promise<void> {
    try {
      await work
    } catch (error) {
      this.#fail(error, id)
    }
    this.work = undefined
    this.#owner.wake(this)
  }

  /** Schedules a retry after a temporary error. @returns false for any other error */
  #scheduleRetry(error: unknown): boolean {
    if (!(error instanceof MqError) || (error.kind !== 'busy' && error.kind !== 'notWritable')) return false
    if (error.kind === 'notWritable') this.#setBlocked(error.message)
    // Cap the wait, because the quota may be raised in the meantime.
    const busyMs = error instanceof OverQuota ? Math.min(error.waitMs, BLOCKED_RETRY_MS) : BUSY_RETRY_MS
    this.#timer = this.#owner.parts.broker.host.clock.after(
      error.kind === 'busy' ? busyMs : BLOCKED_RETRY_MS,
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

  /** Drops all frames after a channel error, until the client sends `channel.close-ok`. */
  #handleWhileClosing(id: number): void {
    const { number } = this.channel
    if (id === CLOSE) new ChannelOutput(this.#owner, number).send('channel.close-ok')
    else if (id === CLOSE_OK) this.#owner.remove(number)
  }

  #fail(error: unknown, id: number): void {
    const { parts, peer, permit } = this.#owner
    const refusal = refusalOf(error, parts.log)
    if (error instanceof VhostDenial) this.#owner.checkLogin()
    if (!this.channel.isOpen) return
    if (error instanceof VhostDenial) permit.audit(nameOf(id), error.subject, '', 'refused')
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
