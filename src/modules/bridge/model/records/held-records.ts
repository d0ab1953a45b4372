import { MqError, messageOf } from '../../../../base/errors.ts'
import type { FormatFeature } from '../../../../base/release.ts'
import { idsOf } from '../../../../broker/queues/model/id-ranges.ts'
import type { Queue, QueueShape } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { STORAGE_ONLY_OWNER } from '../../../../broker/queues/model/queue-owner.ts'
import type { MessageContent } from '../../../../broker/send/record-sender.ts'
import { idOf } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import { type HeldRecord, packHeld, storedCountOf, unpackHeld } from './held-record.ts'

export const HELD_RECORDS_FEATURE: FormatFeature = { name: 'held-records', level: 11 }

const STAGING_QUEUE: QueueShape = {
  space: '\0records',
  lifetime: 'durable',
  isAutoDelete: false,
  details: '',
}
const RETRY_MS = 100

/** The size limit for the held records of one journal entry, which the store's own limits do not cover yet. */
const ENTRY_HELD_BYTES_MAX = 16 * 1024 * 1024

type Append = (topic: Topic, record: HeldRecord) => void

/** The held records for one topic queue, in order. All stay in the staging queue until the last one is written. */
interface PendingRecords {
  readonly topic: Topic
  readonly queueId: number
  readonly records: HeldRecord[]
  /** How many of these records are in the topic already. After a takeover, undefined until the topic is read. */
  writtenCount: number | undefined
  /** The error that kept the records from being written with their journal entry. */
  problem?: string
}

/**
 * Makes topic records atomic with a journal entry (docs/decisions/0066-records-follow-their-entry.md). The entry adds
 * them to a private staging queue. They follow it in the same write, and after a crash the takeover writes the rest.
 */
export class HeldRecords {
  readonly #parts: BridgeParts
  readonly #append: Append
  /** The pending records by topic and queue id. */
  readonly #pendingByQueue = new Map<string, PendingRecords>()
  /** The lists of held records whose write to their topic has failed and will be retried. */
  readonly #listsToRetry = new Set<PendingRecords>()
  /** For each record in the open journal entry, the list of pending records that contains it. */
  #openEntryRecords: PendingRecords[] = []
  #openBytes = 0
  /** Set while the staging queue's records are being read after a takeover. */
  #loading: { readonly shelf: Queue } | undefined

  constructor(parts: BridgeParts, append: Append) {
    this.#parts = parts
    this.#append = append
    parts.engine.addOwner(STAGING_QUEUE.space, STORAGE_ONLY_OWNER)
    parts.engine.listen({ serving: () => this.#takeOver(), sealed: () => this.#onEntrySealed() })
  }

  /** The number of records in the open journal entry: a savepoint for `rollBackTo`. */
  get openCount(): number {
    return this.#openEntryRecords.length
  }

  /** @throws MqError busy if earlier held records must be written first */
  check(topic: Topic): void {
    if (this.#loading || this.#openBytes > ENTRY_HELD_BYTES_MAX)
      throw new MqError('busy', 'earlier messages for topics must be stored first')
    for (const line of this.#listsToRetry)
      if (line.topic === topic)
        throw new MqError('busy', `earlier messages for topic ${topic.name} must be stored first`)
  }

  /** Whether a queue's next record must be held: to be atomic, or so that it does not overtake held records. */
  mustHold(queue: ConsumeQueue, isAtomic: boolean): boolean {
    const { policies, store } = this.#parts
    if (this.#pendingOf(queue)) return true
    // Never hold a record of a local-only topic, because tiering would upload the held copy.
    return (
      isAtomic &&
      store.features.allows(HELD_RECORDS_FEATURE) &&
      !(store.isTiered && policies.of(queue.topic).isLocal)
    )
  }

  /** The queue offset after the held records, provided that no other record precedes their journal entry. */
  nextOffsetOf(queue: ConsumeQueue): number {
    const line = this.#pendingOf(queue)
    return queue.nextOffset + (line ? line.records.length - (line.writtenCount ?? 0) : 0)
  }

  /** Stages a record. Call `check` and `QueueEngine.checkPublish` first. @returns the body's log position */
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
    store.features.use(HELD_RECORDS_FEATURE)
    engine.publish(message, [engine.create('', STAGING_QUEUE)])
    // Do not count this publish in the statistics, because no client sees the staging queue.
    engine.totals.published--
    this.#openEntryRecords.push(this.#add(topic, unpackHeld(message), 0))
    this.#openBytes += message.wholeBytes
    return message.storedAt
  }

  /** Drops the records held since the savepoint `openCount`. Call it in the turn that has held them. */
  rollBackTo(openCount: number): void {
    for (const line of this.#openEntryRecords.splice(openCount)) this.#unstage(line.records.splice(-1))
  }

  #pendingOf({ queueId, topic }: ConsumeQueue): PendingRecords | undefined {
    const line = this.#pendingByQueue.size > 0 ? this.#pendingByQueue.get(keyOf(topic, queueId)) : undefined
    return line?.topic.isDeleted ? undefined : line
  }

  #add(topic: Topic, record: HeldRecord, writtenCount: number | undefined): PendingRecords {
    const { queueId } = record
    const key = keyOf(topic.name, queueId)
    const known = this.#pendingByQueue.get(key)
    if (known && known.topic !== topic) this.#write(known)
    const line = this.#pendingByQueue.get(key) ?? { topic, queueId, records: [], writtenCount }
    this.#pendingByQueue.set(key, line)
    line.records.push(record)
    return line
  }

  #onEntrySealed(): void {
    this.#openBytes = 0
    if (this.#openEntryRecords.length === 0) return
    const lines = new Set(this.#openEntryRecords)
    this.#openEntryRecords = []
    this.#writeAll([...lines].filter((line) => !this.#listsToRetry.has(line)))
  }

  #writeAll(lines: readonly PendingRecords[]): void {
    const { engine } = this.#parts
    try {
      engine.seal()
      for (const line of lines) {
        try {
          if (this.#isCurrent(line)) this.#write(line)
        } catch (error) {
          this.#scheduleRetry(line, error)
        }
      }
      // Seal the next journal entry too, so that both entries go to the log in one write.
      engine.seal()
    } catch (error) {
      for (const line of lines) this.#scheduleRetry(line, error)
    }
  }

  /** Writes pending records to their topic, or drops them if the topic was deleted. */
  #write(line: PendingRecords): void {
    const { queueId, records, topic } = line
    // These records were accepted already, so write them even if the disk has become full since.
    this.#parts.store.withPriority('routing', () => {
      for (
        line.writtenCount ??= 0;
        line.writtenCount < records.length && !topic.isDeleted;
        line.writtenCount++
      )
        this.#append(topic, records[line.writtenCount] as HeldRecord)
    })
    this.#unstage(records.splice(0))
    this.#pendingByQueue.delete(keyOf(topic.name, queueId))
    this.#listsToRetry.delete(line)
  }

  #unstage(records: readonly HeldRecord[]): void {
    const { engine } = this.#parts
    for (const { bodyBytes, id } of records) engine.remove(engine.create('', STAGING_QUEUE), id, bodyBytes)
  }

  #isCurrent(line: PendingRecords): boolean {
    return (
      this.#pendingByQueue.get(keyOf(line.topic.name, line.queueId)) === line && this.#parts.engine.isServing
    )
  }

  #scheduleRetry(line: PendingRecords, error: unknown): void {
    const { log, scope } = this.#parts
    const problem = messageOf(error)
    if (!this.#isCurrent(line)) return
    if (problem !== line.problem)
      log.warn({ topic: line.topic.name, error: problem }, 'could not store messages in a topic; retrying')
    line.problem = problem
    this.#listsToRetry.add(line)
    scope.after(RETRY_MS, () => void this.#retry(line))
  }

  async #retry(line: PendingRecords): Promise<void> {
    const { queueId, records, topic } = line
    try {
      if (this.#isCurrent(line) && !topic.isDeleted)
        line.writtenCount ??= await storedCountOf(this.#parts, topic, queueId, records)
      if (this.#isCurrent(line)) this.#writeAll([line])
    } catch (error) {
      this.#scheduleRetry(line, error)
    }
  }

  #takeOver(): void {
    const shelf = this.#parts.engine.find(STAGING_QUEUE.space, '')
    this.#pendingByQueue.clear()
    this.#listsToRetry.clear()
    this.#openEntryRecords = []
    this.#openBytes = 0
    this.#loading = shelf?.listAt(0).count ? { shelf } : undefined
    void this.#recoverStaged()
  }

  async #recoverStaged(): Promise<void> {
    const { engine, log, scope, topics } = this.#parts
    const loading = this.#loading
    const isCurrent = (): boolean => loading === this.#loading && engine.isServing
    if (!loading) return
    try {
      // Wait for a journal entry from after the takeover, which makes all earlier records readable.
      await engine.stored()
      const [reader, list] = [engine.reader(), loading.shelf.listAt(0)]
      const all = new Map<number, HeldRecord | undefined>()
      for (const id of idsOf(list.rangesFrom(0, list.count))) {
        const message = await reader.copyOf(id)
        all.set(id, message && unpackHeld(message))
      }
      if (!isCurrent()) return
      for (const [id, record] of all) {
        const topic = record && topics.get(record.topic)
        if (topic && idOf(topic) === record.topicId)
          this.#listsToRetry.add(this.#add(topic, record, undefined))
        else this.#drop(id, record)
      }
      this.#loading = undefined
      for (const line of this.#listsToRetry) void this.#retry(line)
    } catch (error) {
      if (!isCurrent()) return
      log.warn({ error: messageOf(error) }, 'could not read the messages that wait for topics; retrying')
      scope.after(RETRY_MS, () => void (isCurrent() && this.#recoverStaged()))
    }
  }

  #drop(id: number, record: HeldRecord | undefined): void {
    const { engine, log } = this.#parts
    if (record) log.warn({ topic: record.topic }, 'a message is dropped: its topic does not exist any more')
    else {
      engine.totals.lost++
      log.error({ id }, 'a message for a topic may be lost: its record is damaged')
    }
    engine.remove(engine.create('', STAGING_QUEUE), id, record?.bodyBytes ?? 0)
  }
}

function keyOf(topic: string, queueId: number): string {
  return `${topic} ${queueId}`
}
