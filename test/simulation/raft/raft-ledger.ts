import assert from 'node:assert/strict'
import type { Broker } from '#ternmq/broker/broker.ts'
import { decodeConsumerOffsets } from '#ternmq/protocol/body/consumer-offsets-body.ts'
import { fastJsonBytes } from '#ternmq/protocol/json/fastjson-writer.ts'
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
   * @param isDamaged whether older bytes of its disk were changed
   */
  compare(name: string, broker: Broker, isDamaged: boolean): void {
    const { confirmedEnd, log } = broker.store
    const checkedEnd =
      this.#checkedEnds.get(broker) ?? (isDamaged ? Math.min(confirmedEnd, this.#log.length) : 0)
    if (confirmedEnd <= checkedEnd) return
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

  /** I1: the last leader has all acknowledged messages. */
  checkAcknowledged(leader: Broker, sent: Iterable<Sent>): void {
    const stored = new Set(
      TOPICS.flatMap((topic) => storedMessages(leader, topic).map(({ text }) => text.split(' ')[0])),
    )
    for (const { id, kind, outcome } of sent)
      if (outcome === 'ok' && kind !== 'transaction')
        assert(stored.has(id), `I1: ${id} (${kind}) was acknowledged, and is lost`)
  }
}

/** Queues and tables of a member, as text that is the same at all members. */
export function stateOf(broker: Broker): string[] {
  const { groups, offsets, previousHolders, store, topics } = broker
  const own = topics.all().filter(({ isSystem }) => !isSystem)
  const queues = own.flatMap(({ name }) =>
    storedMessages(broker, name).map(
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
