import { MqError } from '../../../base/errors.ts'
import type { Steps } from '../../../base/steps.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList } from '../../../protocol/json/lazy-json.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { LargeMetadataTable } from '../../tables/metadata/metadata.ts'
import { emptyLedger, type LedgerContent } from './producer-ledger.ts'
import type { ProducerState, StoredBatch } from './producer-state.ts'

/** Maximum number of producers, or aborted ranges, in one string of the table's file. */
const ITEMS_PER_TEXT = 64

/** The producer state of a queue at one offset. */
export interface ProducerSnapshot extends TopicQueue, LedgerContent {
  /** The queue has no producer mark before this offset. */
  readonly from: number
  /** The snapshot includes the producer marks before this offset. */
  readonly next: number
  /** Log offset and store time of the snapshot's last record, to detect a changed log; -1 if unknown. */
  readonly recordAt: number
  readonly recordMs: number
  /** End of the log when the snapshot was taken. */
  readonly logEnd: number
}

interface Row extends ProducerSnapshot {
  /** Number of changes since `begin`. A journaled change applies only to the revision that it was made from. */
  readonly revision: number
}

/**
 * The queues with marks of Kafka producers, each with its last snapshot. Each replica has its own table,
 * which follows from its own log. The journal gets only the differences between snapshots.
 *
 * A row or a change is a head and parts, in the journal with `;` between them:
 *
 *     topic queueId revision from next recordAt recordMs logEnd transactionalEnd shownEnd firstMarker
 *     p producerId epoch nextSequence lastMs firstOffset endOffset beganMs (5 numbers of a batch)*,...
 *     f producerId*      forgotten producers
 *     a (4 numbers)*     more aborted ranges
 */
export class ProducerTable implements LargeMetadataTable {
  readonly fileName = 'producers.json'
  readonly about = 'sequence numbers and transactions of idempotent producers, by queue'
  readonly journalKind = 'P'
  readonly isOwn = true
  /** True only while a queue is added: a lost snapshot only prolongs the replay, but a lost queue is never replayed. */
  syncsAtOnce = false
  isUnused = true
  onChange: (text: string) => void = () => undefined
  #rows = new Map<string, Row>()

  get size(): number {
    return this.#rows.size
  }

  get(queue: TopicQueue): ProducerSnapshot | undefined {
    return this.#rows.get(keyOf(queue))
  }

  queues(): TopicQueue[] {
    return [...this.#rows.values()].map(({ queueId, topic }) => ({ topic, queueId }))
  }

  /** Starts an empty snapshot for a queue that has no producer mark before `from`, replacing any earlier one. */
  begin({ queueId, topic }: TopicQueue, from: number, logEnd: number): ProducerSnapshot {
    const place = { from, next: from, recordAt: -1, recordMs: -1, logEnd }
    const row = { topic, queueId, revision: 0, ...place, ...emptyLedger() }
    this.#rows.set(keyOf(row), row)
    this.isUnused = false
    this.syncsAtOnce = true
    this.onChange(`+${headOf(row)}`)
    this.syncsAtOnce = false
    return row
  }

  /** Replaces the snapshot of a queue with a later one of the same ledger. */
  put(snapshot: ProducerSnapshot): void {
    const before = this.#rows.get(keyOf(snapshot))
    if (!before) return
    const row = { ...snapshot, revision: before.revision + 1 }
    this.#rows.set(keyOf(row), row)
    this.onChange(`+${[...textsOf(row, before)].join(';')}`)
  }

  delete(queue: TopicQueue): void {
    if (this.#rows.delete(keyOf(queue))) this.onChange(`-${keyOf(queue)}`)
  }

  replay(text: string): void {
    this.isUnused = false
    if (text[0] === '-') {
      this.#rows.delete(text.slice(1))
      return
    }
    const [head = '', ...parts] = text.slice(1).split(';')
    const change = new RowReader(head)
    const before = this.#rows.get(change.key)
    if (change.revision > 0 && before?.revision !== change.revision - 1) return
    if (before && change.revision > 0) change.continueAfter(before)
    for (const part of parts) change.add(part)
    this.#rows.set(change.key, change.row())
  }

  *prepare(content: Buffer): Steps<() => void> {
    const fields = yield* JsonFields.ofFileInSteps(content, this.fileName)
    const readers: RowReader[] = []
    for (const text of fields.texts('queues')) {
      if (text[0] === '+') readers.push(new RowReader(text.slice(1)))
      else readers.at(-1)?.add(text)
      yield
    }
    return () => {
      this.#rows = new Map(readers.map((reader) => [reader.key, reader.row()]))
      this.isUnused = false
    }
  }

  content(): FastJsonObject {
    const rows = [...this.#rows.values()]
    return {
      queues: new LazyList({
        *[Symbol.iterator](): Generator<string> {
          for (const row of rows) yield* textsOf(row, { ...emptyLedger(), next: 0 }, '+')
        },
      }),
    }
  }
}

function keyOf({ queueId, topic }: TopicQueue): string {
  return `${topic} ${queueId}`
}

function headOf(row: Row): string {
  const { from, logEnd, next, recordAt, recordMs, revision, shownEnd, transactionalEnd } = row
  const firstMarker = Math.min(row.aborted.firstMarker, next)
  const numbers = [revision, from, next, recordAt, recordMs, logEnd, transactionalEnd, shownEnd, firstMarker]
  return `${keyOf(row)} ${numbers.join(' ')}`
}

/** Serializes a row: its head, and then its differences from an earlier state. */
function* textsOf(row: Row, before: LedgerContent & { next: number }, prefix = ''): Generator<string> {
  yield prefix + headOf(row)
  const forgotten = [...before.producers.keys()].filter((producerId) => !row.producers.has(producerId))
  if (forgotten.length > 0) yield `f ${forgotten.join(' ')}`
  const changed = [...row.producers.values()].filter((each) => before.producers.get(each.producerId) !== each)
  for (let at = 0; at < changed.length; at += ITEMS_PER_TEXT) {
    const some = changed.slice(at, at + ITEMS_PER_TEXT)
    yield `p ${some.map(producerText).join(',')}`
  }
  for (const values of row.aborted.valuesFrom(before.next, ITEMS_PER_TEXT)) yield `a ${values.join(' ')}`
}

function producerText({ batches, epoch, lastMs, nextSequence, open, producerId }: ProducerState): string {
  const openText = open ? `${open.firstOffset} ${open.endOffset} ${open.beganMs}` : '-1 -1 -1'
  let text = `${producerId} ${epoch} ${nextSequence} ${lastMs} ${openText}`
  for (const { count, endOffset, firstOffset, firstSequence, missingCount } of batches)
    text += ` ${firstSequence} ${count} ${missingCount} ${firstOffset} ${endOffset}`
  return text
}

/** Parses a row of the producer table from its head and parts. */
class RowReader {
  readonly key: string
  readonly revision: number
  readonly #head: Omit<Row, 'producers' | 'aborted'>
  readonly #firstMarker: number
  #producers = new Map<number, ProducerState>()
  #aborted = emptyLedger().aborted

  /** Parses the head of a row. @throws MqError badBody */
  constructor(head: string) {
    const topic = head.slice(0, Math.max(head.indexOf(' '), 0))
    const numbers = new NumberReader(head.slice(topic.length + 1))
    const take = (): number => numbers.readNumber()
    const place = { topic, queueId: take(), revision: take(), from: take(), next: take() }
    const record = { recordAt: take(), recordMs: take(), logEnd: take() }
    this.#head = { ...place, ...record, transactionalEnd: take(), shownEnd: take() }
    this.#firstMarker = take()
    this.key = keyOf(place)
    this.revision = place.revision
  }

  /** Starts from an earlier row's state. Its producer map is shared, as the journal is replayed only at startup. */
  continueAfter({ aborted, producers }: Row): void {
    this.#producers = producers instanceof Map ? producers : new Map(producers)
    this.#aborted = aborted
  }

  /** Parses one more part of the row. @throws MqError badBody */
  add(part: string): void {
    const text = part.slice(2)
    if (part[0] === 'a') this.#aborted = this.#aborted.withValues(new NumberReader(text).all)
    else if (part[0] === 'f') for (const id of new NumberReader(text).all) this.#producers.delete(id)
    else
      for (const producer of text.split(',').map(readProducer)) {
        const { lastMs, producerId } = producer
        // Reinsert a producer with a newer record, because the map is ordered by last record.
        if (this.#producers.get(producerId)?.lastMs !== lastMs) this.#producers.delete(producerId)
        this.#producers.set(producerId, producer)
      }
  }

  row(): Row {
    return { ...this.#head, producers: this.#producers, aborted: this.#aborted.from(this.#firstMarker) }
  }
}

function readProducer(text: string): ProducerState {
  const numbers = new NumberReader(text)
  const take = (): number => numbers.readNumber()
  const [producerId, epoch, nextSequence, lastMs] = [take(), take(), take(), take()]
  const open = { firstOffset: take(), endOffset: take(), beganMs: take() }
  const batches: StoredBatch[] = []
  while (numbers.hasMore)
    batches.push({
      firstSequence: take(),
      count: take(),
      missingCount: take(),
      firstOffset: take(),
      endOffset: take(),
    })
  return { producerId, epoch, nextSequence, lastMs, batches, open: open.firstOffset < 0 ? undefined : open }
}

class NumberReader {
  readonly all: readonly number[]
  #position = 0

  /** Returns the next number. @throws MqError badBody if there is none */
  constructor(text: string) {
    this.all = text.split(' ').map(Number)
    if (!this.all.every(Number.isFinite)) throw damagedEntryError()
  }

  get hasMore(): boolean {
    return this.#position < this.all.length
  }

  /** @throws MqError badBody */
  readNumber(): number {
    const value = this.all[this.#position++]
    if (value === undefined) throw damagedEntryError()
    return value
  }
}

function damagedEntryError(): MqError {
  return new MqError('badBody', 'an entry of the table of producers is damaged')
}
