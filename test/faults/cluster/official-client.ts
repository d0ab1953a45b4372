// The programs (Driven.java, GrpcDriven.java and driven.go in test/interop) read lines with words separated by tabs:
//
//     NUMBER BODY BROKER_NAME QUEUE_ID WAY KEY
//
// Each sends a message. With a queue id of -1, the client chooses. WAY is sync, async, oneway, or key for a send with a
// selector or a message group. KEY is a number, and also chooses among Java's producers.
//
// They print:
//
//     @ready
//     @sent NUMBER QUEUE_ID OFFSET OFFSET_MESSAGE_ID
//     @sent NUMBER                          a one-way send has returned
//     @failed NUMBER REASON
//     @got NUMBER QUEUE_ID OFFSET           the consumer has received a message
//     @error REASON                         a receive or an ack has failed (gRPC only)
//
// The gRPC program always chooses the queue, and prints no places.
import { join } from 'node:path'
import type { Credentials } from '#ternmq/protocol/frame/signature.ts'
import { until } from '../../harness/eventually.ts'
import type { Lab } from '../lab.ts'
import { type Command, interop, type Program } from './interop.ts'
import type { Way } from './mixed/stream.ts'
import { PATIENCE_MS } from './patience.ts'

/** `grpc` is the 5.x client for Java. */
export type Language = 'java' | 'go' | 'grpc'

export interface ClientOptions {
  readonly language: Language
  readonly namesrv: string
  /** Required for `grpc`. */
  readonly endpoints?: string
  /** Not for `go`. Default: the client's timeout of 3 s. */
  readonly requestMs?: number
  readonly credentials?: Credentials
  /** For `java`. Default: 1. */
  readonly producerCount?: number
  readonly topic: string
  /**
   * Settings of the producer. `quick`: one try of at most 1 s; Java reads its routes four times a second. Go has
   * no such setting, so most of its requests go through a follower.
   */
  readonly mode: 'quick' | 'default'
}

/** A message at its place in a queue. */
export interface Placed {
  readonly sequence: number
  readonly queueId: number
  readonly queueOffset: number
}

export type Outcome = (Placed & { readonly offsetMessageId: string }) | { readonly failure: string }

/** A process with a producer and a consumer of an official client. Java's consumer is an ordered one. */
export class OfficialClient {
  readonly language: Language
  /** What the consumer has received, in that order. */
  readonly received: Placed[] = []
  /** Failures of the consumer. */
  readonly errors: string[] = []
  onReceived: (message: Placed) => void = (message) => void this.received.push(message)
  readonly #program: Program
  readonly #waiting = new Map<number, (outcome: Outcome) => void>()
  #isReady = false

  private constructor(lab: Lab, options: ClientOptions) {
    const { language } = options
    this.language = language
    const dir = lab.newDir(language)
    const logFile = join(dir, 'client.log')
    this.#program = new interop.Child({
      ...commandOf(options, this.group, dir),
      name: language,
      logFile,
      onLine: (line) => this.#take(line),
    })
    void this.#program.ended.then((how) => {
      for (const resolve of this.#waiting.values()) resolve({ failure: `the program ended with ${how}` })
    })
    lab.cleanup.after(() => this.stop())
  }

  static async start(lab: Lab, options: ClientOptions): Promise<OfficialClient> {
    const client = new OfficialClient(lab, options)
    await until(() => client.#isReady || client.#program.hasEnded, {
      what: `the ${options.language} client`,
      withinMs: PATIENCE_MS,
    })
    client.assertRunning()
    return client
  }

  /** Group of the consumer. */
  get group(): string {
    return `${this.language}-readers`
  }

  /** @param queue default: the client chooses */
  send(
    { body, sequence }: { sequence: number; body: Buffer },
    queue = { brokerName: '-', queueId: -1 },
    { key, way }: { readonly way: Way; readonly key: number } = { way: 'sync', key: 0 },
  ): Promise<Outcome> {
    if (this.#program.hasEnded) return Promise.resolve({ failure: 'the program has ended' })
    this.#program.write(
      [sequence, body.toString('latin1'), queue.brokerName, queue.queueId, way, key].join('\t'),
    )
    return new Promise((resolve) => this.#waiting.set(sequence, resolve))
  }

  assertRunning(): void {
    if (this.#program.hasEnded) throw new Error(`the ${this.language} client has ended`)
  }

  /** Waits until the consumer has received these messages. */
  async untilReceived(sequences: Iterable<number>): Promise<void> {
    const missing = new Set(sequences)
    let takenCount = 0
    const hasAll = (): boolean => {
      this.assertRunning()
      for (const { sequence } of this.received.slice(takenCount)) missing.delete(sequence)
      takenCount = this.received.length
      return missing.size === 0
    }
    await until(hasAll, { what: `the ${this.language} consumer`, withinMs: PATIENCE_MS }).catch(
      (error: Error) => {
        throw new Error(`${error.message}: it lacks ${missing.size} acknowledged messages`, { cause: error })
      },
    )
  }

  stop(): Promise<void> {
    return this.#program.stop('SIGKILL')
  }

  #take(line: string): void {
    const [word, number, ...rest] = line.split(' ')
    const sequence = Number(number)
    const placed = { sequence, queueId: Number(rest[0]), queueOffset: Number(rest[1]) }
    if (word === '@ready') this.#isReady = true
    else if (word === '@got') this.onReceived(placed)
    else if (word === '@error') this.errors.push(`${new Date().toISOString()} ${line}`)
    else if (word === '@sent' || word === '@failed') {
      const outcome =
        word === '@sent' ? { ...placed, offsetMessageId: rest[2] ?? '' } : { failure: rest.join(' ') }
      this.#waiting.get(sequence)?.(outcome)
      this.#waiting.delete(sequence)
    }
  }
}

function commandOf(options: ClientOptions, group: string, dir: string): Command {
  const {
    credentials,
    endpoints = '',
    language,
    mode,
    namesrv,
    producerCount = 1,
    requestMs,
    topic,
  } = options
  const args = [topic, group, mode]
  if (language === 'go') {
    const env = {
      NAMESRV_ADDR: namesrv,
      ACCESS_KEY: credentials?.accessKey ?? '',
      SECRET_KEY: credentials?.secretKey ?? '',
    }
    return { command: interop.goProgram, args: ['driven', ...args], env, cwd: dir }
  }
  const properties = [
    '-Drocketmq.client.rebalance.lockInterval=2000',
    `-Dinterop.producers=${producerCount}`,
    ...(requestMs ? [`-Dinterop.requestMs=${requestMs}`] : []),
    ...(credentials ? interop.signedBy(credentials) : []),
  ]
  const java = {
    serialization: 'JSON',
    dir,
    target: { namesrv, traits: {} },
    properties,
    checks: args,
  } as const
  if (language === 'java') return interop.javaProgram({ ...java, module: 'client5', program: 'driven' })
  return {
    ...interop.javaProgram({ ...java, module: 'grpc', main: 'GrpcDriven' }),
    env: { GRPC_ENDPOINTS: endpoints },
  }
}
