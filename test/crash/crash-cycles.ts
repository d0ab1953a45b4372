import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow, randomFraction } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { type Client, connect, type MessageQueue, type ReceivedMessage } from '#ternmq/client/index.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { Ending } from '../harness/test-end.ts'
import { CrashLoad } from './crash-load.ts'
import { crashServer, type FlushMode, startListening } from './crash-server.ts'
import { FeatureLoad, featureFlags } from './features/feature-load.ts'
import type { FeatureTally } from './features/feature-tally.ts'
import { isClean, Ledger } from './ledger.ts'
import { numberOf } from './payload.ts'
import { retryRequest } from './retry-request.ts'

/** Topics that receive messages in every cycle. */
const TOPICS = ['crash-one', 'crash-two', 'crash-three']

/** Consumer group of `load.ts`. */
const GROUP = 'crash-group'

/** Every 20th cycle reads all queues from the beginning. The others read only new messages. */
const FULL_CHECK_CYCLES = 20

/** The load starts to use a new topic after this many cycles. */
const NEW_TOPIC_CYCLES = 4

/** In a run of at least this many cycles, every feature must deliver messages. */
const ALL_FEATURES_CYCLES = 10

/** How long a broker runs before it is killed, with and without features. */
const RUN_MS_MIN = 40
const RUN_MS_MAX = 250
const FEATURE_RUN_MS_MAX = 1200

/**
 * Share of kills that are followed by another one during the next start, and the longest time until
 * then.
 */
const KILL_AT_START_SHARE = 0.2
const KILL_AT_START_MS_MAX = 600

export interface CrashOptions {
  readonly flush: FlushMode
  readonly cycles: number
  /**
   * Whether messages with delay, retry, transactions, pop and all other features are sent beside
   * plain messages.
   */
  readonly hasFeatures?: boolean
  /**
   * Seed of the times of the kills and of the messages. Other parts of a run are not repeatable, so
   * the store of a failed run is kept.
   */
  readonly seed?: string
  /** Called after each cycle. */
  readonly onCycle?: (ledger: Ledger) => void
}

export interface CrashResult {
  readonly ledger: Ledger
  /** Results of each feature. Empty without features. */
  readonly tallies: readonly FeatureTally[]
  readonly isClean: boolean
  /** Descriptions of all errors, then the seed and the store for the investigation. */
  readonly findings: readonly string[]
}

/** Kills a server under load repeatedly, and checks after each kill what the broker has kept. */
export async function runCrashCycles(options: CrashOptions): Promise<CrashResult> {
  const { flush, seed = String(randomInt(1_000_000_000)) } = options
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-crash-'))
  const ending = new Ending()
  const args = options.hasFeatures ? featureFlags : []
  const server = await crashServer(ending, { args, dir, flush })
  const cycles = new CrashCycles(server, new SeededRandom(seed), options)
  let result: CrashResult | undefined
  try {
    result = await cycles.run()
    if (!result.isClean) result = { ...result, findings: [...result.findings, `seed ${seed}, store ${dir}`] }
    return result
  } catch (error) {
    throw new Error(`seed ${seed}, store ${dir}; log of the broker: ${server.process.tail}`, { cause: error })
  } finally {
    await cycles.close()
    await ending.run()
    if (result?.isClean) rmSync(dir, { recursive: true, force: true })
  }
}

class CrashCycles {
  readonly #server: BrokerProcess
  readonly #random: SeededRandom
  readonly #options: CrashOptions
  readonly #ledger = new Ledger()
  #load: CrashLoad | undefined
  #features: FeatureLoad | undefined

  constructor(server: BrokerProcess, random: SeededRandom, options: CrashOptions) {
    this.#server = server
    this.#random = random
    this.#options = options
  }

  async run(): Promise<CrashResult> {
    const [server, ledger] = [this.#server, this.#ledger]
    const { cycles, hasFeatures = false, onCycle } = this.#options
    await startListening(server)
    this.#load = await CrashLoad.start(server.namesrv)
    this.#load.onLine = (line) => ledger.take(line)
    if (hasFeatures) this.#features = await this.#startFeatures()
    const checker = new Checker(ledger, server.namesrv)
    for (let cycle = 1; cycle <= cycles; cycle++) {
      await this.#runAndKill(cycle)
      await checker.check(cycle % FULL_CHECK_CYCLES === 0 || cycle === cycles)
      // not a failure: the broker logs an error when the kill has cut off a record
      ledger.notes.push(...server.process.stdout.split('\n').filter((line) => line.includes('"level":50')))
      ledger.summary.cycles++
      onCycle?.(ledger)
    }
    await this.#features?.settle()
    await server.stop()
    const tallies = this.#features?.tallies ?? []
    const findings = [...ledger.findings, ...tallies.flatMap((tally) => tally.findings)]
    for (const { feature, wasTried } of tallies)
      if (cycles >= ALL_FEATURES_CYCLES && !wasTried) findings.push(`${feature}: no message was delivered`)
    const isAllClean =
      isClean(ledger.summary) && tallies.every((tally) => tally.isClean) && findings.length === 0
    return { ledger, tallies, isClean: isAllClean, findings }
  }

  async close(): Promise<void> {
    await this.#features?.close()
    await this.#load?.close()
  }

  /** Runs the server under load, kills it, and starts it again. */
  async #runAndKill(cycle: number): Promise<void> {
    const [server, features] = [this.#server, this.#features]
    features?.go()
    // messages of a topic that was created under load must be kept too
    await this.#load?.go([...TOPICS, `crash-new-${Math.ceil(cycle / NEW_TOPIC_CYCLES)}`])
    const runMsMax = features ? FEATURE_RUN_MS_MAX : RUN_MS_MAX
    await pause(RUN_MS_MIN + randomBelow(this.#random, runMsMax - RUN_MS_MIN))
    await server.kill()
    // some kills hit the server during the recovery from the previous one
    if (features && randomFraction(this.#random) < KILL_AT_START_SHARE) {
      server.spawn()
      await pause(randomBelow(this.#random, KILL_AT_START_MS_MAX))
      await server.kill()
    }
    await Promise.all([this.#load?.stop(), features?.stop()])
    await startListening(server)
  }

  async #startFeatures(): Promise<FeatureLoad> {
    const { namesrv, address: brokerAddress } = this.#server
    // a short run uses short delays only, so that it does not wait long at the end
    const timerMsMax = Math.min(6000, 1000 + this.#options.cycles * 500)
    const random = this.#random.fork('features')
    return FeatureLoad.start({ namesrv, brokerAddress, random, timerMsMax })
  }
}

/** Reads the messages and offsets of a broker with its own client. */
class Checker {
  readonly #ledger: Ledger
  readonly #namesrv: string
  /** Offset up to which each queue was read. */
  readonly #checked = new Map<string, number>()

  constructor(ledger: Ledger, namesrv: string) {
    this.#ledger = ledger
    this.#namesrv = namesrv
  }

  async check(isFull: boolean): Promise<void> {
    await using client = await connect({ namesrv: this.#namesrv })
    const consumer = client.litePull({
      group: 'crash-checker',
      from: 'earliest',
      autoCommit: false,
      pullSuspendMs: 100,
    })
    const from = (name: string): number => (isFull ? 0 : (this.#checked.get(name) ?? 0))
    const ends = new Map<string, number>()
    const queues: MessageQueue[] = []
    for (const name of this.#ledger.queues) {
      const queue = await this.#queueOf(client, name)
      const end = await retryRequest(() => client.admin.maxOffset(queue))
      ends.set(name, end)
      if (end > from(name)) queues.push(queue)
      const committed = await retryRequest(() => client.admin.committedOffset(GROUP, queue))
      this.#ledger.checkCommitted(name, committed, end)
    }
    await consumer.assign(queues)
    for (const queue of queues) await consumer.seek(queue, from(nameOf(queue)))
    const found = new Map<string, { queueOffset: number; number: number | undefined }[]>()
    let left = [...ends].reduce((sum, [name, end]) => sum + end - from(name), 0)
    while (left > 0) {
      const messages = await consumer.pull({ max: 1000, waitMs: 3000 })
      if (messages.length === 0) break // `checkMessages` reports missing messages
      for (const message of messages) this.#note(found, message)
      left -= messages.length
    }
    for (const [name, end] of ends) {
      this.#ledger.checkMessages(name, { from: from(name), end, messages: found.get(name) ?? [] })
      this.#checked.set(name, end)
    }
  }

  #note(
    found: Map<string, { queueOffset: number; number: number | undefined }[]>,
    message: ReceivedMessage,
  ): void {
    const name = nameOf(message.queue)
    const list = found.get(name) ?? []
    if (list.length === 0) found.set(name, list)
    list.push({ queueOffset: message.queueOffset, number: numberOf(message.body) })
  }

  /** Waits until the topic has a route again. */
  async #queueOf(client: Client, name: string): Promise<MessageQueue> {
    const [topic = '', queueId = ''] = name.split('/')
    const { brokerDatas } = await retryRequest(() => client.admin.route(topic), 'topicNotExist')
    const [broker] = brokerDatas
    if (!broker) throw new Error(`topic ${topic} has no broker after the crash`)
    return { topic, brokerName: broker.brokerName, queueId: Number(queueId) }
  }
}

function nameOf({ topic, queueId }: MessageQueue): string {
  return `${topic}/${queueId}`
}
