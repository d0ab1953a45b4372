import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { ErrorCode } from '../gateway/codec/error-code.ts'
import { Fetch } from '../gateway/fetch/fetch-api.ts'
import { topicOf } from '../gateway/kafka-topic.ts'
import { PRODUCE } from '../gateway/produce/produce-api.ts'
import { CreateTopics } from '../gateway/topics/create-topics.ts'
import { TxnOffsetCommit } from '../gateway/transactions/commit-offsets.ts'
import { fetchOf, partitionsOf } from './test-fetches.ts'
import type { Options } from './test-kafka.ts'
import { TestKafkaCluster } from './test-kafka-cluster.ts'
import { type Asking, committedRecords, TestProducer } from './test-transactions.ts'

const { NONE } = ErrorCode

export const OWNERS = ['a', 'b', 'c'] as const

/**
 * Three groups, each with one partition of the topic `out`. At first, `b` coordinates the producer and `c` its
 * consumer group, whose offset is at `a`.
 */
export class BranchStage {
  readonly cluster: TestKafkaCluster
  readonly id: string
  readonly group: string
  readonly producer: TestProducer
  /** The group that gets the next Produce. */
  #leader = 'a'

  private constructor(cluster: TestKafkaCluster) {
    const names = Array.from({ length: 100 }, (_, index) => `n${index}`)
    const nameAt = (owner: string): string =>
      names.find((name) => cluster.stateOf(owner).slots.isServed(name)) ??
      assert.fail(`${owner} has no slots`)
    this.cluster = cluster
    this.id = nameAt('b')
    this.group = nameAt('c')
    this.producer = new TestProducer(this.#ask, this.id)
  }

  static async open(t: TestContext, options?: Options): Promise<BranchStage> {
    const cluster = await TestKafkaCluster.open(t, OWNERS, options)
    await cluster.clock.advance(3000)
    const assignments = OWNERS.map((_, partition) => ({ partition, brokerIds: [partition] }))
    const topics = ['in', 'out'].map((name) => ({ name, assignments }))
    await cluster.at('a').ask(CreateTopics, { topics, timeoutMs: 5000 })
    const out = topicOf(cluster.at('a').test.broker, 'out')
    assert.deepEqual(
      OWNERS.map((_, partition) => out?.placeOf(partition)?.group),
      OWNERS,
    )
    for (let count = 0; count < 10; count++) cluster.at('a').test.put({ topic: 'in' })
    const stage = new BranchStage(cluster)
    assert.equal(await stage.producer.init(), NONE)
    await cluster.clock.advance(6000)
    return stage
  }

  ownerOf(id: string): string {
    return this.cluster.stateOf('a').slots.ownerOf(id)
  }

  send(partition: number, value: string): Promise<number | undefined> {
    this.#leader = OWNERS[partition] ?? ''
    return this.producer.send('out', partition, [value])
  }

  /** Sends a value to all partitions, and an offset. */
  async fill(value: string, offset: number): Promise<void> {
    assert.equal(await this.producer.add('out', [0, 1, 2]), NONE)
    for (const partition of OWNERS.keys()) assert.equal(await this.send(partition, value), NONE)
    assert.equal(await this.producer.addGroup(this.group), NONE)
    assert.equal(await this.repeated(() => this.producer.commitOffset(this.group, 'in', offset)), NONE)
  }

  async commit(value: string, offset: number): Promise<void> {
    await this.fill(value, offset)
    assert.equal(await this.producer.end(true), NONE)
  }

  /** Repeats a request a few times, as clients do. */
  async repeated(ask: () => Promise<number | undefined>): Promise<number | undefined> {
    const retriable: unknown[] = [
      ErrorCode.COORDINATOR_NOT_AVAILABLE,
      ErrorCode.NOT_COORDINATOR,
      ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ]
    for (let count = 0; ; count++) {
      const code = await ask()
      if (count === 5 || !retriable.includes(code)) return code
      await this.cluster.clock.advance(200)
    }
  }

  /** The committed values of each partition, then `open` if a transaction holds it up. */
  async read(owners: readonly string[] = OWNERS): Promise<string[][]> {
    const values: string[][] = []
    for (const owner of owners) {
      const fetched = await this.cluster
        .at(owner)
        .ask(Fetch, fetchOf('out', [0, 0, 0], { isolationLevel: 1 }))
      const found = partitionsOf(fetched).find(({ errorCode }) => errorCode === NONE) ?? assert.fail(owner)
      values.push([
        ...committedRecords(found).map(({ value }) => value),
        ...(found.lastStableOffset < found.highWatermark ? ['open'] : []),
      ])
    }
    return values
  }

  async expect(values: readonly string[], offset: number, afterMs = 50): Promise<void> {
    await this.cluster.clock.advance(afterMs)
    assert.deepEqual(await this.read(), [values, values, values])
    const { kafkaOffsets, producerTransactions } = this.cluster.stateOf('a')
    assert.equal(producerTransactions.pendingOffsets.hasGroup(this.group), false)
    assert.equal(kafkaOffsets.committed(this.group, { topic: 'in', queueId: 0 })?.offset ?? -1, offset)
  }

  /** Lets the slots move to one group. */
  async moveTo(target: string): Promise<void> {
    const { catalogue, clock } = this.cluster
    await catalogue.run(
      this.cluster.at('a').test.broker.catalogue.change((draft) => {
        for (const each of OWNERS)
          draft.set(GROUPS, each, {
            state: 'active',
            isRaft: false,
            takesTopics: each === target,
            members: [],
          })
      }),
    )
    await clock.advance(4000)
  }

  readonly #ask: Asking = async (api, request, codeOf) => {
    const id = api.key === TxnOffsetCommit.key ? this.group : this.id
    return codeOf(
      await this.cluster.at(api.key === PRODUCE.key ? this.#leader : this.ownerOf(id)).ask(api, request),
    )
  }
}
