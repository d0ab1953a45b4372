import assert from 'node:assert/strict'
import type { Broker } from '#ternmq/broker/broker.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { decodeConsumerOffsets } from '#ternmq/protocol/body/consumer-offsets-body.ts'
import { fastJsonBytes } from '#ternmq/protocol/json/fastjson-writer.ts'
import { decodeMessage } from '#ternmq/protocol/message/message-codec.ts'
import { BLANK_BYTES, RecordMagic } from '#ternmq/protocol/message/record-draft.ts'
import { SystemTopic } from '#ternmq/protocol/model/names.ts'
import { readLog } from '#ternmq/replication/stream/record-mark.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import type { Sent } from '../cluster/cluster-ledger.ts'

const TOPICS = ['Plain', 'Order', SystemTopic.SCHEDULE, SystemTopic.TIMER]

/** What the members of a group have committed, recorded outside of them. */
export class RaftLedger {
  /** The longest committed log that any member has had. */
  #log = Buffer.alloc(0)
  /** Begins with `#log`, and has room for more. */
  #memory = Buffer.alloc(0)
  readonly #checkedEnds = new WeakMap<Broker, number>()
  /** Up to where `checkRecords` has read the log. */
  #readEnd = 0
  readonly #queueEnds = new Map<string, number>()
  /** The last log offset of each message id. */
  readonly #places = new Map<string, number>()
  readonly #leaders = new Map<number, string>()

  get leaderCount(): number {
    return this.#leaders.size
  }

  /** I9: a term has one leader. */
  leads(name: string, term: number): void {
    assert.equal(this.#leaders.get(term) ?? name, name, `I9: term ${term} has two leaders`)
    this.#leaders.set(term, name)
  }

  /**
   * I2, I9: what consumers can read at a member is a part of one log, for all time.
   * @param intactFrom the log offset before which its disk may be damaged
   */
  compare(name: string, broker: Broker, intactFrom: number): void {
    const { confirmedEnd, log } = broker.store
    const checkedEnd = Math.max(this.#checkedEnds.get(broker) ?? 0, intactFrom, log.minOffset)
    if (confirmedEnd <= checkedEnd) return
    assert(checkedEnd <= this.#log.length, `I9: the log of ${name} begins after all that was committed`)
    const bytes = readLog(log, checkedEnd, confirmedEnd - checkedEnd)
    const known = this.#log.subarray(checkedEnd, confirmedEnd)
    assert(
      known.equals(bytes.subarray(0, known.length)),
      `I9: ${name} has committed other bytes after log offset ${checkedEnd}`,
    )
    if (bytes.length > known.length) this.#append(bytes.subarray(known.length))
    this.#checkedEnds.set(broker, confirmedEnd)
  }

  #append(bytes: Buffer): void {
    const end = this.#log.length + bytes.length
    if (end > this.#memory.length) this.#memory = Buffer.concat([this.#log], 2 * end)
    bytes.copy(this.#memory, this.#log.length)
    this.#log = this.#memory.subarray(0, end)
  }

  /**
   * I2: no queue offset is used twice, also after its message has expired. I27: no store time is ahead.
   * @param latestMs the latest store time that is allowed now
   */
  checkRecords(latestMs: number): void {
    const log = this.#log
    while (this.#readEnd + BLANK_BYTES <= log.length) {
      const at = this.#readEnd
      this.#readEnd += log.readInt32BE(at)
      if (log.readInt32BE(at + 4) === RecordMagic.BLANK) continue
      const { body, queueId, queueOffset, storeTimestamp, topic } = decodeMessage(log, at)
      assert(
        storeTimestamp <= latestMs,
        `I27: the store time at log offset ${at} is ${storeTimestamp - latestMs} ms too late`,
      )
      if (!TOPICS.includes(topic)) continue
      const queue = `${topic}/${queueId}`
      const next = this.#queueEnds.get(queue) ?? 0
      assert(queueOffset === next, `I2: ${queue} continues with ${queueOffset} instead of ${next}`)
      this.#queueEnds.set(queue, next + 1)
      this.#places.set(String(body).split(' ')[0] ?? '', at)
    }
  }

  /** I1: a member has all acknowledged messages, except those before `expiredEnd` in the log. */
  checkAcknowledged(broker: Broker, sent: Iterable<Sent>, expiredEnd: number): void {
    const stored = new Set(TOPICS.flatMap((topic) => idsIn(broker, topic, expiredEnd)))
    const hasExpired = (id: string): boolean => (this.#places.get(id) ?? expiredEnd) < expiredEnd
    for (const { id, kind, outcome } of sent)
      if (outcome === 'ok' && kind !== 'transaction')
        assert(stored.has(id) || hasExpired(id), `I1: ${id} (${kind}) was acknowledged, and is lost`)
    for (const [queue, end] of this.#queueEnds) {
      const [topic = '', queueId] = queue.split('/')
      const found = broker.store.queues.existing(topic, Number(queueId))?.maxOffset
      assert(found === end, `I2: ${queue} ends at ${found} instead of ${end}`)
    }
  }
}

/** The ids of the messages in the queues of a topic. That of waiting timers is not in the table of topics. */
function idsIn({ store }: Broker, topic: string, from: number): string[] {
  const ids: string[] = []
  for (const queue of store.queues.allOf(topic))
    for (let offset = queue.localStart; offset < queue.maxOffset; offset++) {
      const entry = queue.entrySync(offset)
      const record = entry && entry.physicalOffset >= from && store.recordAt(entry.physicalOffset)
      if (record) ids.push(String(decodeMessage(record, 0).body).split(' ')[0] ?? '')
    }
  return ids
}

/** Tables of a member, and its queues from a log offset on, as text that is the same at all members. */
export function stateOf(broker: Broker, from = 0): string[] {
  const { groups, offsets, store, topics } = broker
  const { previousHolders } = broker.feature(rocketmqModel)
  const own = topics.all().filter(({ isSystem }) => !isSystem)
  const queues = own.flatMap(({ name }) =>
    storedMessages(broker, name)
      .filter(({ commitLogOffset }) => commitLogOffset >= from)
      .map(
        ({ commitLogOffset, queue, queueOffset }) =>
          `${name}/${queue.queueId} ${queueOffset} ${commitLogOffset}`,
      ),
  )
  return [
    `end ${store.confirmedEnd}`,
    ...own.map(({ config }) => `topic ${JSON.stringify(config)}`),
    ...['pushed', 'popped', 'ordered'].map((name) => `group ${name} ${groups.get(name) !== undefined}`),
    ...[...decodeConsumerOffsets(fastJsonBytes(offsets.content())).offsetTable].map(
      ([key, table]) => `offsets ${key} ${[...table].join(' ')}`,
    ),
    ...previousHolders.holdings.map(
      ({ clientId, group, queueId, topic }) => `lock ${group} ${topic}/${queueId} ${clientId}`,
    ),
    ...queues,
  ].sort()
}
