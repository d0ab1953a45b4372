import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import type { RetentionSite } from '../retention/retention-site.ts'
import { TopicClient } from '../retention/topic-client.ts'
import type { Read } from '../retention/topic-ledger.ts'
import type { TopicPlan } from '../retention/topic-plans.ts'
import { ID } from '../retention/topic-readings.ts'
import { QueueClient } from './queue-client.ts'
import type { RunPlan, Stage } from './stage.ts'

const PAUSE_MS_MAX = 1200
const SENDS = { produce: 4, send: 1 }
const large = { valueBytesMax: 12_000, actions: SENDS }
const forever = { ...large, keptMs: Number.POSITIVE_INFINITY }
const trimmed = { ...forever, name: 'trimmed', actions: { ...SENDS, trim: 2 } }
const recreated = { ...forever, name: 'recreated', actions: { ...SENDS, recreate: 1 } }

const OTHERS: readonly TopicPlan[] = [
  trimmed,
  recreated,
  { ...large, name: 'plain' },
  { ...large, name: 'short', keptMs: 3000 },
  { ...forever, name: 'sized', keptBytes: 30_000 },
  { ...forever, name: 'idle', actions: { idle: 1, transact: 1, produce: 1 } },
  { ...forever, name: 'table', isCompacted: true, valueBytesMax: 3000 },
]

/** None has a quarter of the bytes, so they share their segments. */
const ONE_CLASS: readonly TopicPlan[] = [
  trimmed,
  recreated,
  ...[...'abcd'].map((name) => ({ ...forever, name })),
]

/** The clients of some topics, and of a queue. An error of a client is unhandled, and so fails the run. */
export class TieringLoad {
  /** Whether records and topics are deleted. */
  deletes = true
  readonly #stage: Stage
  readonly #site: () => RetentionSite
  readonly #clients: readonly TopicClient[]
  readonly #queue: QueueClient | undefined
  readonly #marks: { readonly owner: object; readonly atMs: number; readonly undo: () => void }[] = []
  readonly #actions = new Map<TopicClient, Promise<void>>()
  #stopCount = 0

  constructor(stage: Stage, site: () => RetentionSite, { folds, isBrief }: RunPlan) {
    const { tally } = stage
    const random = new RepeatingRandom(stage.random.u32())
    const left = [...OTHERS]
    const drawn = (isBrief ? [7] : [2, 6]).flatMap((count) => left.splice(randomBelow(random, count), 1))
    const plans = folds ? ONE_CLASS : [{ ...forever, name: 'all' }, ...drawn]
    const parts = {
      host: site().access.host,
      leader: () => site().access.leader(),
      brokerMs: Number.POSITIVE_INFINITY,
    }
    this.#stage = stage
    this.#site = site
    this.#clients = plans.map((plan) => new TopicClient({ ...parts, random, tally }, plan))
    this.#queue = randomBelow(random, isBrief ? 8 : 2) === 0 ? new QueueClient(stage) : undefined
    for (const { ledger } of this.#clients) this.#mark(ledger)
    if (this.#queue) this.#mark(this.#queue)
  }

  async start(): Promise<void> {
    for (const { link } of this.#clients) link.drop()
    await Promise.all(this.#clients.map((client) => client.create()))
    for (const client of this.#clients) void this.#loop(client)
  }

  async stop(): Promise<void> {
    this.#stopCount++
    await Promise.all(this.#actions.values())
  }

  /** Allows the loss of all that was not acknowledged before a time. Call it after `stop`. */
  loseFrom(lostMs: number): void {
    const last = new Map(
      this.#marks.filter(({ atMs }) => atMs < lostMs).map(({ owner, undo }) => [owner, undo]),
    )
    for (const undo of last.values()) undo()
  }

  /** Reads all at the leader, after `stop`. @returns why that must be tried again */
  async audit(): Promise<string | undefined> {
    const failures = await Promise.all(
      this.#clients.map(async (client) => {
        client.link.drop()
        const readings = await client.read()
        return typeof readings === 'string' ? `I31: ${client.plan.name} is not readable: ${readings}` : []
      }),
    )
    return failures.flat()[0]
  }

  /** Reads what `audit` does not: the queue at a leader, and the topics at a replica. */
  async auditStore(broker: Broker, by: string): Promise<void> {
    if (!broker.role.isSlave) return this.#queue?.audit(broker.queues)
    const { clock } = this.#stage
    for (const { ledger, plan } of this.#clients) {
      const beganMs = clock.nowMs()
      ledger.check({
        ...(await readStore(broker, plan.name, ledger.start)),
        by,
        beganMs,
        endedMs: clock.nowMs(),
      })
      this.#stage.tally.add('reading at a replica')
    }
  }

  async #loop(client: TopicClient): Promise<void> {
    for (const stopCount = this.#stopCount; stopCount === this.#stopCount; ) {
      const { leading } = this.#site()
      if (leading) this.#queue?.act(leading)
      this.#actions.set(client, client.act(this.deletes ? client.plan.actions : SENDS))
      await this.#actions.get(client)
      this.#mark(client.ledger)
      if (this.#queue) this.#mark(this.#queue)
      await client.link.pause(randomBelow(this.#stage.random, PAUSE_MS_MAX))
    }
  }

  #mark(owner: { mark(): () => void }): void {
    this.#marks.push({ owner, atMs: this.#stage.clock.nowMs(), undo: owner.mark() })
  }
}

/** Long random values would take a tenth of the CPU time. */
class RepeatingRandom extends SeededRandom {
  override bytes(count: number): Buffer {
    return Buffer.alloc(count, super.bytes(61))
  }
}

async function readStore(
  { producers, store }: Broker,
  topic: string,
  start: number,
): Promise<{ records: Read[]; end: number }> {
  const { reader } = store
  const queue = store.queues.existing(topic, 0)
  const records: Read[] = []
  if (queue) await producers.whenKnown(queue)
  for (
    let offset = start;
    queue && offset < queue.maxOffset;
    offset = Math.max(reader.nextBeginOffset, offset + 1)
  ) {
    const request = { queueOffset: offset, countMax: 1000, bytesMax: 1e9, filter: undefined }
    while (reader.read(queue, producers.withoutSkipped(queue, request)) === 'loading') await reader.load()
    const bytes = Buffer.alloc(reader.slices.bytes)
    reader.slices.copyTo(bytes, 0)
    for (const { body, properties, queueOffset } of decodeMessages(bytes))
      records.push({ id: String(properties.get(ID)), offset: queueOffset, value: body })
  }
  return { records, end: queue?.maxOffset ?? 0 }
}
