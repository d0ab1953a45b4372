import { setTimeout as pause } from 'node:timers/promises'
import {
  type Client,
  type ConnectOptions,
  type Consumer,
  type ConsumerOptions,
  connect,
  type Handler,
  type Message,
  type Producer,
} from '#ternmq/client/index.ts'
import { until } from '../../harness/eventually.ts'
import { ROOT } from './brokers.ts'

const BATCH_SIZE = 25

/** The programs of the shop. Each has a client of its own, as it would have a process. */
export class Shop {
  readonly client: Client
  readonly #clients = new Set<Client>()
  readonly #closing = new AbortController()

  constructor(client: Client) {
    this.client = client
    this.#clients.add(client)
  }

  /** Aborted when the shop closes. */
  get signal(): AbortSignal {
    return this.#closing.signal
  }

  /** Creates topics with 4 queues on each broker. */
  async createTopics(topics: readonly string[]): Promise<void> {
    await Promise.all(topics.map((topic) => this.client.admin.createTopic({ topic, queueCount: 4 })))
  }

  async connect(instanceName: string, options: ConnectOptions = {}): Promise<Client> {
    const namesrv = [...this.client.admin.namesrvAddresses]
    const client = await connect({ namesrv, instanceName, ...ROOT, ...options })
    if (this.signal.aborted) await client.close()
    this.#clients.add(client)
    return client
  }

  async producer(group: string, options: ConnectOptions = {}): Promise<Producer> {
    return (await this.connect(`${group}-1`, options)).producer({ group, timeoutMs: 30_000 })
  }

  /** Starts a member of a group, which stays. */
  async member(
    name: string,
    { trace = false, ...options }: ConsumerOptions & Pick<ConnectOptions, 'trace'>,
    handler: Handler = () => undefined,
  ): Promise<Consumer> {
    const consumer = (await this.connect(name, { trace })).consumer({ from: 'earliest', ...options })
    await consumer.start()
    void consumer.run(handler)
    return consumer
  }

  /** Lets a member consume the whole topic and leave. Its group keeps the offsets. */
  async consumeAndLeave(group: string, topic: string): Promise<void> {
    const consumer = await this.member(`${group}-1`, { group, topic })
    await this.untilConsumed(topic, group, [consumer])
    await consumer.close()
  }

  /** Waits until the members have committed the end of each queue. */
  async untilConsumed(topic: string, group: string, members: readonly Consumer[]): Promise<void> {
    const { admin } = this.client
    for (const queue of await admin.queues(topic)) {
      const end = await admin.maxOffset(queue)
      await this.until(async () => {
        await Promise.all(members.map((member) => member.commit()))
        return ((await admin.committedOffset(group, queue)) ?? 0) >= end
      })
    }
  }

  /** Waits for a state that costs requests to find out. */
  async until(isDone: () => Promise<boolean>): Promise<void> {
    await until(async () => (await isDone()) || pause(100, false, { signal: this.signal }))
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all([...this.#clients].map((client) => client.close({ drainMs: 0 })))
  }
}

/** Sends the messages with the numbers from `from` to `to` - 1, in batches that go to the queues in turn. */
export async function sendRange(
  producer: Producer,
  [from, to]: readonly [number, number],
  messageOf: (number: number) => Message,
): Promise<void> {
  for (let first = from; first < to; first += BATCH_SIZE) {
    const length = Math.min(BATCH_SIZE, to - first)
    await producer.sendBatch(Array.from({ length }, (_, index) => messageOf(first + index)))
  }
}
