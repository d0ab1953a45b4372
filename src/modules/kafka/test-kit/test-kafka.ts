import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { AccessParts } from '../../../access/access-control.ts'
import { testAccess } from '../../../access/test-kit/test-access.ts'
import type { Listener } from '../../../base/host.ts'
import { CONNECTION_CAPS, ConnectionBudget } from '../../../transport/connection-budget.ts'
import { ModuleFixture } from '../../test-kit/module-fixture.ts'
import type { Api } from '../gateway/codec/api.ts'
import type { Draft } from '../gateway/codec/schema.ts'
import { KafkaGateway } from '../gateway/kafka-gateway.ts'
import type { KafkaCluster, KafkaSettings } from '../gateway/kafka-parts.ts'
import { kafkaState } from '../model/kafka-state.ts'
import type { BatchForm } from './both-forms.ts'
import { TestKafkaClient } from './test-client.ts'
import { TestServerAdmin } from './test-server-admin.ts'

const ADDRESS = { host: '10.0.0.1', port: 9092 }

/** Virtual milliseconds after which `until` fails. */
const WAIT_MS_MAX = 20_000

/** The rest of a wait passes in real time, because zlib and key derivations run in other threads. */
const VIRTUAL_MS_MAX = 15_000

type Changeable<Value> = { -readonly [Name in keyof Value]: Value[Name] }

export interface Options
  extends NonNullable<Parameters<typeof ModuleFixture.open>[0]>,
    Partial<Pick<AccessParts, 'authority' | 'barrier'>> {
  readonly memoryBytesMax?: number
  /** Of all topics. Default: whole in those that the client creates. */
  readonly form?: BatchForm
  /** Default: a new broker. */
  readonly test?: ModuleFixture
  /** Called before the gateway is created. */
  readonly prepare?: (kafka: TestKafka) => void
}

/** The Kafka gateway of a test broker with one client, on a simulated network and in virtual time. */
export class TestKafka {
  readonly test: ModuleFixture
  readonly gateway: KafkaGateway
  readonly server = new TestServerAdmin()
  readonly budget: ConnectionBudget
  readonly settings: Changeable<KafkaSettings> = {
    kafkaMinInsyncReplicas: 1,
    kafkaWholeBatches: 'NEW',
    kafkaKeyIndex: true,
    kafkaNumPartitions: 1,
    kafkaTransactionTimeoutMsMax: 900_000,
    kafkaTransactionalIdExpirationMs: 7 * 86_400_000,
    kafkaTransactionalIdsMax: 100_000,
    kafkaGroupRetentionMs: 7 * 86_400_000,
    kafkaExpireExistingGroups: false,
    kafkaInitialRebalanceDelayMs: 0,
  }
  readonly cluster: Changeable<KafkaCluster> = {
    nodes: [{ id: 0, ...ADDRESS, isInSync: true }],
    ownId: 0,
    leaderId: 0,
    isLeader: true,
    viewOf: () => ({ downIds: [], ...this.cluster, leaderEpoch: this.test.broker.history.epoch }),
    isElsewhere: () => false,
  }
  readonly #clients: TestKafkaClient[] = []
  #listener: Listener | undefined
  #closing: Promise<void> | undefined

  private constructor({ authority, barrier, form, memoryBytesMax, prepare, test, ...options }: Options) {
    if (form) this.useForm(form)
    this.test = test ?? ModuleFixture.open({ ...options, features: [kafkaState] })
    const { broker, clock, turn } = this.test
    this.budget = new ConnectionBudget(clock, {
      ...CONNECTION_CAPS,
      ...(memoryBytesMax && { memory: { bufferBytes: memoryBytesMax } }),
    })
    const { budget, cluster, settings } = this
    broker.feature(kafkaState).producerTransactions.settings = settings
    prepare?.(this)
    this.gateway = new KafkaGateway(broker, {
      turn,
      budget,
      settings,
      cluster,
      server: this.server,
      access: testAccess(broker, { authority, barrier }),
    })
  }

  /** It is closed after the test. For a restart, close it and open another one with its `test.host`. */
  static async open(t: Pick<TestContext, 'after'>, options: Options = {}): Promise<TestKafka> {
    const kafka = new TestKafka(options)
    t.after(() => kafka.close())
    kafka.#listener = await kafka.settled(
      kafka.test.host.net.listen(ADDRESS, (connection) => kafka.gateway.accept(connection)),
    )
    await kafka.connect()
    return kafka
  }

  /** The first client. */
  get client(): TestKafkaClient {
    return this.#clients[0] as TestKafkaClient
  }

  useForm(form: BatchForm): void {
    this.settings.kafkaWholeBatches = form === 'whole' ? 'ALL' : 'NONE'
  }

  async connect(): Promise<TestKafkaClient> {
    const client = new TestKafkaClient(await this.settled(this.test.host.net.connect(ADDRESS, 3000)))
    this.#clients.push(client)
    return client
  }

  /** Asks through the first client, and lets time pass until the response. */
  ask<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
    version?: number,
  ): Promise<Response> {
    return this.settled(this.client.ask(api, request, version))
  }

  /** Lets the broker work until the condition holds. */
  async until(isDone: () => boolean): Promise<void> {
    for (let ms = 0; !isDone(); ms++) {
      assert.ok(ms < WAIT_MS_MAX, `still waiting for ${isDone}`)
      if (ms >= VIRTUAL_MS_MAX) await pause(1)
      await this.test.clock.advance(1)
    }
  }

  async settled<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false
    const done = (): void => {
      isSettled = true
    }
    promise.then(done, done)
    await this.until(() => isSettled)
    return promise
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.settled(Promise.all([this.#listener?.close(), this.gateway.drain()]))
    for (const client of this.#clients) client.close()
    await this.settled(this.test.close())
  }
}
