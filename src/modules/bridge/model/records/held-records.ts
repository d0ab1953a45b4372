import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Feature } from '../../../../base/release.ts'
import type { Queue, QueueShape } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { SHELF_OWNER } from '../../../../broker/queues/model/queue-owner.ts'
import { idsOf } from '../../../../broker/queues/model/runs.ts'
import type { MessageContent } from '../../../../broker/send/record-sender.ts'
import { idOf } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import { type HeldRecord, packHeld, storedCountOf, unpackHeld } from './held-record.ts'

export const HELD_RECORDS: Feature = { name: 'held-records', level: 11 }

const SHELF: QueueShape = { space: '\0records', lifetime: 'durable', isAutoDelete: false, details: '' }
const RETRY_MS = 100

/** Of one entry. The store's own limits see these records only when they are written. */
const OPEN_BYTES_MAX = 16 * 1024 * 1024

type Append = (topic: Topic, record: HeldRecord) => void

/** The held records of one queue, in order. The shelf keeps all until the last one is written. */
interface Line {
  readonly topic: Topic
  readonly queueId: number
  readonly records: HeldRecord[]
  /** How many the queue has. Undefined until those of an earlier term are compared with it. */
  writtenCount: number | undefined
  /** Why it was not written with its entry. */
  problem?: string
}

/**
 * Makes records in topics atomic with an entry of the journal (docs/decisions/0066-records-follow-their-entry.md). The entry
 * lists them in a private queue, the shelf. They follow it in the same write, and the next term completes what a crash has cut.
 */
export class HeldRecords {
  readonly #parts: BridgeParts
  readonly #append: Append
  /** By `keyOf`. */
  readonly #lines = new Map<string, Line>()
  /** Those that wait for another attempt. */
  readonly #stalled = new Set<Line>()
  /** The line of each record of the open entry, and their size. */
  #open: Line[] = []
  #openBytes = 0
  /** The shelf, while its records are read after a takeover. */
  #loading: { readonly shelf: Queue } | undefined

  constructor(parts: BridgeParts, append: Append) {
    this.#parts = parts
    this.#append = append
    parts.engine.addOwner(SHELF.space, SHELF_OWNER)
    parts.engine.listen({ serving: () => this.#takeOver(), sealed: () => this.#sealed() })
  }

  /** For `takeBack`. */
  get openCount(): number {
    return this.#open.length
  }

  /** @throws MqError busy */
  check(topic: Topic): void {
    if (this.#loading || this.#openBytes > OPEN_BYTES_MAX)
      throw new MqError('busy', 'earlier messages for topics must be stored first')
    for (const line of this.#stalled)
      if (line.topic === topic)
        throw new MqError('busy', `earlier messages for topic ${topic.name} must be stored first`)
  }

  /** Whether the next record must be held. It must not overtake those that are. */
  takes(queue: ConsumeQueue, isAtomic: boolean): boolean {
    const { policies, store } = this.#parts
    if (this.#lineOf(queue)) return true
    // the bucket would get the held copy
    return (
      isAtomic && store.features.allows(HELD_RECORDS) && !(store.isTiered && policies.of(queue.topic).isLocal)
    )
  }

  /** The offset that follows the held records, if no other record comes before their entry. */
  nextOffsetOf(queue: ConsumeQueue): number {
    const line = this.#lineOf(queue)
    return queue.nextOffset + (line ? line.records.length - (line.writtenCount ?? 0) : 0)
  }

  /** Must follow `check` and a `QueueEngine.checkPublish`. @returns the log position of the body */
  hold(topic: Topic, queue: ConsumeQueue, content: MessageContent, original: QueueMessage): number {
    const { clock, engine, store } = this.#parts
    const { nextOffset: from, queueId } = queue
    const place = {
      topic: topic.name,
      topicId: idOf(topic),
      queueId,
      from,
      bornMs: Math.floor(clock.nowMs()),
    }
    const message = packHeld(place, content, original)
    store.features.use(HELD_RECORDS)
    engine.publish(message, [engine.create('', SHELF)])
    // no client sees this queue
    engine.totals.published--
    this.#open.push(this.#add(topic, unpackHeld(message), 0))
    this.#openBytes += message.wholeBytes
    return message.storedAt
  }

  /** Drops the records that were held after `openCount` had this value, in the same synchronous stretch. */
  takeBack(openCount: number): void {
    for (const line of this.#open.splice(openCount)) this.#unshelve(line.records.splice(-1))
  }

  #lineOf({ queueId, topic }: ConsumeQueue): Line | undefined {
    const line = this.#lines.size > 0 ? this.#lines.get(keyOf(topic, queueId)) : undefined
    return line?.topic.isDeleted ? undefined : line
  }

  #add(topic: Topic, record: HeldRecord, writtenCount: number | undefined): Line {
    const { queueId } = record
    const key = keyOf(topic.name, queueId)
    const known = this.#lines.get(key)
    if (known && known.topic !== topic) this.#write(known)
    const line = this.#lines.get(key) ?? { topic, queueId, records: [], writtenCount }
    this.#lines.set(key, line)
    line.records.push(record)
    return line
  }

  #sealed(): void {
    this.#openBytes = 0
    if (this.#open.length === 0) return
    const lines = new Set(this.#open)
    this.#open = []
    this.#release([...lines].filter((line) => !this.#stalled.has(line)))
  }

  #release(lines: readonly Line[]): void {
    const { engine } = this.#parts
    try {
      engine.seal()
      for (const line of lines) {
        try {
          if (this.#isCurrent(line)) this.#write(line)
        } catch (error) {
          this.#stall(line, error)
        }
      }
      // so that one write has both entries
      engine.seal()
    } catch (error) {
      for (const line of lines) this.#stall(line, error)
    }
  }

  /** The records of a deleted topic are only dropped. */
  #write(line: Line): void {
    const { queueId, records, topic } = line
    // they were accepted, so a disk that has become full since then takes them too
    this.#parts.store.withPriority('routing', () => {
      for (
        line.writtenCount ??= 0;
        line.writtenCount < records.length && !topic.isDeleted;
        line.writtenCount++
      )
        this.#append(topic, records[line.writtenCount] as HeldRecord)
    })
    this.#unshelve(records.splice(0))
    this.#lines.delete(keyOf(topic.name, queueId))
    this.#stalled.delete(line)
  }

  #unshelve(records: readonly HeldRecord[]): void {
    const { engine } = this.#parts
    for (const { bodyBytes, id } of records) engine.remove(engine.create('', SHELF), id, bodyBytes)
  }

  #isCurrent(line: Line): boolean {
    return this.#lines.get(keyOf(line.topic.name, line.queueId)) === line && this.#parts.engine.isServing
  }

  #stall(line: Line, error: unknown): void {
    const { log, scope } = this.#parts
    const problem = messageOf(error)
    if (!this.#isCurrent(line)) return
    if (problem !== line.problem)
      log.warn({ topic: line.topic.name, error: problem }, 'could not store messages in a topic; retrying')
    line.problem = problem
    this.#stalled.add(line)
    scope.after(RETRY_MS, () => void this.#resume(line))
  }

  async #resume(line: Line): Promise<void> {
    const { queueId, records, topic } = line
    try {
      if (this.#isCurrent(line) && !topic.isDeleted)
        line.writtenCount ??= await storedCountOf(this.#parts, topic, queueId, records)
      if (this.#isCurrent(line)) this.#release([line])
    } catch (error) {
      this.#stall(line, error)
    }
  }

  #takeOver(): void {
    const shelf = this.#parts.engine.find(SHELF.space, '')
    this.#lines.clear()
    this.#stalled.clear()
    this.#open = []
    this.#openBytes = 0
    this.#loading = shelf?.listAt(0).count ? { shelf } : undefined
    void this.#complete()
  }

  async #complete(): Promise<void> {
    const { engine, log, scope, topics } = this.#parts
    const loading = this.#loading
    const isCurrent = (): boolean => loading === this.#loading && engine.isServing
    if (!loading) return
    try {
      // all earlier records are readable once an entry of this term is stored
      await engine.stored()
      const [reader, list] = [engine.reader(), loading.shelf.listAt(0)]
      const all = new Map<number, HeldRecord | undefined>()
      for (const id of idsOf(list.runsFrom(0, list.count))) {
        const message = await reader.copyOf(id)
        all.set(id, message && unpackHeld(message))
      }
      if (!isCurrent()) return
      for (const [id, record] of all) {
        const topic = record && topics.get(record.topic)
        if (topic && idOf(topic) === record.topicId) this.#stalled.add(this.#add(topic, record, undefined))
        else this.#drop(id, record)
      }
      this.#loading = undefined
      for (const line of this.#stalled) void this.#resume(line)
    } catch (error) {
      if (!isCurrent()) return
      log.warn({ error: messageOf(error) }, 'could not read the messages that wait for topics; retrying')
      scope.after(RETRY_MS, () => void (isCurrent() && this.#complete()))
    }
  }

  #drop(id: number, record: HeldRecord | undefined): void {
    const { engine, log } = this.#parts
    if (record) log.warn({ topic: record.topic }, 'a message is dropped: its topic does not exist any more')
    else {
      engine.totals.lost++
      log.error({ id }, 'a message for a topic may be lost: its record is damaged')
    }
    engine.remove(engine.create('', SHELF), id, record?.bodyBytes ?? 0)
  }
}

function keyOf(topic: string, queueId: number): string {
  return `${topic} ${queueId}`
}
