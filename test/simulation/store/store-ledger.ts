import assert from 'node:assert/strict'
import type { AppendOutcome } from '#ternmq/store/append/pending-appends.ts'
import type { StoredMessage, TestStore } from '#ternmq/store/test-kit/test-store.ts'

/** A message and the result of its append, as known to the sender. */
export interface Sent {
  readonly topic: string
  readonly queueId: number
  readonly body: string
  readonly key: string
  readonly waits: boolean
  /** `found`: there was no response, but the message existed after a later start. */
  outcome: AppendOutcome | 'found' | undefined
  queueOffset: number
  physicalOffset: number
  /** Uptime of the machine at the response. */
  respondedMs: number
  /** Simulated time, including the time during which no process ran. */
  readonly sentMs: number
}

/** Data that the last crash may have lost. */
export interface Loss {
  /** Whether the machine lost power. A kill loses no message for which there was a response. */
  readonly isPowerLoss: boolean
  readonly isSync: boolean
  /** ASYNC_FLUSH: messages with a response before this time must be durable. */
  readonly fromMs: number
  /** ASYNC_FLUSH: messages before this log offset must be durable. */
  readonly durableEnd: number
  /** Whether a write to the log was short. A power loss can then tear a record by a few bytes. */
  readonly wasWriteShort?: boolean
}

/** No crash: nothing may be lost. */
export const noLoss: Loss = {
  isPowerLoss: false,
  isSync: true,
  fromMs: Number.POSITIVE_INFINITY,
  durableEnd: Number.POSITIVE_INFINITY,
}

/** Maximum size of a record without its body. */
const HEAD_BYTES_MAX = 200

/** Minimum time for which the store keeps a message. */
const KEPT_MS = 72 * 3_600_000

/** The messages that a store must have, recorded outside of it across all restarts. */
export class StoreLedger {
  #sent: Sent[] = []
  readonly #byBody = new Map<string, Sent>()
  /** Messages with a damaged record. They may be missing. */
  readonly damaged = new Set<Sent>()
  readonly #damagedQueues = new Set<string>()
  /** Log offsets of records without a response that were torn so slightly that they count as damaged. */
  readonly #torn = new Set<number>()
  /**
   * Offset of the wall clock at the last start, and time of the last start at which it had
   * increased.
   */
  #aheadMs = 0
  #clockJumpMs = Number.NEGATIVE_INFINITY
  /** Topic that was being deleted when the process crashed. Its messages may exist or not. */
  deletedTopic: string | undefined

  get sent(): readonly Sent[] {
    return this.#sent
  }

  /**
   * Called when a process starts. The store may misjudge the age of messages by the change of the
   * wall clock since the last start.
   */
  processStarts(aheadMs: number, nowMs: number): void {
    if (aheadMs > this.#aheadMs) this.#clockJumpMs = nowMs
    this.#aheadMs = aheadMs
  }

  /**
   * Called when the disk has damaged a message. It may be missing from now on, but no other one.
   */
  damage(sent: Sent): void {
    this.damaged.add(sent)
  }

  /** Called when the disk has lost a part of the log. All messages in this part may be missing. */
  damageBetween(from: number, end: number): void {
    for (const sent of this.#sent) {
      const { body, physicalOffset } = sent
      const sentEnd = physicalOffset + Buffer.byteLength(body) + HEAD_BYTES_MAX
      if (physicalOffset >= 0 && physicalOffset < end && sentEnd > from) this.damage(sent)
    }
  }

  /** Called when the disk has lost entries of a queue. No message may be missing. */
  damageQueue({ topic, queueId }: Queue): void {
    this.#damagedQueues.add(`${topic}/${queueId}`)
  }

  /** I15: a file is deleted only when all its messages are old enough. */
  checkExpired(minOffset: number, nowMs: number): void {
    for (const sent of this.#sent) {
      if (sent.physicalOffset < 0 || sent.physicalOffset >= minOffset) continue
      const isOld = nowMs - sent.sentMs >= KEPT_MS || this.#clockJumpMs >= sent.sentMs
      assert(isOld, `I15: ${describe(sent)} was deleted after ${nowMs - sent.sentMs} ms`)
    }
  }

  add(message: Pick<Sent, 'topic' | 'queueId' | 'body' | 'key' | 'waits' | 'sentMs'>): Sent {
    const sent: Sent = { ...message, outcome: undefined, queueOffset: -1, physicalOffset: -1, respondedMs: 0 }
    this.#sent.push(sent)
    this.#byBody.set(sent.body, sent)
    return sent
  }

  /** Removes a message that the store has refused. */
  remove(sent: Sent): void {
    this.#sent = this.#sent.filter((other) => other !== sent)
    this.#byBody.delete(sent.body)
  }

  forgetTopic(topic: string): void {
    this.#keep((sent) => sent.topic !== topic)
  }

  /**
   * Compares all messages of a store with the expected ones after a start. Then expects exactly the
   * messages found.
   */
  async checkStart(test: TestStore, queues: readonly Queue[], loss: Loss): Promise<void> {
    const stored = await this.#readAll(test, queues, loss)
    let firstLost: Sent | undefined
    let lastKept = -1
    for (const sent of this.#sent) {
      const found = stored.get(sent)
      if (found) {
        this.#checkPlace(sent, found)
        lastKept = Math.max(lastKept, found.physicalOffset)
      } else if (this.#isExpected(sent, test.store.log.minOffset)) {
        assert(mayBeLost(sent, loss), `I1: ${describe(sent)} is lost`)
        if (!firstLost || sent.physicalOffset < firstLost.physicalOffset) firstLost = sent
      }
    }
    if (firstLost)
      assert(
        firstLost.physicalOffset > lastKept,
        `I1: ${describe(firstLost)} is lost, but the later record at ${lastKept} is kept`,
      )
    this.#keep((sent) => stored.has(sent) || this.damaged.has(sent))
    this.deletedTopic = undefined
  }

  async #readAll(test: TestStore, queues: readonly Queue[], loss: Loss): Promise<Map<Sent, StoredMessage>> {
    const stored = new Map<Sent, StoredMessage>()
    for (const place of queues) {
      const name = `${place.topic}/${place.queueId}`
      const queue = test.store.queues.existing(place.topic, place.queueId)
      const records = queue ? await test.records(place.topic, place.queueId) : []
      this.#checkQueue(records, place, queue, (offset) => {
        const at = queue?.entrySync(offset)?.physicalOffset ?? -1
        if (loss.isPowerLoss && loss.wasWriteShort && at >= loss.durableEnd) this.#torn.add(at)
        return this.#torn.has(at)
      })
      for (const { body, ...rest } of records) {
        const sent = this.#byBody.get(body)
        assert(sent, `I3: unknown message in ${name} at ${rest.queueOffset}: ${short(body)}`)
        assert(!stored.has(sent), `I3: ${short(body)} is stored twice`)
        stored.set(sent, { body, ...rest })
      }
    }
    return stored
  }

  /**
   * Whether there was a response that the message is stored, and it was not deleted or damaged
   * since.
   */
  #isExpected(sent: Sent, minOffset: number): boolean {
    if (sent.outcome === undefined || sent.outcome === 'notWritable') return false
    return sent.physicalOffset >= minOffset && !this.damaged.has(sent) && sent.topic !== this.deletedTopic
  }

  /**
   * Reads a queue from an offset while the store runs, and compares the messages with the expected
   * ones.
   */
  async checkRead(test: TestStore, { topic, queueId }: Queue, from: number, isSync: boolean): Promise<void> {
    const queue = test.store.queues.existing(topic, queueId)
    if (!queue) return
    const records = await test.records(topic, queueId, Math.max(from, queue.localStart))
    const there = new Map(records.map((record) => [record.queueOffset, record.body]))
    const { minOffset } = test.store.log
    for (const { queueOffset, body } of records) {
      const sent = this.#byBody.get(body)
      assert(sent, `I3: unknown message in ${topic}/${queueId} at ${queueOffset}: ${short(body)}`)
      assert.deepEqual(
        [sent.topic, sent.queueId],
        [topic, queueId],
        `I3: ${short(body)} is in ${topic}/${queueId}`,
      )
      assert.notEqual(sent.outcome, 'notWritable', `I12: ${describe(sent)} was refused, but is stored`)
    }
    for (const sent of this.#sent) {
      if (sent.topic !== topic || sent.queueId !== queueId || sent.queueOffset < from) continue
      if (sent.physicalOffset < minOffset || this.damaged.has(sent)) continue
      const isConfirmed = sent.outcome === 'found' || (sent.outcome === 'stored' && (sent.waits || !isSync))
      if (isConfirmed)
        assert.equal(there.get(sent.queueOffset), sent.body, `I1: ${describe(sent)} cannot be read`)
    }
  }

  #checkPlace(sent: Sent, found: StoredMessage): void {
    assert.notEqual(sent.outcome, 'notWritable', `I12: ${describe(sent)} was refused, but is stored`)
    if (sent.outcome === undefined) {
      sent.outcome = 'found'
      sent.queueOffset = found.queueOffset
      sent.physicalOffset = found.physicalOffset
      return
    }
    const { queueOffset, physicalOffset } = found
    assert.deepEqual(
      { queueOffset, physicalOffset },
      { queueOffset: sent.queueOffset, physicalOffset: sent.physicalOffset },
      `I2: the place of ${describe(sent)} has changed`,
    )
    if (sent.outcome === 'flushTimeout' || !sent.waits) sent.outcome = 'found'
  }

  /**
   * I2: a queue has all offsets from its minimum to its maximum, except those of damaged messages.
   */
  #checkQueue(
    records: readonly StoredMessage[],
    { topic, queueId }: Queue,
    queue: { readonly localStart: number; readonly maxOffset: number } | undefined,
    isTorn: (queueOffset: number) => boolean,
  ): void {
    const offsets = new Set(records.map(({ queueOffset }) => queueOffset))
    assert.equal(offsets.size, records.length, `I2: ${topic}/${queueId} has an offset twice`)
    for (const { body } of records) {
      const sent = this.#byBody.get(body)
      if (sent)
        assert.deepEqual(
          [sent.topic, sent.queueId],
          [topic, queueId],
          `I3: ${short(body)} is in ${topic}/${queueId}`,
        )
    }
    if (!queue) return
    const gone = new Set(
      [...this.damaged]
        .filter((sent) => sent.topic === topic && sent.queueId === queueId)
        .map(({ queueOffset }) => queueOffset),
    )
    // if the first page of a queue is lost, its minimum is unknown and may include expired messages
    const from = this.#damagedQueues.has(`${topic}/${queueId}`) ? Math.min(...offsets) : queue.localStart
    for (let offset = from; offset < queue.maxOffset; offset++)
      assert(
        offsets.has(offset) || gone.has(offset) || isTorn(offset),
        `I2: ${topic}/${queueId} has no message at ${offset}, but ranges from ${queue.localStart} to ${queue.maxOffset}`,
      )
  }

  #keep(isKept: (sent: Sent) => boolean): void {
    this.#sent = this.#sent.filter((sent) => {
      if (isKept(sent)) return true
      this.#byBody.delete(sent.body)
      this.damaged.delete(sent)
      return false
    })
  }
}

export interface Queue {
  readonly topic: string
  readonly queueId: number
}

function mayBeLost(sent: Sent, { isPowerLoss, isSync, fromMs, durableEnd }: Loss): boolean {
  if (!isPowerLoss) return false
  if (isSync) return sent.outcome === 'flushTimeout' || (sent.outcome === 'stored' && !sent.waits)
  return sent.respondedMs >= fromMs && sent.physicalOffset >= durableEnd
}

function describe({ topic, queueId, queueOffset, physicalOffset, outcome, body }: Sent): string {
  return `${short(body)} (${topic}/${queueId} at ${queueOffset}, log offset ${physicalOffset}, result: ${outcome})`
}

function short(body: string): string {
  return body.length > 30 ? `${body.slice(0, 30)}...` : body
}
