import { below } from '#ternmq/base/host/simulated/random-range.ts'
import type { Endpoint } from '#ternmq/base/host.ts'
import type { Api } from '#ternmq/gateways/kafka/codec/api.ts'
import { ErrorCode } from '#ternmq/gateways/kafka/codec/error-code.ts'
import type { Draft } from '#ternmq/gateways/kafka/codec/schema.ts'
import { TestKafkaClient } from '#ternmq/gateways/kafka/test-kit/test-client.ts'
import type { Asking } from '#ternmq/gateways/kafka/test-kit/test-transactions.ts'
import { Metadata } from '#ternmq/gateways/kafka/topics/metadata.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { KafkaStage } from './kafka-stage.ts'

export const KAFKA_PORT = 9092

const CONNECT_MS_MAX = 1000
const REQUEST_MS_MAX = 4000

/** Errors after which Kafka's clients repeat a request. */
export const RETRIED: ReadonlySet<number | undefined> = new Set([
  ...[ErrorCode.LEADER_NOT_AVAILABLE, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.REQUEST_TIMED_OUT],
  ...[ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR],
  ...[ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, ErrorCode.NOT_CONTROLLER],
  ...[ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.UNSTABLE_OFFSET_COMMIT, ErrorCode.OFFSET_NOT_AVAILABLE],
])

/** The connection of one process to the leader. It finds the leader and repeats requests, as Kafka's clients do. */
export class KafkaLink {
  readonly #stage: KafkaStage
  readonly #machine: ClientMachine
  readonly #process: Pick<ClientMachine, 'clock' | 'host'>
  #client: TestKafkaClient | undefined

  constructor(stage: KafkaStage, machine: ClientMachine) {
    this.#stage = stage
    this.#machine = machine
    this.#process = { clock: machine.clock, host: machine.host }
  }

  readonly ask: Asking = async (api, request, codeOf) => {
    for (;;) {
      const response = await this.#attempt(api, request)
      const code = response && codeOf(response)
      if (response && !RETRIED.has(code)) return code
      this.#stage.log.info({ client: this.#machine.address, call: api.name, code }, 'REPEAT')
      if (code !== undefined) this.#stage.tally.add(`repeated after error ${code}`)
      // what the network still holds arrives all the same
      if (code !== ErrorCode.UNSTABLE_OFFSET_COMMIT) this.#drop()?.connection.end()
      await this.pause(50 + below(this.#machine.random, 400))
    }
  }

  /** Like `ask`, with the whole response. */
  async get<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
    codeOf: (response: Response) => number | undefined,
  ): Promise<Response> {
    let last: Response | undefined
    await this.ask(api, request, (response) => {
      last = response
      return codeOf(response)
    })
    return last as Response
  }

  /** Never resolves in a dead process. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#process.clock.after(delayMs, resolve))
  }

  #drop(): TestKafkaClient | undefined {
    const client = this.#client
    this.#client = undefined
    return client
  }

  async #attempt<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
  ): Promise<Response | undefined> {
    this.#client ??= await this.#connectToLeader()
    const client = this.#client
    if (!client) return undefined
    if (this.#stage.isCalm || !this.#machine.happens(0.02))
      return this.#answer(client, client.ask(api, request))
    // the request is stuck on its way, so it arrives after its repetition
    this.#drop()
    this.#stage.tally.add(`late ${api.name}`)
    void this.pause(below(this.#machine.random, 1500))
      .then(() => this.#answer(client, client.ask(api, request)))
      .then(() => client.close())
    return undefined
  }

  async #connectToLeader(): Promise<TestKafkaClient | undefined> {
    const hosts = this.#stage.hosts()
    const host = hosts[below(this.#machine.random, hosts.length)] ?? ''
    const first = await this.#connect({ host, port: KAFKA_PORT })
    const cluster = first && (await this.#answer(first, first.ask(Metadata, { topics: [] })))
    const leader = cluster?.brokers.find(({ id }) => id === cluster.controllerId)
    if (leader?.host === host) return first
    first?.close()
    return leader && this.#connect(leader)
  }

  #connect({ host, port }: Endpoint): Promise<TestKafkaClient | undefined> {
    return this.#process.host.net.connect({ host, port }, CONNECT_MS_MAX).then(
      (connection) => new TestKafkaClient(connection),
      () => undefined,
    )
  }

  /** Undefined after a timeout, or if the connection is lost. */
  #answer<Response>(client: TestKafkaClient, response: Promise<Response>): Promise<Response | undefined> {
    return new Promise((resolve, reject) => {
      const timer = this.#process.clock.after(REQUEST_MS_MAX, () => resolve(undefined))
      response
        .then(resolve, (error) => (client.isClosed ? resolve(undefined) : reject(error)))
        .finally(() => timer.cancel())
    })
  }
}
