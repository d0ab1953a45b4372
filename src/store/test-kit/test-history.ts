import assert from 'node:assert/strict'
import type { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import type { AppendOutcome } from '../append/pending-appends.ts'
import type { QueueEntry } from '../consume-queue/queue-entry.ts'
import type { TestMessage, TestStore } from './test-store.ts'

/** A message that a scenario has appended, and the result reported before its process died. */
export interface Sent {
  readonly topic: string
  readonly queueId: number
  readonly body: string
  readonly count: number
  readonly keys: string
  readonly waitsForDisk: boolean
  outcome: AppendOutcome | undefined
  queueOffset: number
  physicalOffset: number
  /** Monotonic time of the result. */
  answeredMs: number
  /** Whether its topic was deleted afterwards, and that call has returned; undefined if the call was under way. */
  isDeleted: boolean | undefined
}

/** Which messages a power loss may remove, in addition to those without a reported result. */
export interface Allowance {
  /** Acknowledged messages may be missing at the end of the log if they were answered at this time or later. */
  readonly lossFromMs: number
  /** Whether all acknowledged messages must exist: the process was killed, or the mode is SYNC_FLUSH. */
  readonly isAll: boolean
  /** Whether messages with the result 'flushTimeout', and those that did not wait for the disk, must exist too. */
  readonly isUnconfirmedToo: boolean
  /** Offset of a damaged record of the log, the only one that may be missing. */
  readonly damagedAt?: number | undefined
}

interface Place {
  readonly queueOffset: number
  readonly physicalOffset: number
}

/** Records everything done to a store, over several restarts, to compare it with the store's content. */
export class History {
  readonly sent = new Map<string, Sent>()
  /** Whether a deletion of expired files has begun. */
  hasRetentionBegun = false

  /** Appends within the current turn. */
  append(test: TestStore, disk: FaultyDisk, message: TestMessage): void {
    const body = String(message.body)
    const sent: Sent = {
      topic: message.topic,
      queueId: message.queueId ?? 0,
      body,
      count: message.count ?? 1,
      keys: message.properties?.KEYS ?? '',
      waitsForDisk: message.waitsForDisk ?? true,
      outcome: undefined,
      queueOffset: -1,
      physicalOffset: -1,
      answeredMs: 0,
      isDeleted: false,
    }
    assert(!this.sent.has(body), 'bodies must be unique')
    this.sent.set(body, sent)
    test.append(message, (result) => {
      // results of a dead process reach no client
      if (disk.hasCrashed) return
      assert.equal(sent.outcome, undefined, `${body} was answered twice`)
      Object.assign(sent, result, { answeredMs: test.host.clock.monoMs() })
    })
  }

  /** Deletes the topic's queues. */
  deleteTopic(test: TestStore, topic: string): void {
    const gone = [...this.sent.values()].filter((sent) => sent.topic === topic && sent.isDeleted === false)
    for (const sent of gone) sent.isDeleted = undefined
    test.store.deleteTopic(topic)
    for (const sent of gone) sent.isDeleted = true
  }

  /** Queues that have received messages. */
  get queues(): { topic: string; queueId: number }[] {
    const names = new Set([...this.sent.values()].map(({ topic, queueId }) => `${topic} ${queueId}`))
    return [...names].sort().map((name) => {
      const [topic = '', queueId] = name.split(' ')
      return { topic, queueId: Number(queueId) }
    })
  }

  /**
   * Asserts I1 (acknowledged messages exist, except for those that the mode may lose, which are a
   * suffix), I2 (offsets have no gap, and none has another message than before) and I3 (no message
   * exists that was not sent, and none exists twice).
   */
  async check(test: TestStore, allowance: Allowance): Promise<void> {
    const { log } = test.store
    if (!this.hasRetentionBegun) assert.equal(log.minOffset, 0, 'files were deleted that had not expired')
    const stored = await this.#read(test, allowance.damagedAt)
    let firstLost = Number.POSITIVE_INFINITY
    let lastKept = -1
    for (const sent of this.sent.values()) {
      const found = stored.get(sent.body)
      if (found) lastKept = Math.max(lastKept, found.physicalOffset)
      if (found && sent.outcome !== undefined && sent.outcome !== 'notWritable') {
        const { queueOffset, physicalOffset } = sent
        assert.deepEqual(found, { queueOffset, physicalOffset }, `${sent.body} has moved`)
      }
      if (sent.isDeleted === true) assert(!found, `${sent.body} exists again although its topic was deleted`)
      const isDamaged = sent.physicalOffset === allowance.damagedAt
      if (found || isDamaged || !isOwed(sent, log.minOffset)) continue
      assert(mayBeLost(sent, allowance), `${sent.body} is lost: ${JSON.stringify(sent)}`)
      firstLost = Math.min(firstLost, sent.physicalOffset)
    }
    assert(firstLost > lastKept, `a gap: ${firstLost} is lost, ${lastKept} is kept`)
  }

  /** Asserts that the index finds every stored message by its key. */
  async checkIndex(test: TestStore): Promise<void> {
    if (test.store.index?.failure !== undefined) return
    for (const { topic, queueId } of this.queues) {
      for (const { body, physicalOffset } of await test.records(topic, queueId)) {
        const keys = this.sent.get(body)?.keys ?? ''
        const offsets = keys === '' ? [physicalOffset] : await keyOffsets(test, topic, keys)
        assert(offsets.includes(physicalOffset), `the index does not find ${body} by ${topic}#${keys}`)
      }
    }
  }

  /** Reads all messages of all queues, by body, and compares them with what was sent. */
  async #read(test: TestStore, damagedAt: number | undefined): Promise<Map<string, Place>> {
    const stored = new Map<string, Place>()
    for (const { topic, queueId } of this.queues) {
      const queue = test.store.queues.existing(topic, queueId)
      if (!queue) continue
      let next = queue.localStart
      for (const { body, queueOffset, physicalOffset } of await test.records(topic, queueId)) {
        const name = `${topic}/${queueId}/${queueOffset}`
        while (next < queue.maxOffset && queue.entrySync(next)?.physicalOffset === damagedAt) next++
        assert.equal(queueOffset, next, `the offsets of ${topic}/${queueId} have a gap`)
        const sent = this.sent.get(body)
        assert(sent, `${name} has ${body}, which was never sent`)
        next += sent.count
        assert.deepEqual([sent.topic, sent.queueId], [topic, queueId], `${body} is in another queue: ${name}`)
        assert(!stored.has(body), `${body} exists twice: ${name}`)
        assert.notEqual(sent.outcome, 'notWritable', `${body} was rejected but exists: ${name}`)
        stored.set(body, { queueOffset, physicalOffset })
      }
      while (next < queue.maxOffset && queue.entrySync(next)?.physicalOffset === damagedAt) next++
      assert.equal(next, queue.maxOffset, `${topic}/${queueId} does not end at its maxOffset`)
    }
    return stored
  }
}

/** Whether the store must still have a message. */
function isOwed(sent: Sent, logMinOffset: number): boolean {
  if (sent.outcome === undefined || sent.outcome === 'notWritable') return false
  return sent.isDeleted === false && sent.physicalOffset >= logMinOffset
}

function mayBeLost(sent: Sent, { isAll, isUnconfirmedToo, lossFromMs }: Allowance): boolean {
  const isConfirmed = sent.outcome === 'stored' && sent.waitsForDisk
  return isConfirmed || isUnconfirmedToo ? !isAll && sent.answeredMs >= lossFromMs : true
}

/** The whole content of a store, to compare it with that after another start. */
export interface Dump {
  readonly minOffset: number
  readonly end: number
  readonly queues: Record<string, { min: number; max: number; entries: (QueueEntry | undefined)[] }>
  /** Log offsets that the index finds for each key. */
  readonly found: Record<string, number[]>
}

export async function dump(test: TestStore, history: History): Promise<Dump> {
  const { store } = test
  const queues: Dump['queues'] = {}
  for (const { topic, queueId } of history.queues) {
    const queue = store.queues.existing(topic, queueId)
    if (!queue) continue
    const entries: (QueueEntry | undefined)[] = []
    for (let offset = queue.localStart; offset < queue.maxOffset; offset++)
      entries.push(queue.entrySync(offset))
    queues[`${topic}/${queueId}`] = { min: queue.localStart, max: queue.maxOffset, entries }
  }
  const found: Record<string, number[]> = {}
  for (const { topic, keys } of history.sent.values()) {
    if (keys !== '') found[`${topic}#${keys}`] = await keyOffsets(test, topic, keys)
  }
  const { minOffset, end } = store.log
  return { minOffset, end, queues, found }
}

/** Returns the offsets that the index finds for a key, as far as the log still has them. */
export async function keyOffsets(test: TestStore, topic: string, key: string): Promise<number[]> {
  const range = { beginMs: 0, endMs: Number.MAX_SAFE_INTEGER, countMax: 64 }
  const hits = (await test.store.index?.query({ topic, key, ...range })) ?? []
  // the index may have a message twice; clients remove duplicates as well
  const offsets = new Set(hits.map(({ physicalOffset }) => physicalOffset))
  return [...offsets].filter((offset) => offset >= test.store.log.minOffset)
}
