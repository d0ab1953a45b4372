import assert from 'node:assert/strict'
import type { Api } from '#ternmq/modules/kafka/gateway/codec/api.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import type { Draft } from '#ternmq/modules/kafka/gateway/codec/schema.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { JoinGroup, SyncGroup } from '#ternmq/modules/kafka/gateway/groups/member-calls.ts'
import { OffsetFetch } from '#ternmq/modules/kafka/gateway/groups/offset-fetch.ts'
import { SaslAuthenticate, SaslHandshake } from '#ternmq/modules/kafka/gateway/sasl/sasl-api.ts'
import { AlterShareGroupOffsets } from '#ternmq/modules/kafka/gateway/share/offset-api.ts'
import { AckType, ShareAcknowledge, ShareFetch } from '#ternmq/modules/kafka/gateway/share/share-api.ts'
import { IncrementalAlterConfigs } from '#ternmq/modules/kafka/gateway/topics/alter-configs.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { DeleteRecords } from '#ternmq/modules/kafka/gateway/topics/delete-records.ts'
import { ResourceType } from '#ternmq/modules/kafka/gateway/topics/describe-configs.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchedBatches, fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import {
  type Asking,
  committedRecords,
  firstCodeOf,
  TestProducer,
} from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { KAFKA_PORT, RETRIED } from '../kafka/kafka-link.ts'
import { ADMIN, DAY_MS, type Replicas, START_MS } from './replicas.ts'
import { ROUNDS } from './rocketmq-data.ts'

const TOPIC = 'records'

/** Records at the start of the topic. Each round deletes one. */
const DELETED = ROUNDS.map((round) => `deleted-${round}`)

/** The producers of a round that continue in the cells. */
export type Producers = Readonly<
  Record<'open' | 'idempotent', Pick<TestProducer, 'producerId' | 'producerEpoch' | 'baseOffset'>>
>

/** Kafka's part of the data. It has one connection to the leader, and repeats requests as Kafka's clients do. */
export class KafkaData {
  readonly #replicas: Replicas
  #client: TestKafkaClient | undefined

  constructor(replicas: Replicas) {
    this.#replicas = replicas
  }

  /** Adds an idempotent batch, and a committed, an aborted and an open transaction. */
  async fill(round: number): Promise<Producers> {
    const configs = [{ name: 'retention.ms', value: String(DAY_MS) }]
    const topics = [{ name: round === 0 ? TOPIC : `${TOPIC}-${round}`, configs }]
    await this.#get(CreateTopics, { topics }, (response) => response.topics[0]?.errorCode)
    if (round === 0) await (await this.#producer('')).send(TOPIC, 0, DELETED)
    await this.#get(
      DeleteRecords,
      { topics: [{ name: TOPIC, partitions: [{ partition: 0, offset: round + 1 }] }] },
      firstCodeOf,
    )
    const idempotent = await this.#producer('')
    await idempotent.send(TOPIC, 0, [`idempotent-${round}`])
    await (await this.#begin(`committed-${round}`)).end(true)
    await (await this.#begin(`aborted-${round}`)).end(false)
    await this.#join(`members-${round}`)
    await this.#share(`sharing-${round}`)
    return { idempotent, open: await this.#begin(`open-${round}`) }
  }

  /** Commits the open transactions, repeats the idempotent batches, and reads all. */
  async check(rounds: readonly Producers[]): Promise<void> {
    const { producerId } = await this.#producer('')
    for (const [round, { idempotent, open }] of rounds.entries()) {
      assert(producerId > open.producerId, `I17: the producer id ${producerId} is given again`)
      await this.#resume(`open-${round}`, open).end(true)
      const repeating = this.#resume('', idempotent)
      await repeating.send(TOPIC, 0, [`idempotent-${round}`])
      assert.equal(repeating.baseOffset, idempotent.baseOffset, 'I18: a repeated batch was stored again')
    }
    const names = (...kinds: string[]): string[] =>
      ROUNDS.flatMap((round) => kinds.map((kind) => `${kind}-${round}`))
    const values = await this.#read()
    assert.deepEqual(values, names('idempotent', 'committed', 'open'), `I19: a consumer gets ${values}`)
    const groups = names('committed', 'aborted', 'open').map((groupId) => ({
      groupId,
      topics: [{ name: TOPIC, partitions: [0] }],
    }))
    const response = await this.#get(OffsetFetch, { groups, requireStable: true }, (each) =>
      Math.max(...each.groups.map((group) => group.errorCode || (firstCodeOf(group) ?? 0))),
    )
    const found = response.groups
      .flatMap(({ topics }) => topics[0]?.partitions ?? [])
      .filter(({ offset }) => offset >= 0)
      .map(({ metadata }) => metadata)
    assert.deepEqual(found, names('committed', 'open'), `I21: the groups with offsets are ${found}`)
  }

  async #read(): Promise<string[]> {
    const values: string[] = []
    for (let offset = DELETED.length, end = Number.POSITIVE_INFINITY; offset < end; ) {
      const request = fetchOf(TOPIC, [offset], { isolationLevel: 1, maxWaitMs: 500 })
      const [partition] = partitionsOf(await this.#get(Fetch, request, firstCodeOf))
      assert(partition?.logStartOffset === DELETED.length, `the topic begins at ${partition?.logStartOffset}`)
      values.push(...committedRecords(partition).map(({ value }) => value))
      offset = fetchedBatches(partition).at(-1)?.nextOffset ?? offset
      end = partition.highWatermark
    }
    return values
  }

  async #producer(id: string): Promise<TestProducer> {
    const producer = new TestProducer(this.#ask, id)
    producer.timeoutMs = DAY_MS
    producer.timeMs = START_MS
    await producer.init()
    return producer
  }

  #resume(id: string, { producerEpoch, producerId }: Producers['open']): TestProducer {
    return Object.assign(new TestProducer(this.#ask, id), { producerEpoch, producerId, timeMs: START_MS })
  }

  /** The name is that of the transaction, of its record, and of the group whose offset it commits. */
  async #begin(name: string): Promise<TestProducer> {
    const producer = await this.#producer(name)
    await producer.add(TOPIC, [0])
    await producer.send(TOPIC, 0, [name])
    await producer.addGroup(name)
    await producer.commitOffset(name, TOPIC, DELETED.length, { metadata: name })
    return producer
  }

  async #join(groupId: string): Promise<void> {
    const codeOf = ({ errorCode }: { readonly errorCode: number }): number => errorCode
    const protocols = [{ name: 'one', metadata: Buffer.alloc(0) }]
    const member = { groupId, instanceId: 'static', sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 1000 }
    const { generation, memberId } = await this.#get(
      JoinGroup,
      { ...member, protocolType: 'matrix', protocols },
      codeOf,
    )
    const assignments = [{ memberId, assignment: Buffer.from(TOPIC) }]
    await this.#get(SyncGroup, { groupId, generation, memberId, assignments }, codeOf)
  }

  /** Leaves a share group with a setting, a released record and an accepted one. */
  async #share(groupId: string): Promise<void> {
    const offset = DELETED.length
    const configs = [{ name: 'share.delivery.count.limit', value: '9' }]
    const resources = [{ type: ResourceType.GROUP, name: groupId, configs }]
    await this.#get(IncrementalAlterConfigs, { resources }, (response) => response.resources[0]?.errorCode)
    const start = { groupId, topics: [{ name: TOPIC, partitions: [{ offset }] }] }
    const topicId = (await this.#get(AlterShareGroupOffsets, start, firstCodeOf)).topics[0]?.topicId
    const member = { groupId, memberId: 'one' }
    await this.#get(
      ShareFetch,
      { ...member, maxRecords: 2, topics: [{ topicId, partitions: [{}] }] },
      firstCodeOf,
    )
    const acks = [{ firstOffset: offset, lastOffset: offset + 1, types: [AckType.RELEASE, AckType.ACCEPT] }]
    await this.#get(
      ShareAcknowledge,
      { ...member, sessionEpoch: -1, topics: [{ topicId, partitions: [{ acks }] }] },
      firstCodeOf,
    )
  }

  readonly #ask: Asking = (api, request, codeOf) => this.#get(api, request, codeOf).then(() => ErrorCode.NONE)

  /** @throws AssertionError if the request fails for good */
  async #get<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
    codeOf: (response: Response) => number | undefined,
  ): Promise<Response> {
    for (; ; await this.#replicas.pause(200)) {
      const response = await this.#attempt(api, request)
      const code = response && codeOf(response)
      if (response && code === ErrorCode.NONE) return response
      assert(!response || RETRIED.has(code), `${api.name} got the error ${code}`)
      this.#client?.close()
    }
  }

  /** Undefined without a leader, or if the connection is lost. */
  async #attempt<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
  ): Promise<Response | undefined> {
    const { clientMachine, leading } = this.#replicas
    if (!leading) return undefined
    try {
      if (!this.#client || this.#client.isClosed) {
        const connection = await clientMachine.host.net.connect(
          { host: leading.address, port: KAFKA_PORT },
          1000,
        )
        this.#client = new TestKafkaClient(connection)
        await this.#client.ask(SaslHandshake, { mechanism: 'PLAIN' })
        await this.#client.ask(SaslAuthenticate, {
          authBytes: Buffer.from(`\0${ADMIN.accessKey}\0${ADMIN.secretKey}`),
        })
      }
      return await this.#client.ask(api, request)
    } catch (error) {
      if (this.#client?.isClosed) return undefined
      throw error
    }
  }
}
