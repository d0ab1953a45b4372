import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { ClientType, Code, type Message } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { timeOf } from '#ternmq/modules/rocketmq/grpc/codec/times.ts'
import { parseReceiptHandle } from '#ternmq/modules/rocketmq/grpc/receive/receipt-handle.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { draw } from '../draw.ts'
import { GrpcLink } from './grpc-link.ts'
import { type GrpcStage, INVISIBLE_MS, watch } from './grpc-stage.ts'
import type { Receipt } from './receipt-ledger.ts'

/** `popped` has simple consumers, and the others have push consumers. */
export const GROUPS = ['popped', 'pushed', 'ordered'] as const

type Group = (typeof GROUPS)[number]

const POLLING_MS = 2000
const RETRY_MS = 100

/** A slow handler needs more than the invisible time. */
const SLOW_MS = INVISIBLE_MS + 1000

/** The broker's clock has whole milliseconds. */
const ROUNDING_MS = 1

interface Held extends Receipt {
  /** When the receive began. The broker has taken the message after that. */
  readonly askedMs: number
  /** Whether it was received after the faults. Then each call with its handle must succeed. */
  readonly isCalm: boolean
  receiptHandle: string
}

/** A member of a group. Its handlers are quick or slow, or fail. */
export class Consumer {
  readonly #stage: GrpcStage
  readonly #machine: ClientMachine
  readonly #link: GrpcLink
  readonly #group: Group
  readonly #names: Readonly<Record<'group' | 'topic', { readonly name: string }>>
  #receiveCount = 0

  constructor(stage: GrpcStage, machine: ClientMachine, group: Group) {
    this.#stage = stage
    this.#machine = machine
    this.#link = new GrpcLink(stage, machine.host)
    this.#group = group
    this.#names = { group: { name: group }, topic: { name: group === 'ordered' ? 'Order' : 'Plain' } }
  }

  async run(): Promise<void> {
    const { group, topic } = this.#names
    const clientType = this.#group === 'popped' ? ClientType.SIMPLE_CONSUMER : ClientType.PUSH_CONSUMER
    await this.#link.start({ clientType, subscription: { group, subscriptions: [{ topic }] } })
    for (;;) {
      const all = await this.#receive()
      if (this.#group === 'ordered') void watch(this.#stage, this.#handleInOrder(all))
      else for (const held of all) void watch(this.#stage, this.#handle(held))
    }
  }

  async #receive(): Promise<Held[]> {
    const { clock, isCalm } = this.#stage
    const askedMs = clock.monoMs()
    const { code, how, responses } = await this.#link.call('ReceiveMessage', {
      ...{ group: this.#names.group, messageQueue: { topic: this.#names.topic } },
      ...{ batchSize: 1 + randomBelow(this.#machine.random, 8), longPollingTimeout: timeOf(POLLING_MS) },
      ...(this.#group === 'popped' ? { invisibleDuration: timeOf(INVISIBLE_MS) } : { autoRenew: true }),
      attemptId: this.#attemptId,
    })
    // as the Java client does, so that the broker stops renewing a response that has not arrived
    if (how === 'complete') this.#receiveCount++
    if (code !== Code.OK && code !== Code.MESSAGE_NOT_FOUND) await this.#link.pause(500)
    return responses.flatMap(({ message }) => (message ? this.#note(message, { askedMs, isCalm }) : []))
  }

  get #attemptId(): string {
    return `${this.#link.clientId}-${this.#receiveCount}`
  }

  #note({ body, systemProperties, topic }: Message, receive: Pick<Held, 'askedMs' | 'isCalm'>): Held {
    const { clock, hasLost, ledger, log, receipts, tally } = this.#stage
    const group = this.#group
    const {
      deliveryAttempt: attempt = 0,
      queueId,
      queueOffset = 0,
      receiptHandle = '',
    } = systemProperties ?? {}
    log.info({ group, id: systemProperties?.messageId, attempt, receiptHandle }, 'DELIVERED')
    // `receipts` checks the attempts
    const sent = ledger.deliver(
      group,
      { text: body.toString(), topic: topic?.name ?? '', reconsumeTimes: 0 },
      clock.monoMs(),
    )
    if (group === 'ordered' && !hasLost()) ledger.deliverInOrder(`Order/${queueId}`, queueOffset)
    const heldUntilMs = receive.askedMs + INVISIBLE_MS - ROUNDING_MS
    // as in RocketMQ, the attempts of a FIFO message begin again if a smaller pop has left it out
    const rank = group === 'ordered' ? parseReceiptHandle(receiptHandle).popTimeMs : attempt
    const held = { ...receive, sent, rank, receiptHandle, heldUntilMs, isAcknowledged: false }
    receipts.add(group, held, clock.monoMs())
    tally.add(`${group} received ${sent.kind}`)
    return held
  }

  async #handleInOrder(all: readonly Held[]): Promise<void> {
    if (all.length > 0 && this.#machine.happens(0.1)) await this.#link.pause(SLOW_MS)
    // the broker also repeats acknowledged messages that follow an open one
    let isFinal = true
    for (const held of all) isFinal = await this.#acknowledge(held, isFinal)
  }

  async #handle(held: Held): Promise<void> {
    const isPush = this.#group === 'pushed'
    const way = held.rank > 2 ? 'quick' : draw(this.#machine.random, { quick: 7, slow: 2, failing: 1 })
    if (way === 'failing' || (isPush && held.sent.isPoison)) {
      this.#stage.ledger.fail(this.#group, held.sent)
      if (isPush) await this.#changeInvisible(held, RETRY_MS)
      return
    }
    if (way === 'slow') {
      if (!isPush && !(await this.#changeInvisible(held, 2 * INVISIBLE_MS))) return
      await this.#link.pause(SLOW_MS)
    }
    if (await this.#acknowledge(held, true)) this.#stage.tally.add(`${way} handler of ${this.#group}`)
  }

  /** @returns whether the message must not come again */
  async #acknowledge(held: Held, isFinal: boolean): Promise<boolean> {
    const { receiptHandle, sent } = held
    sent.handledBy.add(this.#group)
    // a kill during this call can free an ordered queue without moving its offset
    if (this.#group === 'ordered') held.heldUntilMs = 0
    const request = { ...this.#names, entries: [{ messageId: sent.id, receiptHandle }] }
    const { code } = await this.#insist(held, () => this.#link.call('AckMessage', request))
    held.isAcknowledged = isFinal && code === Code.OK
    return held.isAcknowledged
  }

  /** @returns whether the new time certainly applies. A change of an outdated handle succeeds without effect */
  async #changeInvisible(held: Held, invisibleMs: number): Promise<boolean> {
    const { clock } = this.#stage
    const untilMs = clock.monoMs() + invisibleMs - ROUNDING_MS
    const request = {
      ...this.#names,
      receiptHandle: held.receiptHandle,
      invisibleDuration: timeOf(invisibleMs),
    }
    held.heldUntilMs = Math.min(held.heldUntilMs, untilMs)
    const { code, isRepeated, responses } = await this.#insist(held, () =>
      this.#link.call('ChangeInvisibleDuration', request),
    )
    if (code !== Code.OK || isRepeated || clock.monoMs() >= held.heldUntilMs) return false
    held.heldUntilMs = untilMs
    held.receiptHandle = responses[0]?.receiptHandle ?? ''
    return true
  }

  /** Repeats a call until it succeeds or its handle has expired, as push consumers do. */
  async #insist<Result extends { readonly code: number | undefined }>(
    { isCalm, sent: { id } }: Held,
    call: () => Promise<Result>,
  ): Promise<Result & { isRepeated: boolean }> {
    for (let isRepeated = false; ; isRepeated = true) {
      const result = await call()
      const { code } = result
      this.#stage.log.info({ group: this.#group, id, code }, 'HANDLE USED')
      assert(!isCalm || code === Code.OK, `I34: the handle of ${id} for ${this.#group} got the code ${code}`)
      if (code !== undefined && code < Code.TOO_MANY_REQUESTS) return { ...result, isRepeated }
      await this.#link.pause(1000)
    }
  }
}
