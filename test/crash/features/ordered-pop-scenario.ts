import type { Producer } from '#ternmq/client/index.ts'
import type { FeatureContext } from './feature-context.ts'
import type { FeatureScenario } from './feature-scenario.ts'
import { FeatureTally } from './feature-tally.ts'
import { type InOrder, OrderedPopQueue } from './ordered-pop-queue.ts'
import { PopClient, type Popped } from './pop-client.ts'
import type { Round } from './round.ts'

const QUEUES = { topic: 'crash-pop-order', queueCount: 2 }
const GROUP = 'crash-pop-order-group'
const INVISIBLE_MS = 800
const CONSUMERS = 3

/**
 * Messages that are popped in order. They are acknowledged one by one, together, in part or out of
 * order, made invisible for another time, or left until they expire. A queue must return no further
 * messages until all messages of the last pop are acknowledged or visible again. It then continues
 * with the first one that is not acknowledged, also after a crash of the broker.
 */
export class OrderedPopScenario implements FeatureScenario {
  readonly #tally = new FeatureTally('pop in order')
  readonly tallies = [this.#tally]
  readonly topics = [QUEUES]
  readonly #context: FeatureContext
  readonly #producer: Producer
  readonly #popClient: PopClient
  readonly #queues: readonly OrderedPopQueue[]
  #isLast = false
  #next = 0

  constructor(context: FeatureContext) {
    this.#context = context
    this.#producer = context.client.producer({ retries: 0, group: 'crash-pop-order' })
    this.#popClient = new PopClient(context, { group: GROUP, topic: QUEUES.topic, isOrdered: true })
    this.#queues = Array.from(
      { length: QUEUES.queueCount },
      (_, queueId) => new OrderedPopQueue(this.#tally, `${QUEUES.topic}/${queueId}`),
    )
  }

  send(round: Round): Promise<void>[] {
    return [round.repeat(() => this.#sendOne(), 5)]
  }

  consume(round: Round): Promise<void>[] {
    return Array.from({ length: CONSUMERS }, () => round.repeat(() => this.#popSome()))
  }

  async finish(): Promise<void> {
    this.#isLast = true
  }

  get isSettled(): boolean {
    return this.#queues.every(({ isSettled }) => isSettled)
  }

  async check(): Promise<void> {
    for (const [queueId, queue] of this.#queues.entries()) {
      if (!queue.isSettled) this.#tally.addFault('lost', queue.missing)
      const name = { topic: QUEUES.topic, brokerName: 'broker-a', queueId }
      const committed = (await this.#context.client.admin.committedOffset(GROUP, name)) ?? 0
      if (committed < queue.ackedEnd)
        this.#tally.addFault(
          'lost',
          `offset ${committed} is committed, but ${queue.ackedEnd} messages are acknowledged`,
        )
    }
  }

  async close(): Promise<void> {
    await this.#producer.close()
  }

  async #sendOne(): Promise<void> {
    const text = String(this.#next++)
    this.#tally.sent++
    const { queue, queueOffset } = await this.#producer.send({ topic: QUEUES.topic, body: text })
    this.#tally.acked++
    this.#queues[queue.queueId]?.sent(queueOffset, text)
  }

  async #popSome(): Promise<void> {
    const popped = await this.#popClient.pop({ max: 8, invisibleMs: INVISIBLE_MS, pollMs: 200 })
    await Promise.all(
      this.#queues.map((queue, queueId) =>
        this.#consume(
          queue,
          popped.filter(({ handle }) => handle.queueId === queueId),
        ),
      ),
    )
  }

  async #consume(queue: OrderedPopQueue, popped: readonly Popped[]): Promise<void> {
    const taken = queue.delivered(popped)
    if (taken.length === 0) return
    const choice = this.#isLast ? 0 : this.#context.pick(0, 100)
    if (choice < 45) await this.#acknowledgeEach(queue, popped, taken)
    else if (choice < 65)
      await this.#acknowledge(queue, taken, popped[0]?.handle.popTimeMs, () => this.#together(popped))
    else if (choice < 80) await this.#acknowledgeEach(queue, popped.slice(0, this.#context.pick(0, 8)), taken)
    else if (choice < 88) await this.#acknowledgeEach(queue, popped.slice(this.#context.pick(0, 8)), taken)
    else if (choice < 96) await this.#postpone(queue, popped, taken)
  }

  #together(popped: readonly Popped[]): Promise<void> {
    return this.#popClient.ackTogether(popped.map(({ handle }) => handle))
  }

  async #acknowledgeEach(
    queue: OrderedPopQueue,
    popped: readonly Popped[],
    taken: readonly InOrder[],
  ): Promise<void> {
    for (const { handle } of popped) {
      const message = taken.find(({ queueOffset }) => queueOffset === handle.queueOffset)
      if (message)
        await this.#acknowledge(queue, [message], handle.popTimeMs, () => this.#popClient.ack(handle))
    }
  }

  async #acknowledge(
    queue: OrderedPopQueue,
    messages: readonly InOrder[],
    popTimeMs: number | undefined,
    request: () => Promise<void>,
  ): Promise<void> {
    const acknowledged = queue.acknowledging(messages, popTimeMs)
    await request()
    acknowledged()
  }

  async #postpone(
    queue: OrderedPopQueue,
    popped: readonly Popped[],
    taken: readonly InOrder[],
  ): Promise<void> {
    const index = this.#context.pick(0, taken.length)
    const [one, message] = [popped[index], taken[index]]
    if (!one || !message) return
    const delayMs = this.#context.pick(0, 2 * INVISIBLE_MS)
    const postponed = queue.postponing(message, delayMs)
    const { popTimeMs, invisibleMs } = await this.#popClient.changeInvisible(one.handle, delayMs)
    postponed(popTimeMs + invisibleMs)
  }
}
