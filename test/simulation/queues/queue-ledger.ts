import assert from 'node:assert/strict'
import { type Backlogs, HALVES } from './topology.ts'

export interface Sent {
  /** Its index in the ledger. */
  readonly text: string
  readonly channel: number
  readonly routingKey: 'shared' | 'plain'
  readonly priority: number
  isConfirmed: boolean
}

/** What is known about a message in one queue. Times are those of `QueueLedger.tick`. */
interface Receipt {
  readonly firstAt: number
  cameUnflagged: boolean
  removedAt: number
}

/** The view of one channel on one queue. */
export interface Reading {
  received(text: string, isRedelivered: boolean): void
  /** Called when the transaction with its acknowledgement is committed. */
  removed(text: string): void
}

/** What the clients of `topology.ts` have seen (I37 to I41). The brokers can be simulated or real. */
export class QueueLedger {
  readonly sent: Sent[] = []
  deliveryCount = 0
  repeatCount = 0
  removalCount = 0
  readonly #receipts = { plain: new Map<string, Receipt>(), work: new Map<string, Receipt>() }
  readonly #hasLost: () => boolean
  #time = 0

  /** @param hasLost whether the settings have allowed a fault to take the end of the log */
  constructor(hasLost = (): boolean => false) {
    this.#hasLost = hasLost
  }

  get confirmedCount(): number {
    return this.sent.filter(({ isConfirmed }) => isConfirmed).length
  }

  /** Returns a number that is higher than all before. */
  tick(): number {
    return ++this.#time
  }

  /** Each message is published once, so that all repetitions are the broker's. */
  add(channel: number, routingKey: Sent['routingKey']): Sent {
    const { length } = this.sent
    const sent = {
      text: String(length),
      channel,
      routingKey,
      priority: Number(length % 5 === 0),
      isConfirmed: false,
    }
    this.sent.push(sent)
    return sent
  }

  /**
   * A delivery can arrive after its own repetition on another channel. So only what happened before this call, or on
   * this channel, is surely earlier. The channel must then store something, which a deposed leader cannot.
   */
  reading(queue: 'plain' | 'work'): Reading {
    const receipts = this.#receipts[queue]
    const beganAt = this.tick()
    const seen = new Map<string, 'received' | 'removed'>()
    const checkOrder = this.#orderIn(queue)
    return {
      received: (text, isRedelivered) => {
        const receipt = receipts.get(text) ?? {
          firstAt: this.tick(),
          cameUnflagged: false,
          removedAt: Number.POSITIVE_INFINITY,
        }
        const isRepeated = receipt.cameUnflagged || receipt.firstAt < beganAt || seen.has(text)
        const isRemoved = seen.get(text) === 'removed' || (receipt.removedAt < beganAt && !this.#hasLost())
        assert(isRedelivered || !isRepeated, `I38: ${queue} repeats ${text} without the flag`)
        assert(!isRemoved, `I41: ${text} has returned to ${queue}`)
        const sent = this.#sentAs(text)
        if (!isRedelivered) checkOrder(sent)
        this.deliveryCount++
        if (receipts.has(text)) this.repeatCount++
        receipt.cameUnflagged ||= !isRedelivered
        receipts.set(text, receipt)
        seen.set(text, 'received')
      },
      removed: (text) => {
        const receipt = receipts.get(text) ?? assert.fail()
        assert(receipt.removedAt > this.#time || this.#hasLost(), `I41: ${text} has left ${queue} twice`)
        receipt.removedAt = this.tick()
        seen.set(text, 'removed')
        this.removalCount++
      },
    }
  }

  /** Called when the other queues are empty. */
  check({ dead, kept, moved }: Backlogs): void {
    const stored = new Set(kept)
    for (const { isConfirmed, routingKey, text } of this.sent) {
      assert(!isConfirmed || routingKey === 'plain' || stored.has(text), `I37: kept has lost ${text}`)
      assert(
        !(isConfirmed || stored.has(text)) || this.#receipts.plain.has(text),
        `I37: plain has lost ${text}`,
      )
    }
    const all = kept.map((text) => this.#sentAs(text))
    const levels = [1, 0].map((level) => all.filter(({ priority }) => priority === level))
    assert(
      levels.flat().every((sent, index) => sent === all[index]),
      'I39: kept ignores a priority',
    )
    for (const level of levels) level.forEach(this.#orderIn('kept'))

    const rejected = new Set(
      moved.filter((text) => !Number.isFinite(this.#receipts.work.get(text)?.removedAt) || this.#hasLost()),
    )
    checkSame('dead', dead, kept)
    checkSame(
      'moved',
      moved,
      kept.flatMap((text) => (rejected.has(text) ? text : HALVES.map((half) => text + half))),
    )
  }

  #sentAs(text: string): Sent {
    return this.sent[Number(text)] ?? assert.fail(`I3: ${text} was never sent`)
  }

  /** Returns a check that the messages of each publishing channel ascend. */
  #orderIn(queue: string): (sent: Sent) => void {
    const lasts = new Map<number, number>()
    return ({ channel, text }) => {
      const last = lasts.get(channel) ?? -1
      assert(Number(text) > last, `I39: ${queue} has ${text} after ${last}`)
      lasts.set(channel, Number(text))
    }
  }
}

function checkSame(queue: string, found: readonly string[], expected: readonly string[]): void {
  const left = new Set(expected)
  for (const text of found) assert(left.delete(text), `I40: ${queue} has one ${text} too many`)
  assert(left.size === 0, `I40: ${queue} lacks ${[...left].slice(0, 5)}`)
}
