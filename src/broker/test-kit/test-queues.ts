import assert from 'node:assert/strict'
import type { HeapBudget } from '../../base/heap-budget.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { imageOf, type Outcome } from '../../store/test-kit/test-crash.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { Queue, QueueShape } from '../queues/model/queue.ts'
import { QueueMessage } from '../queues/model/queue-message.ts'
import { DEFAULT_QUEUE_RULES, type QueueRules } from '../queues/model/queue-rules.ts'
import type { Delivery, Receiver, Subscription } from '../queues/model/receiver.ts'
import type { QueueEngine } from '../queues/queue-engine.ts'
import { type StoreSettings, TEST_START_MS, testHost } from './broker-fixture.ts'

interface Memory {
  readonly memoryBytes?: number
  readonly heapBudget?: HeapBudget
}

const DURABLE: QueueShape = { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' }

export function messageWith(body: string, fields: Partial<QueueMessage> = {}): QueueMessage {
  const message = Object.assign(new QueueMessage(), fields)
  message.setBody(Buffer.from(body))
  return message
}

export function textOf({ body, bodyAt, bodyEnd }: QueueMessage): string {
  return body.toString('utf8', bodyAt, bodyEnd)
}

export class TestReceiver implements Receiver {
  priority = 0
  credit = 0
  isCancelled = false
  subscription: Subscription | undefined
  readonly got: { body: string; delivery: Delivery }[] = []

  /** A redelivered body ends with `*`. */
  get bodies(): string[] {
    return this.got.map(({ body, delivery }) => (delivery.isRedelivered ? `${body}*` : body))
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    assert.ok(this.credit-- > 0)
    this.got.push({ body: textOf(message), delivery })
  }

  cancelled(): void {
    this.isCancelled = true
  }

  grant(credit: number): void {
    this.credit += credit
    this.subscription?.resume()
  }
}

/** The queue engine of a broker that can crash. Dead letters go to the queue `dead`, as `body:reason`. */
export class QueuesFixture {
  /** By the name of the queue. */
  readonly rules = new Map<string, Partial<QueueRules>>()
  disk: FaultyDisk
  test: ModuleFixture
  readonly #store: Partial<StoreSettings>
  readonly #host: Memory
  readonly #settings: Partial<BrokerSettings>
  #boots = 0

  constructor(store: Partial<StoreSettings> = {}, host: Memory = {}, settings: Partial<BrokerSettings> = {}) {
    this.#settings = settings
    this.#host = host
    const clock = new VirtualClock(TEST_START_MS)
    this.#store = { commitLogFileBytes: 65_536, consumeQueueFileBytes: 20_000, ...store }
    this.disk = new FaultyDisk({ clock })
    this.test = this.#open(clock)
  }

  get engine(): QueueEngine {
    return this.test.broker.queues
  }

  /** Creates the queue if it is missing. */
  queue(name: string, rules?: Partial<QueueRules>, shape?: Partial<QueueShape>): Queue {
    if (rules) this.rules.set(name, rules)
    return this.engine.create(name, { ...DURABLE, ...shape })
  }

  publish(name: string, bodies: Iterable<string>, fields?: Partial<QueueMessage>): boolean[] {
    return Array.from(bodies, (body) => this.engine.publish(messageWith(body, fields), [this.queue(name)]))
  }

  async consume(name: string, credit = Number.POSITIVE_INFINITY, priority = 0): Promise<TestReceiver> {
    const receiver = Object.assign(new TestReceiver(), { credit, priority })
    receiver.subscription = this.engine.subscribe(this.queue(name), receiver)
    await this.pass(0)
    return receiver
  }

  /** The ready messages. */
  async bodies(name: string): Promise<string[]> {
    await this.pass(0)
    const browsing = this.engine.browse(this.queue(name), { skip: 0, countMax: 1e9, bytesMax: 1e9 })
    return (await this.test.clock.advanceUntilSettled(browsing, 1000)).map(({ message }) => textOf(message))
  }

  stored(needsSync = false): Promise<boolean> {
    const result = new Promise<boolean>((resolve) => this.engine.whenStored(resolve, needsSync))
    return this.test.clock.advanceUntilSettled(result, 60_000)
  }

  pass(ms: number): Promise<void> {
    return this.test.clock.advance(ms)
  }

  /** @param damage changes the disk between the two processes */
  async restart(how: Outcome | 'stop', damage?: (disk: FaultyDisk) => void): Promise<void> {
    await this.reopen(how, damage)
    assert.ok(await this.test.clock.advanceUntil(() => this.engine.isServing, 1000), this.engine.problem)
  }

  /** Like `restart`, but does not wait for the queues. */
  async reopen(how: Outcome | 'stop', damage?: (disk: FaultyDisk) => void): Promise<void> {
    if (how === 'stop') await this.test.close()
    else if (how !== 'kill') this.#boots++
    const clock = new VirtualClock(this.test.clock.nowMs())
    this.disk = imageOf(this.disk, how === 'stop' ? 'kill' : how).copy({ clock })
    damage?.(this.disk)
    this.test = this.#open(clock)
  }

  #open(clock: VirtualClock): ModuleFixture {
    const host = { ...testHost(this.disk, clock), ...this.#host, bootId: `boot ${this.#boots}` }
    const test = ModuleFixture.make({
      host,
      heapBudget: this.#host.heapBudget,
      store: this.#store,
      settings: this.#settings,
    })
    test.broker.queues.owner = {
      rulesOf: ({ name }) => ({ ...DEFAULT_QUEUE_RULES, ...this.rules.get(name) }),
      deadLetter: (_, message, { reason }) =>
        this.publish('dead', [`${textOf(message)}:${reason}`]).every(Boolean),
    }
    test.broker.open()
    return test
  }
}

/**
 * Reads a number before and after the work at the end of each turn.
 * @returns a function for its largest change between two readings
 */
export function largestChange(clock: VirtualClock, read: () => number): () => number {
  let [last, largest] = [read(), 0]
  const note = (): number => {
    largest = Math.max(largest, Math.abs(read() - last))
    last = read()
    return largest
  }
  const endOfTurn = clock.endOfTurn.bind(clock)
  clock.endOfTurn = (callback) =>
    endOfTurn(() => {
      note()
      callback()
    })
  return note
}
