import { MqError, messageOf } from '../../base/errors.ts'
import type { Consumer, Producer, ReceivedMessage } from '../../client/index.ts'
import { flag, flagOf, type InputOf, integer, text } from '../option.ts'
import { CapacityRun } from '../reports/capacity/capacity.ts'
import { capacityOptions, capacityQueryOf } from '../reports/capacity/capacity-options.ts'
import { capacityReport } from '../reports/capacity/capacity-report.ts'
import { Latencies } from '../reports/capacity/latencies.ts'
import { type Output, pause, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { deleteGroup } from './group-verbs.ts'

/** How often the benchmark sends the messages whose scheduled time has come. */
const TICK_MS = 1

/** Longest wait for the last responses and deliveries. */
const LATE_MS_MAX = 30_000

/** The message property that holds the run id and the scheduled send time, in microseconds of this process's clock. */
const DUE_TIME_PROPERTY = 'BENCH_DUE_US'

/** The highest send rate that a benchmark accepts. A capacity plan, which only calculates, may specify more. */
const RATE_MAX = 1_000_000

const options = {
  topic: text('topic', 'a topic for this test only. Its messages are not deleted. Not with --capacity'),
  rate: integer(
    1000,
    { min: 1, max: 1e9 },
    'messages per second, also while the cluster is slow. With --capacity: the average to plan for',
  ),
  seconds: integer(10, { min: 1, max: 3600, unit: 's' }, 'duration of the measurement'),
  warmSeconds: integer(2, { min: 0, max: 600, unit: 's' }, 'seconds before the measurement starts'),
  size: integer(128, { min: 1, max: 4_194_304, unit: 'bytes' }, 'bytes per message'),
  inFlight: integer(
    4096,
    { min: 1, max: 100_000 },
    'maximum number of sends in flight. Further messages wait, and the wait is part of their latency',
  ),
  consumers: integer(1, { min: 0, max: 64 }, 'consumers of the messages, all in one group'),
  capacity: flag(
    'measure this machine with temporary brokers, and calculate how many brokers --rate and --size need',
  ),
  ...capacityOptions,
}

type Input = InputOf<typeof options>

const bench = verb('', 'bench', {
  about: 'measure latencies at a constant rate, or with --capacity how many brokers a load needs',
  options,
  positional: ['topic'],
  worksOffline: (input) =>
    input.capacity || input.topic === undefined || capacityOnlyOption(input) !== undefined,
  run: (context, input) =>
    input.capacity ? measureCapacity(context, input) : measureLatencies(context, input),
})

export const benchVerbs: readonly Verb[] = [bench]

/** Returns the first given option that is only valid with `--capacity`. */
function capacityOnlyOption(input: Input): string | undefined {
  return Object.keys(capacityOptions).find((name) => input[name as keyof Input] !== undefined)
}

async function measureLatencies(context: VerbContext, input: Input): Promise<Output> {
  const { rate, topic } = input
  const stray = capacityOnlyOption(input)
  if (stray) throw new MqError('invalidParameter', `--${flagOf(stray)} requires --capacity.`)
  if (topic === undefined)
    throw new MqError(
      'invalidParameter',
      'Give a topic to measure a cluster, or --capacity to measure this machine.',
    )
  if (rate > RATE_MAX)
    throw new MqError('invalidParameter', `--rate must be at most ${RATE_MAX} without --capacity.`)
  const run = new BenchRun(context, { ...input, topic })
  const rows = await run.execute()
  const columns = ['what', 'messages', 'rate', 'p50 ms', 'p90 ms', 'p99 ms', 'p99.9 ms', 'max ms']
  return { ...table(rows, columns, run.summaryNotes), failure: run.failure }
}

async function measureCapacity(context: VerbContext, input: Input): Promise<Output> {
  const refuse = (text: string): never => {
    throw new MqError('invalidParameter', text)
  }
  if (input.topic !== undefined)
    refuse('--capacity measures this machine, not a cluster. Leave out the topic.')
  if (input.consumers !== options.consumers.fallback)
    refuse('With --capacity, use --groups instead of --consumers.')
  if (input.inFlight !== options.inFlight.fallback)
    refuse('With --capacity, use --producers instead of --in-flight.')
  const question = capacityQueryOf(input)
  const machine = (await context.machine?.()) ?? refuse('--capacity works only on the command line.')
  return capacityReport(await new CapacityRun(context, machine, question).run())
}

interface BenchOptions {
  readonly topic: string
  readonly rate: number
  readonly seconds: number
  readonly warmSeconds: number
  readonly size: number
  readonly inFlight: number
  readonly consumers: number
}

/** One benchmark run. The send rate is fixed (open loop), so a stall adds latency to every message due during it. */
class BenchRun {
  readonly #context: VerbContext
  readonly #options: BenchOptions
  readonly #producer: Producer
  readonly #group: string
  readonly #body: Buffer
  readonly #sendLatencies = new Latencies()
  readonly #deliveryLatencies = new Latencies()
  readonly #runningConsumers: Promise<void>[] = []
  #warmUpEndUs = 0
  #inFlightCount = 0
  #failedSendCount = 0
  #firstFailure: string | undefined
  #groupDeleteError: string | undefined
  #notes: readonly string[] = []

  constructor(context: VerbContext, options: BenchOptions) {
    this.#context = context
    this.#options = options
    // Each run has its own consumer group, deleted at the end, so that runs do not share messages.
    this.#group = `ternmq-bench-${Math.round(this.#nowUs())}`
    this.#body = Buffer.alloc(options.size, 0x62)
    this.#producer = context.cluster.client.producer({ group: 'ternmq-bench', inFlightMax: options.inFlight })
  }

  get summaryNotes(): string[] {
    const sends =
      this.#failedSendCount === 0 ? 'All sends were acknowledged.' : `${this.#failedSendCount} sends failed.`
    return [`${sends} The messages stay in ${this.#options.topic}.`, ...this.#notes]
  }

  /** The error text if sends failed, or if the run's consumer group could not be deleted. */
  get failure(): string | undefined {
    return this.#failedSendCount > 0
      ? `${this.#failedSendCount} sends failed, the first with: ${this.#firstFailure}`
      : this.#groupDeleteError
  }

  async execute(): Promise<Row[]> {
    const { seconds, warmSeconds } = this.#options
    const consumers = await this.#startConsumers()
    // Round the start time to whole microseconds, because it is sent in a message property as an integer.
    const beganUs = Math.floor(this.#nowUs())
    this.#warmUpEndUs = beganUs + warmSeconds * 1e6
    await this.#send(beganUs, (warmSeconds + seconds) * 1e6)
    const isOver = (): boolean =>
      this.#inFlightCount === 0 && (consumers.length === 0 || this.#isAllDelivered)
    const deadlineUs = this.#nowUs() + LATE_MS_MAX * 1000
    while (!isOver() && this.#nowUs() < deadlineUs && !this.#context.signal.aborted)
      await pause(this.#context, 10)
    for (const consumer of consumers) await consumer.close()
    await Promise.all(this.#runningConsumers)
    if (consumers.length > 0) await this.#deleteGroup()
    const rows = [this.#row('send', this.#sendLatencies)]
    return consumers.length > 0 ? [...rows, this.#row('send to consumer', this.#deliveryLatencies)] : rows
  }

  /** Deletes the run's consumer group. A failure is only recorded, so that the results are still printed. */
  async #deleteGroup(): Promise<void> {
    const { cluster } = this.#context
    try {
      this.#notes = await deleteGroup(cluster, this.#group, await cluster.masters())
    } catch (error) {
      this.#groupDeleteError = `group ${this.#group} of this run was not deleted: ${messageOf(error)}`
    }
  }

  get #isAllDelivered(): boolean {
    return this.#deliveryLatencies.count >= this.#sendLatencies.count
  }

  async #send(beganUs: number, lastsUs: number): Promise<void> {
    const { rate } = this.#options
    let started = 0
    while (!this.#context.signal.aborted) {
      const passedUs = Math.min(this.#nowUs() - beganUs, lastsUs)
      const due = Math.floor((passedUs / 1e6) * rate)
      for (; started < due; started++) this.#startSend(beganUs + Math.round((started / rate) * 1e6))
      if (passedUs >= lastsUs) return
      this.#context.progress(Math.round(passedUs / 1e6), Math.round(lastsUs / 1e6), 'seconds')
      await pause(this.#context, TICK_MS)
    }
  }

  /** Sends a message that was due at `dueUs`. Its latency is measured from then. */
  #startSend(dueUs: number): void {
    const properties = { [DUE_TIME_PROPERTY]: `${this.#group} ${dueUs}` }
    this.#inFlightCount++
    this.#producer.send({ topic: this.#options.topic, body: this.#body, properties }).then(
      () => {
        this.#inFlightCount--
        this.#recordLatency(this.#sendLatencies, dueUs)
      },
      (error) => {
        this.#inFlightCount--
        this.#failedSendCount++
        this.#firstFailure ??= messageOf(error)
      },
    )
  }

  async #startConsumers(): Promise<Consumer[]> {
    const { topic, consumers } = this.#options
    const { client } = this.#context.cluster
    const group = this.#group
    // Start consuming by time, so that messages sent before the first rebalance are consumed too.
    const from = this.#context.clock.nowMs()
    const made: Consumer[] = []
    for (let i = 0; i < consumers; i++) {
      const consumer = client.consumer({ group, topic, concurrency: 64, from })
      const running = consumer.run((message: ReceivedMessage) => {
        // Check the run id, because a new consumer group may also get the messages of earlier benchmark runs.
        const [run, dueUs] = message.properties.get(DUE_TIME_PROPERTY)?.split(' ') ?? []
        if (run === this.#group) this.#recordLatency(this.#deliveryLatencies, Number(dueUs))
      })
      this.#runningConsumers.push(running)
      made.push(consumer)
    }
    // Wait for the first rebalance, which would otherwise delay the first messages.
    if (made.length > 0) await pause(this.#context, 1000)
    return made
  }

  #recordLatency(latencies: Latencies, dueUs: number): void {
    if (dueUs >= this.#warmUpEndUs) latencies.add(this.#nowUs() - dueUs)
  }

  #nowUs(): number {
    return this.#context.clock.monoMs() * 1000
  }

  #row(what: string, latencies: Latencies): Row {
    return {
      what,
      messages: latencies.count,
      rate: Math.round(latencies.count / this.#options.seconds),
      'p50 ms': latencies.msAt(50),
      'p90 ms': latencies.msAt(90),
      'p99 ms': latencies.msAt(99),
      'p99.9 ms': latencies.msAt(99.9),
      'max ms': latencies.maxMs,
    }
  }
}
