import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Api } from '#ternmq/modules/kafka/gateway/codec/api.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import type { Draft } from '#ternmq/modules/kafka/gateway/codec/schema.ts'
import { FindCoordinator } from '#ternmq/modules/kafka/gateway/topics/cluster-calls.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import type { Asking } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { type Destination, destinationOf } from './destination.ts'
import type { KafkaStage, TopicName } from './kafka-stage.ts'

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

/** The connections of one process. It finds leaders and coordinators, and repeats requests, as Kafka's clients do. */
export class KafkaLink {
  /** Whether some requests arrive after their repetition. */
  mayBeLate = true
  readonly #stage: KafkaStage
  readonly #machine: ClientMachine
  readonly #process: Pick<ClientMachine, 'clock' | 'host'>
  /** By host. */
  readonly #clients = new Map<string, TestKafkaClient>()
  /** The host of each destination. */
  readonly #routes = new Map<string, string | undefined>()

  constructor(stage: KafkaStage, machine: ClientMachine) {
    this.#stage = stage
    this.#machine = machine
    this.#process = { clock: machine.clock, host: machine.host }
  }

  readonly ask: Asking = async (api, request, codeOf) => {
    const destination = destinationOf(api.name, request)
    for (;;) {
      const host = await this.#hostOf(destination)
      const response = host === undefined ? undefined : await this.#attempt(host, api, request)
      const code = response && codeOf(response)
      if (response && !RETRIED.has(code)) return code
      this.#stage.log.info({ client: this.#machine.address, call: api.name, host, code }, 'REPEAT')
      if (code !== undefined) this.#stage.tally.add(`repeated after error ${code}`)
      if (code !== ErrorCode.UNSTABLE_OFFSET_COMMIT) {
        this.#routes.delete(keyOf(destination))
        // what the network still holds arrives all the same
        this.#drop(host)?.connection.end()
      }
      await this.pause(50 + randomBelow(this.#machine.random, 400))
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

  partitionCountOf(topic: TopicName): number {
    return this.#stage.partitionCounts[topic]
  }

  /** The partitions that one request may have. Partitions with the same leader stay together. */
  async partitionsByLeader(topic: TopicName): Promise<number[][]> {
    const lists = new Map<string | number, number[]>()
    for (let partition = 0; partition < this.partitionCountOf(topic); partition++) {
      const key = (await this.#hostOf({ to: 'leader', topic, partition })) ?? partition
      lists.set(key, [...(lists.get(key) ?? []), partition])
    }
    return [...lists.values()]
  }

  /** The next request connects again. */
  close(): void {
    for (const host of this.#clients.keys()) this.#drop(host)?.close()
    this.#routes.clear()
  }

  /** Waits while the schedule wants no new records. */
  async whenSending(): Promise<void> {
    const stage = this.#stage
    while (!stage.isSending) {
      stage.onIdle?.(this.#machine)
      await this.pause(300)
    }
  }

  /** Never resolves in a dead process. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#process.clock.after(delayMs, resolve))
  }

  #drop(host = ''): TestKafkaClient | undefined {
    const client = this.#clients.get(host)
    this.#clients.delete(host)
    return client
  }

  async #attempt<Request, Response>(
    host: string,
    api: Api<Request, Response>,
    request: Draft<Request>,
  ): Promise<Response | undefined> {
    const client = await this.#clientAt(host)
    if (!client) return undefined
    if (this.#stage.isCalm || !this.mayBeLate || !this.#machine.happens(0.02)) {
      this.#stage.onCall?.(api.name, 'sent', host)
      const response = await this.#answer(client, client.ask(api, request))
      if (response) this.#stage.onCall?.(api.name, 'confirmed', host)
      return response
    }
    // the request is stuck on its way, so it arrives after its repetition
    this.#drop(host)
    this.#stage.tally.add(`late ${api.name}`)
    void this.pause(randomBelow(this.#machine.random, 1500))
      .then(() => this.#answer(client, client.ask(api, request)))
      .then(() => client.close())
    return undefined
  }

  async #hostOf(destination: Destination): Promise<string | undefined> {
    const key = keyOf(destination)
    if (this.#routes.get(key) !== undefined) return this.#routes.get(key)
    if (destination.to === 'coordinator') {
      const request = { keyType: destination.keyType, keys: [destination.key] }
      const [found] = (await this.#askAny(FindCoordinator, request))?.coordinators ?? []
      if (found?.errorCode === ErrorCode.NONE) this.#routes.set(key, found.host)
    } else await this.#findLeaders(destination.to === 'leader' ? [destination.topic] : [])
    return this.#routes.get(key)
  }

  async #findLeaders(names: readonly string[]): Promise<void> {
    const cluster = await this.#askAny(Metadata, {
      topics: names.map((name) => ({ name })),
      mayCreate: false,
    })
    if (!cluster) return
    const hosts = new Map(cluster.brokers.map(({ host, id }) => [id, host]))
    this.#routes.set(keyOf({ to: 'controller' }), hosts.get(cluster.controllerId))
    for (const { name, partitions } of cluster.topics)
      for (const { leaderId, partition } of partitions)
        this.#routes.set(keyOf({ to: 'leader', topic: name ?? '', partition }), hosts.get(leaderId))
  }

  async #askAny<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
  ): Promise<Response | undefined> {
    const hosts = this.#stage.hosts()
    const host = hosts[randomBelow(this.#machine.random, hosts.length)] ?? ''
    const client = await this.#clientAt(host)
    const response = client && (await this.#answer(client, client.ask(api, request)))
    if (!response) this.#drop(host)?.close()
    return response
  }

  async #clientAt(host: string): Promise<TestKafkaClient | undefined> {
    const known = this.#clients.get(host)
    if (known?.isClosed === false) return known
    return this.#process.host.net.connect({ host, port: KAFKA_PORT }, CONNECT_MS_MAX).then(
      (connection) => {
        const client = new TestKafkaClient(connection)
        this.#clients.set(host, client)
        return client
      },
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

function keyOf(destination: Destination): string {
  return Object.values(destination).join(' ')
}

/** The first error that a client does not retry, or else any error. */
export function worstCodeOf(items: readonly { readonly errorCode: number }[]): number {
  const codes = items.map(({ errorCode }) => errorCode).filter((code) => code !== ErrorCode.NONE)
  return codes.find((code) => !RETRIED.has(code)) ?? codes[0] ?? ErrorCode.NONE
}
