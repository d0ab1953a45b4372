import { KeyedTable } from '../../../../broker/tables/metadata/keyed-table.ts'
import type { TableCodec } from '../../../../broker/tables/metadata/table-codec.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { LazyList, mapped } from '../../../../protocol/json/lazy-json.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { LOCK_MS_MAX } from './queue-locks.ts'

/**
 * A queue of a group and the client that holds it. An empty client id means that the queue was
 * unlocked.
 */
interface Holding extends TopicQueue {
  readonly group: string
  readonly clientId: string
}

const codec: TableCodec<Holding> = {
  encodeLine: (_, holding, isDeleted) => JSON.stringify(isDeleted ? { ...holding, clientId: '' } : holding),
  decodeLine: (text) => {
    const [key, holding] = readEntry(JsonFields.ofBody(Buffer.from(text), 'queue holder'))
    return [key, holding.clientId === '' ? undefined : holding]
  },
  encodeFile: (entries) => ({ holders: new LazyList(mapped(entries, ([, holding]) => ({ ...holding }))) }),
  decodeFile: (fields) => fields.readingObjects('holders', readEntry),
}

/**
 * The clients that held the queues of ordered groups when the broker stopped. As in RocketMQ, locks
 * are lost at a stop, and the first client that requests a queue after the start gets it. But until
 * the former locks would have expired, only their holders may move the group's offset back
 * (`OffsetCommitGuard`). The journal contains changes of holders, not renewals.
 */
export class PreviousLockHolders extends KeyedTable<Holding> {
  /** Holders of the previous run, for queues that have not been locked since the start. The table has them too. */
  readonly #previous = new Map<string, Holding>()
  #previousGroups: ReadonlySet<string> = new Set()
  #untilMs = 0

  constructor() {
    super({
      fileName: 'queueHolders.json',
      about: 'clients that held the locks of queues',
      journalKind: 'h',
      syncsAtOnce: false,
      isAlwaysStored: true,
      codec,
    })
  }

  /** The clients that hold queues. Before `start`, those of the previous run. */
  get holdings(): readonly Holding[] {
    return [...this.all].flatMap(([key, holding]) => (this.#previous.has(key) ? [] : holding))
  }

  /**
   * Called at the start of the broker. Turns the holders of the previous run into previous holders.
   */
  start(nowMs: number): void {
    for (const [key, holding] of this.all) this.#previous.set(key, holding)
    this.#previousGroups = new Set([...this.#previous.values()].map(({ group }) => group))
    this.#untilMs = nowMs + LOCK_MS_MAX
  }

  /** Called when the wall clock was set. Keeps the remaining time. */
  clockSet(byMs: number): void {
    this.#untilMs += byMs
  }

  /** Deletes the previous holders once their locks would have expired. */
  expire(nowMs: number): void {
    if (nowMs <= this.#untilMs || this.#previousGroups.size === 0) return
    for (const key of this.#previous.keys()) this.entries.delete(key)
    this.#previous.clear()
    this.#previousGroups = new Set()
    this.onChange('')
  }

  /** Called when a client has locked a queue that it did not hold before. */
  taken(group: string, { queueId, topic }: TopicQueue, clientId: string): void {
    const holding = { group, topic, queueId, clientId }
    const key = keyOf(holding)
    this.#previous.delete(key)
    this.set(key, holding)
  }

  /** Called when a queue is no longer locked. */
  released(group: string, { queueId, topic }: TopicQueue): void {
    const key = keyOf({ group, topic, queueId })
    if (!this.#previous.has(key)) this.delete(key)
  }

  /** Whether the group has previous holders. */
  has(group: string): boolean {
    return this.#previousGroups.has(group)
  }

  /**
   * Returns the client that held a queue when the broker stopped. Undefined if the queue was locked
   * since, or the former lock would have expired.
   */
  find(group: string, { queueId, topic }: TopicQueue, nowMs: number): string | undefined {
    return nowMs <= this.#untilMs ? this.#previous.get(keyOf({ group, topic, queueId }))?.clientId : undefined
  }
}

function readEntry(fields: JsonFields): [string, Holding] {
  const holding = {
    group: fields.text('group'),
    topic: fields.text('topic'),
    queueId: fields.integer('queueId'),
    clientId: fields.text('clientId'),
  }
  return [keyOf(holding), holding]
}

function keyOf({ group, queueId, topic }: Omit<Holding, 'clientId'>): string {
  return `${topic}@${group}/${queueId}`
}
