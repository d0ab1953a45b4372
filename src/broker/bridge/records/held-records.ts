import { MqError, messageOf } from '../../../base/errors.ts'
import type { Feature } from '../../../base/release.ts'
import { type RecordScan, recordsIn } from '../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { Topic } from '../../metadata/topic-table.ts'
import type { Queue, QueueShape } from '../../queues/model/queue.ts'
import type { QueueMessage } from '../../queues/model/queue-message.ts'
import { SHELF_OWNER } from '../../queues/model/queue-owner.ts'
import { idsOf } from '../../queues/model/runs.ts'
import type { MessageContent } from '../../send/record-sender.ts'
import type { BridgeParts } from '../model/bridge-parts.ts'
import { type HeldRecord, packHeld, unpackHeld } from './held-record.ts'
import { contentIn, readFrom } from './stored-records.ts'

export const HELD_RECORDS: Feature = { name: 'held-records', level: 11 }

const SHELF: QueueShape = { space: '\0records', lifetime: 'durable', isAutoDelete: false, details: '' }
const RETRY_MS = 100

type Append = (topic: Topic, record: HeldRecord) => void

/** The held records of one term of the engine. */
class Round {
  /** In the order of their ids. The shelf keeps all until the last one is written. */
  records: HeldRecord[] = []
  /** By id: those that their topics have. */
  readonly written = new Set<number>()
  /** How many of the others each queue will get. */
  readonly counts = new Map<ConsumeQueue, number>()
  /** Why they were not written in their turn. */
  problem: string | undefined
}

/**
 * Makes records in topics atomic with an entry of the journal (docs/decisions/0066-records-follow-their-entry.md). The entry
 * lists them in a private queue, the shelf. They follow it in the same write, and the next term completes what a crash has cut.
 */
export class HeldRecords {
  readonly #parts: BridgeParts
  readonly #append: Append
  #round = new Round()

  constructor(parts: BridgeParts, append: Append) {
    this.#parts = parts
    this.#append = append
    parts.engine.addOwner(SHELF.space, SHELF_OWNER)
    parts.engine.listen({
      serving: () => this.#takeOver(),
      sealed: () => {
        const round = this.#round
        if (round.records.length > 0 && !round.problem) this.#release(round)
      },
    })
  }

  /** @throws MqError busy while a new record would overtake those of an earlier turn */
  check(): void {
    const { problem } = this.#round
    if (problem) throw new MqError('busy', `earlier messages for topics must be stored first: ${problem}`)
  }

  /** Whether the next record must be held. Once one is, the others of its turn wait behind it. */
  takes(isAtomic: boolean): boolean {
    return this.#round.records.length > 0 || (isAtomic && this.#parts.store.features.allows(HELD_RECORDS))
  }

  /** The offset that follows the held records, if no other record comes before their entry. */
  nextOffsetOf(queue: ConsumeQueue): number {
    return queue.nextOffset + (this.#round.counts.get(queue) ?? 0)
  }

  /** Must follow a `QueueEngine.checkPublish`. @returns the log position of the body */
  hold(
    { name, storedId }: Topic,
    queue: ConsumeQueue,
    content: MessageContent,
    original: QueueMessage,
  ): number {
    const { clock, engine, store } = this.#parts
    const round = this.#round
    const { nextOffset: from, queueId } = queue
    const place = { topic: name, topicId: storedId ?? '', queueId, from, bornMs: Math.floor(clock.nowMs()) }
    const message = packHeld(place, content, original)
    store.features.use(HELD_RECORDS)
    engine.publish(message, [engine.create('', SHELF)])
    // no client sees this queue
    engine.totals.published--
    round.records.push(unpackHeld(message))
    round.counts.set(queue, (round.counts.get(queue) ?? 0) + 1)
    return message.storedAt
  }

  #isCurrent(round: Round): boolean {
    return round === this.#round && this.#parts.engine.isServing
  }

  #release(round: Round): void {
    const { engine, store } = this.#parts
    if (!this.#isCurrent(round)) return
    try {
      engine.seal()
      // they were accepted, and a disk that has become full since then must not hold back their successors
      store.passDue('routing', () => this.#writeAll(round))
      const shelf = engine.create('', SHELF)
      for (const { content, id } of round.records) engine.remove(shelf, id, content.bodyEnd - content.bodyAt)
      this.#round = new Round()
      // so that one write has both entries
      engine.seal()
    } catch (error) {
      this.#retry(round, error, () => this.#release(round))
    }
  }

  #writeAll({ records, written }: Round): void {
    for (const record of records) {
      const topic = this.#topicOf(record)
      if (topic && !written.has(record.id)) this.#append(topic, record)
      written.add(record.id)
    }
  }

  /** Undefined if it was deleted. */
  #topicOf({ topic: name, topicId }: HeldRecord): Topic | undefined {
    const topic = this.#parts.topics.get(name)
    return (topic?.storedId ?? '') === topicId ? topic : undefined
  }

  #retry(round: Round, error: unknown, again: () => void): void {
    const { log, scope } = this.#parts
    const problem = messageOf(error)
    if (!this.#isCurrent(round)) return
    if (problem !== round.problem)
      log.warn({ error: problem }, 'could not store messages in topics; retrying')
    round.problem = problem
    scope.after(RETRY_MS, again)
  }

  #takeOver(): void {
    const shelf = this.#parts.engine.find(SHELF.space, '')
    this.#round = new Round()
    if (!shelf?.listAt(0).count) return
    this.#round.problem = 'those of the last leader or process are being read'
    void this.#complete(this.#round, shelf)
  }

  async #complete(round: Round, shelf: Queue): Promise<void> {
    try {
      // all earlier records are readable once an entry of this term is stored
      await this.#parts.engine.stored()
      round.records = await this.#load(shelf)
      for (const [queue, records] of this.#byQueue(round.records))
        for (const { id } of await this.#storedIn(queue, records)) round.written.add(id)
      this.#release(round)
    } catch (error) {
      this.#retry(round, error, () => void this.#complete(round, shelf))
    }
  }

  async #load(shelf: Queue): Promise<HeldRecord[]> {
    const { engine, log } = this.#parts
    const [reader, list] = [engine.reader(), shelf.listAt(0)]
    const records: HeldRecord[] = []
    for (const id of idsOf(list.runsFrom(0, list.count))) {
      const message = await reader.copyOf(id)
      if (message) records.push(unpackHeld(message))
      else {
        engine.totals.lost++
        log.error({ id }, 'a message for a topic may be lost: its record is damaged')
        engine.remove(shelf, id, 0)
      }
    }
    return records
  }

  #byQueue(records: readonly HeldRecord[]): Map<ConsumeQueue, HeldRecord[]> {
    const byQueue = new Map<ConsumeQueue, HeldRecord[]>()
    for (const record of records) {
      const topic = this.#topicOf(record)
      if (!topic) continue
      const queue = this.#parts.store.queues.queue(topic.queues, record.queueId)
      if (!byQueue.get(queue)?.push(record)) byQueue.set(queue, [record])
    }
    return byQueue
  }

  /** Returns the first records, as far as the queue has them. No client can produce their properties. */
  async #storedIn(queue: ConsumeQueue, records: readonly HeldRecord[]): Promise<readonly HeldRecord[]> {
    const view = this.#parts.views.of(queue, 'all', 'uncommitted')
    const { end } = view
    let count = 0
    for (let offset = records[0]?.from ?? end; offset < end && count < records.length; ) {
      const read = await readFrom(this.#parts, view, offset)
      if (read.next === offset) throw new MqError('busy', `topic ${queue.topic} is not readable at present`)
      for (const stored of recordsIn(read.records)) if (isSame(stored, records[count])) count++
      offset = read.next
    }
    return records.slice(0, count)
  }
}

function isSame(stored: RecordScan, held: HeldRecord | undefined): boolean {
  if (stored.bornTimestampMs !== held?.bornMs) return false
  const [one, other] = [contentIn(stored), held.content]
  return (
    one.properties.compare(other.properties, 0, other.propertiesEnd) === 0 &&
    one.body.compare(other.body, other.bodyAt, other.bodyEnd, one.bodyAt, one.bodyEnd) === 0
  )
}
