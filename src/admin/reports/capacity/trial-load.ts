import { MqError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/host.ts'
import type { Producer } from '../../../client/index.ts'
import { Cluster } from '../../cluster/cluster.ts'
import { runtimeInfo } from '../../cluster/runtime-info.ts'
import { Latencies } from './latencies.ts'
import type { TrialBrokers } from './machine.ts'

const TOPIC = 'capacity'

/** The send timeout is long, so that a slow machine gives a slow result instead of an error. */
const SEND_MS_MAX = 30_000

/** The longest wait for messages that are known to be stored. */
const PULL_MS_MAX = 30_000

/** Messages per pull, the same number that the official clients request. */
const PULL_MESSAGES = 32

/** A closed-loop send load: each producer has its own connection, and waits for each acknowledgement. */
export interface SendLoad {
  readonly body: Buffer
  readonly producers: number
  readonly ms: number
  /** The load ends early once it has sent this many body bytes. */
  readonly bytesMax: number
}

export interface SendFigures {
  readonly size: number
  readonly producers: number
  readonly messagesPerS: number
  readonly p50Ms: number
  readonly p99Ms: number
  /** CPU time of the master or leader per message. */
  readonly cpuUs: number
  /** Bytes of a message in the log. */
  readonly recordBytes: number
  readonly residentBytes: number
}

/** Sends and reads as fast as the temporary benchmark brokers allow, and measures their resource use. */
export class TrialLoad {
  readonly #brokers: TrialBrokers
  readonly #clock: Clock
  readonly #signal: AbortSignal
  readonly #producers: Producer[] = []
  #cluster: Cluster | undefined
  #storedCount = 0

  constructor(
    brokers: TrialBrokers,
    { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  ) {
    this.#brokers = brokers
    this.#clock = clock
    this.#signal = signal
  }

  /** Runs a send load and measures it. Each producer sends at least one message. */
  async send({ body, bytesMax, ms, producers }: SendLoad): Promise<SendFigures> {
    await this.#addProducers(producers)
    const latencies = new Latencies()
    const logBefore = await this.#logEnd()
    const before = await this.#brokers.usage()
    const beganMs = this.#clock.monoMs()
    let started = 0
    const produce = async (producer: Producer): Promise<void> => {
      let nowMs = this.#clock.monoMs()
      do {
        const sentMs = nowMs
        started++
        await this.#sendOne(producer, body)
        nowMs = this.#clock.monoMs()
        latencies.add((nowMs - sentMs) * 1000)
      } while (nowMs - beganMs < ms && started * body.length < bytesMax && !this.#signal.aborted)
    }
    await Promise.all(this.#producers.slice(0, producers).map(produce))
    const seconds = (this.#clock.monoMs() - beganMs) / 1000
    const { cpuUs, residentBytes } = await this.#brokers.usage()
    const { count } = latencies
    return {
      size: body.length,
      producers,
      messagesPerS: count / seconds,
      p50Ms: latencies.msAt(50),
      p99Ms: latencies.msAt(99),
      cpuUs: (cpuUs - before.cpuUs) / count,
      recordBytes: Math.round(((await this.#logEnd()) - logBefore) / count),
      residentBytes,
    }
  }

  /**
   * Reads the sent messages as a new consumer group, for at most `ms`.
   * @returns the CPU time of the master or leader per message, in microseconds
   */
  async read(group: string, ms: number): Promise<number> {
    const consumer = (await this.#brokers.connect()).consumer({ group, topic: TOPIC, from: 'earliest' })
    const before = await this.#brokers.usage()
    let [count, untilMs] = [0, Number.POSITIVE_INFINITY]
    while (count < this.#storedCount && this.#clock.monoMs() < untilMs) {
      const { length } = await consumer.pull({
        max: PULL_MESSAGES,
        waitMs: PULL_MS_MAX,
        signal: this.#signal,
      })
      if (length === 0) throw new MqError('timeout', `only ${count} of ${this.#storedCount} messages arrived`)
      if (count === 0) untilMs = this.#clock.monoMs() + ms
      count += length
    }
    const { cpuUs } = await this.#brokers.usage()
    await consumer.close()
    return (cpuUs - before.cpuUs) / count
  }

  async #sendOne(producer: Producer, body: Buffer): Promise<void> {
    const { status } = await producer.send({ topic: TOPIC, body })
    if (status !== 'SEND_OK') throw new MqError('timeout', `a send ended with ${status}`)
    this.#storedCount++
  }

  async #addProducers(count: number): Promise<void> {
    while (this.#producers.length < count) {
      const client = await this.#brokers.connect()
      this.#cluster ??= new Cluster(client)
      const options = { timeoutMs: SEND_MS_MAX, compressBytesMin: Number.MAX_SAFE_INTEGER }
      const producer = client.producer(options)
      // Send once now, so that opening the connection is not measured.
      await this.#sendOne(producer, Buffer.alloc(1))
      this.#producers.push(producer)
    }
  }

  async #logEnd(): Promise<number> {
    const cluster = this.#cluster as Cluster
    const { address } = await cluster.firstMaster()
    return Number((await runtimeInfo(cluster, address)).get('commitLogMaxOffset'))
  }
}
