import { messageOf } from '../../../base/errors.ts'
import { STEPS_PER_CLOCK_READ } from '../../../base/work-slices.ts'
import { formerIdsOf } from '../../../protocol/message/import-mark.ts'
import { COPIED_FROM } from '../../../protocol/message/message-copy.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan, storedLogOffsetOf } from '../../../protocol/message/record-scan.ts'
import { dlqTopicOf, retryTopicOf } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { Broker } from '../../broker.ts'
import type { Topic } from '../../tables/metadata/topic-table.ts'
import type { QueueView } from '../../topics/view/queue-view.ts'
import { ReportSlices } from './report-page.ts'

/** Most dead letters that are tracked as not yet redriven. Beyond this, their count is reported as unknown. */
const NOT_REDRIVEN_MAX = 500_000

/** How long a report waits for the search for redriven copies. The search then continues in the background. */
const WAIT_MS = 200

/** The counting state for the dead letters of one consumer group. */
interface GroupDeadLetters {
  readonly topic: Topic
  /** By queue id: the offset of the first dead letter that has not been checked for a redriven copy. */
  readonly ends: Map<number, number>
  open: number
  /** The number of expired and deleted letters at the last sweep. */
  sweptCount: number
  /** Whether a search for redriven copies has gone through all the group's dead letters once. */
  isSearched: boolean
  /** Number of imports seen when the search for redriven copies last restarted. A later import restarts it. */
  importCount: number
  /** The running search for redriven copies, if any. */
  search: Promise<void> | undefined
}

interface OpenLetter {
  readonly letters: GroupDeadLetters
  readonly queue: ConsumeQueue
  readonly offset: number
}

/**
 * Counts dead letters, and the open ones: those that `dlq redrive` has not sent again. Each letter's redriven copy is
 * looked up once in the key index. `MessageSender` reports later copies.
 */
export class DeadLetterCounts {
  readonly #broker: Broker
  readonly #letters = new WeakMap<Topic, GroupDeadLetters>()
  /** The dead letters that have not been redriven, by log offset. */
  readonly #notRedriven = new Map<number, OpenLetter>()
  /** Number of imports that brought redriven copies. Those lack this log's offsets, so each forces a new search. */
  #importCount = 0
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()

  constructor(broker: Broker) {
    this.#broker = broker
    broker.sender.onCopy = (original) => this.#removeOpenLetter(logOffsetOf(original))
    broker.sender.onImportedCopies = () => this.#importCount++
  }

  /** Counts a group's dead letters. `open` (not yet redriven) is undefined while it is unknown. */
  async of(group: string): Promise<{ all: number; open: number | undefined }> {
    const { store, topics } = this.#broker
    const topic = topics.get(dlqTopicOf(group))
    const views = topic ? this.#viewsOf(topic) : []
    const all = views.reduce((sum, view) => sum + countFrom(view), 0)
    if (!topic || all === 0) return { all, open: 0 }
    // A slave is not notified of redriven copies, so it cannot count open dead letters.
    if (topics.isCopy || !store.index) return { all, open: undefined }
    if (!views.every((view) => this.#canSearch(topic, view))) return { all, open: undefined }
    const letters = this.#letters.get(topic) ?? {
      topic,
      ends: new Map(),
      open: 0,
      sweptCount: goneCountOf(views),
      isSearched: false,
      importCount: this.#importCount,
      search: undefined,
    }
    this.#letters.set(topic, letters)
    if (!letters.search && letters.importCount !== this.#importCount) {
      letters.ends.clear()
      letters.isSearched = false
      letters.importCount = this.#importCount
    }
    if (!letters.search && (this.#uncheckedOf(letters) > 0 || letters.sweptCount !== goneCountOf(views))) {
      letters.search = this.#search(group, letters)
      await this.#waitFor(letters.search)
    }
    // Count unchecked dead letters as not redriven, but only after the first search, as new ones rarely are.
    const unchecked = this.#uncheckedOf(letters)
    const isKnown = unchecked === 0 || (letters.isSearched && this.#notRedriven.size < NOT_REDRIVEN_MAX)
    return { all, open: isKnown ? Math.min(letters.open + unchecked, all) : undefined }
  }

  /** Whether to search for redriven copies. Not for carried records (not indexed) or those in the bucket (costly). */
  #canSearch(topic: Topic, view: QueueView): boolean {
    const checkedEnd = this.#letters.get(topic)?.ends.get(view.queue.queueId) ?? 0
    return view.isLocal(view.start) && !view.isRemote(Math.max(checkedEnd, view.start))
  }

  #viewsOf({ config, name, readQueueNums }: Topic): QueueView[] {
    const existing = this.#broker.store.queues.finderOf(name)
    const length = Math.max(readQueueNums, config.writeQueueNums)
    const queues = Array.from({ length }, (_, queueId) => existing(queueId) ?? []).flat()
    return queues.map((queue) => this.#broker.views.of(queue, 'log', 'uncommitted'))
  }

  #uncheckedOf({ ends, topic }: GroupDeadLetters): number {
    return this.#viewsOf(topic).reduce((sum, view) => sum + countFrom(view, ends.get(view.queue.queueId)), 0)
  }

  #waitFor(search: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#broker.host.clock.after(WAIT_MS, resolve)
      void search.then(() => {
        timer.cancel()
        resolve()
      })
    })
  }

  async #search(group: string, letters: GroupDeadLetters): Promise<void> {
    const { host, store } = this.#broker
    const slices = new ReportSlices(this.#broker)
    try {
      await this.#sweep(letters, slices)
      for (const { end, queue, start } of this.#viewsOf(letters.topic)) {
        const { queueId } = queue
        let offset = Math.max(letters.ends.get(queueId) ?? 0, start)
        for (
          ;
          offset < end && !letters.topic.isDeleted && this.#notRedriven.size < NOT_REDRIVEN_MAX;
          offset++
        ) {
          if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
          const entry = await store.search.entry(queue, offset)
          if (entry) await this.#checkForRedrivenCopy(group, { letters, queue, offset }, entry.physicalOffset)
          letters.ends.set(queueId, offset + 1)
        }
      }
      letters.isSearched = true
    } catch (error) {
      if (store.isOpen) host.log.warn({ group, error: messageOf(error) }, 'could not count dead letters')
    } finally {
      letters.search = undefined
    }
  }

  /** Forgets dead letters that have expired or were deleted. */
  async #sweep(asked: GroupDeadLetters, slices: ReportSlices): Promise<void> {
    const { views } = this.#broker
    const gone = goneCountOf(this.#viewsOf(asked.topic))
    if (gone === asked.sweptCount && this.#notRedriven.size < NOT_REDRIVEN_MAX) return
    for (const [physicalOffset, { letters, offset, queue }] of this.#notRedriven) {
      if (slices.isDue()) await slices.pause()
      if (
        letters.topic.isDeleted ||
        offset < views.of(queue, 'log').start ||
        views.deletedLetters.has(queue, offset)
      )
        this.#removeOpenLetter(physicalOffset)
    }
    asked.sweptCount = gone
  }

  async #checkForRedrivenCopy(group: string, letter: OpenLetter, physicalOffset: number): Promise<void> {
    const { messages, retryOwners, store, topics, views } = this.#broker
    if (views.deletedLetters.has(letter.queue, letter.offset)) return
    // Count the dead letter as not redriven first, so that a copy that arrives during the search corrects the count.
    if (!this.#notRedriven.has(physicalOffset)) letter.letters.open++
    this.#notRedriven.set(physicalOffset, letter)
    const record = await store.search.recordAt(physicalOffset)
    const properties = record && this.#propertiesOf(record)
    const key = properties?.optionalText(PropertyName.UNIQ_KEY)
    if (!properties || key === undefined) return
    const origin =
      properties.optionalText(PropertyName.RETRY_TOPIC) ??
      properties.optionalText(PropertyName.DLQ_ORIGIN_TOPIC)
    const formerIds = formerIdsOf(this.#record, (name) => properties.optionalText(name))
    // Search from time 0 for an imported dead letter, because an import may store its copy first.
    const times = {
      beginMs: formerIds.length > 0 ? 0 : this.#record.storeTimestampMs,
      endMs: Number.MAX_SAFE_INTEGER,
    }
    const others = origin === undefined ? [] : [origin, ...retryOwners.popRetryTopicsOf(group, origin)]
    for (const topic of [retryTopicOf(group), ...others.filter((name) => topics.get(name))]) {
      const found = await messages.byKey({
        topic,
        key,
        isUniqueKey: true,
        includesDeleted: true,
        countMax: 0,
        ...times,
      })
      const originals = found.map((each) => this.#propertiesOf(each)?.optionalText(COPIED_FROM) ?? '')
      if (originals.some((id) => logOffsetOf(id) === physicalOffset || formerIds.includes(id)))
        return this.#removeOpenLetter(physicalOffset)
    }
  }

  /** Parses a record's properties. The result is valid until the next call. */
  #propertiesOf(bytes: Buffer): PropertyScan | undefined {
    const record = this.#record
    if (record.read(bytes, 0, bytes.length, storedLogOffsetOf(bytes)) !== 'message') return undefined
    this.#properties.read(bytes, record.propertiesAt, record.propertiesEnd)
    return this.#properties
  }

  #removeOpenLetter(physicalOffset: number): void {
    const letters = this.#notRedriven.get(physicalOffset)?.letters
    if (letters) letters.open--
    this.#notRedriven.delete(physicalOffset)
  }
}

function countFrom(view: QueueView, from = 0): number {
  return view.end - Math.max(from, view.start) - view.deletedCount(from)
}

function goneCountOf(views: readonly QueueView[]): number {
  return views.reduce((sum, view) => sum + view.start + view.deletedCount(), 0)
}

/** Returns the log offset in an offset message id: its last 16 hex digits. NaN for other texts. */
function logOffsetOf(offsetId: string | undefined): number {
  return Number(`0x${offsetId?.slice(-16)}`)
}
