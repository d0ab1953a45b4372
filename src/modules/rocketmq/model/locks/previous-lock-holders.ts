import { KeyedTable } from '../../../../broker/tables/metadata/keyed-table.ts'
import type { TableCodec } from '../../../../broker/tables/metadata/table-codec.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../../../../protocol/json/lazy-json.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { LOCK_MS_MAX } from './queue-locks.ts'

/** A queue lock and the client that holds it. An empty client id means that the queue was unlocked. */
interface LockHolder extends TopicQueue {
  readonly group: string
  readonly clientId: string
}

const codec: TableCodec<LockHolder> = {
  encodeLine: (_, holding, isDeleted) => JSON.stringify(isDeleted ? { ...holding, clientId: '' } : holding),
  decodeLine: (text) => {
    const [key, holding] = readEntry(JsonFields.ofBody(Buffer.from(text), 'queue holder'))
    return [key, holding.clientId === '' ? undefined : holding]
  },
  encodeFile: (entries) => ({ holders: new LazyList(mapLazily(entries, ([, holding]) => ({ ...holding }))) }),
  decodeFile: (fields) => fields.objectsInSteps('holders', readEntry),
}

/**
 * The clients that held the queues of ordered groups when the broker stopped. As in RocketMQ, locks
 * are lost at a stop, and the first client that requests a queue after the start gets it. But until
 * the former locks would have expired, only their holders may move the group's offset back
 * (`OffsetCommitGuard`). The journal contains changes of holders, not renewals.
 */
export class PreviousLockHolders extends KeyedTable<LockHolder> {
  /** Lock holders from before the restart, for queues that nobody has locked since. A subset of the stored table. */
  readonly #previous = new Map<string, LockHolder>()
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

  /** The current lock holders. Before `start`, those from before the restart. */
  get holdings(): readonly LockHolder[] {
    return [...this.all].flatMap(([key, holding]) => (this.#previous.has(key) ? [] : holding))
  }

  /** Called at the broker's start. Treats all stored holders as previous holders until their locks would expire. */
  start(nowMs: number): void {
    for (const [key, holding] of this.all) this.#previous.set(key, holding)
    this.#previousGroups = new Set([...this.#previous.values()].map(({ group }) => group))
    this.#untilMs = nowMs + LOCK_MS_MAX
  }

  /** Called when the wall clock has jumped. Preserves the time until the previous locks expire. */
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

  /** Whether any queue of the group still has a lock holder from before the restart. */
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

function readEntry(fields: JsonFields): [string, LockHolder] {
  const holding = {
    group: fields.text('group'),
    topic: fields.text('topic'),
    queueId: fields.integer('queueId'),
    clientId: fields.text('clientId'),
  }
  return [keyOf(holding), holding]
}

function keyOf({ group, queueId, topic }: Omit<LockHolder, 'clientId'>): string {
  return `${topic}@${group}/${queueId}`
}
