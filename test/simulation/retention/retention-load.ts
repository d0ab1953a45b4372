import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { type ClientParts, TopicClient } from './topic-client.ts'
import { HELD_PLAN, TOPIC_PLANS } from './topic-plans.ts'

export const FILE_BYTES = 65_536

/** The settings of brokers under this load. */
export const loadSettings = {
  mappedFileSizeCommitLog: String(FILE_BYTES),
  mappedFileSizeConsumeQueue: '1000',
  maxHashSlotNum: '100',
  maxIndexNum: '400',
  autoCreateTopicEnable: 'false',
} as const

/** The clients of topics with all kinds of retention. The brokers can be simulated or real. */
export class RetentionLoad {
  /** Size of all records in the last `audit`. */
  liveBytes = 0
  readonly #parts: ClientParts
  readonly #clients: readonly TopicClient[]
  readonly #holder: TopicClient
  #loops: Promise<void>[] = []
  #isSending = false
  #failure: unknown

  constructor(parts: ClientParts) {
    this.#parts = parts
    this.#holder = new TopicClient(parts, HELD_PLAN)
    this.#clients = [...TOPIC_PLANS.map((plan) => new TopicClient(parts, plan)), this.#holder]
  }

  /** Resolves when the topics exist. */
  async start(pauseMsMax: number): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.create()))
    this.#isSending = true
    this.#loops = this.#clients.slice(0, -1).map(async (client) => {
      try {
        for (; this.#isSending; await client.link.pause(randomBelow(this.#parts.random, pauseMsMax)))
          await client.act()
      } catch (error) {
        this.#failure ??= error
      }
    })
  }

  /** Keeps a transaction open while the other clients continue. @returns whether its end was acknowledged */
  hold(wait: () => Promise<void>): Promise<boolean> {
    return this.#holder.transact(wait)
  }

  /** @throws the first error of a client */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  async stop(): Promise<void> {
    this.#isSending = false
    await Promise.all(this.#loops)
    this.check()
  }

  /**
   * Reads all topics at the present leader, after `stop`.
   * @returns what the leader has yet to do
   * @throws AssertionError if a record is lost or has returned
   */
  async audit(): Promise<string | undefined> {
    let outstanding: string | undefined
    this.liveBytes = 0
    for (const client of this.#clients) {
      client.link.drop()
      const readings = await client.read()
      if (typeof readings === 'string') return `I31: ${client.plan.name} is not readable: ${readings}`
      for (const reading of [readings.kafka, readings.rocketmq])
        outstanding ??= client.ledger.outstanding(reading, FILE_BYTES)
      this.liveBytes += readings.bytes + client.systemBytes
    }
    return outstanding
  }

  /** Describes a store size that is above the bound, by the last `audit`. */
  excessOf(storeBytes: number): string | undefined {
    const isAbove = storeBytes > 2 * this.liveBytes + 3 * FILE_BYTES
    return isAbove ? `I33: a store has ${storeBytes} bytes for ${this.liveBytes} live ones` : undefined
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map(({ link }) => link.close()))
  }
}
