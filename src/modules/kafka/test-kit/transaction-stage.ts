import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Authority } from '../../../auth/authority.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import type { Host } from '../../../base/host.ts'
import { TEST_START_MS, testHost } from '../../../broker/test-kit/broker-fixture.ts'
import type { ModuleFixture } from '../../test-kit/module-fixture.ts'
import { ErrorCode } from '../gateway/codec/error-code.ts'
import { Fetch } from '../gateway/fetch/fetch-api.ts'
import { OffsetFetch } from '../gateway/groups/offset-fetch.ts'
import type { TestKafkaClient } from './test-client.ts'
import { fetchOf, partitionsOf } from './test-fetches.ts'
import { TestKafka } from './test-kafka.ts'
import { type Asking, committedRecords, TestProducer } from './test-transactions.ts'

const { NONE } = ErrorCode

type Flush = 'ASYNC_FLUSH' | 'SYNC_FLUSH'

/**
 * A broker with the topics `in` (10 messages) and `out` (2 partitions), which can crash. It begins with whole batches,
 * and each restart changes the form, so that transactions have records of both.
 */
export class Stage {
  disk: FaultyDisk
  /** Versions of calls, by name. Default: the newest. */
  readonly versions: Record<string, number> = {}
  /** If it is set, the machine has no boot id. */
  bootTime: Host['bootTime']
  #kafka: TestKafka | undefined
  #boots = 0
  readonly #flushDiskType: Flush

  private constructor(flushDiskType: Flush) {
    this.#flushDiskType = flushDiskType
    this.disk = new FaultyDisk({ clock: { nowMs: () => TEST_START_MS } })
  }

  static async open(
    t: TestContext,
    flushDiskType: Flush = 'ASYNC_FLUSH',
    authority?: Authority,
  ): Promise<Stage> {
    const stage = new Stage(flushDiskType)
    t.after(() => stage.disk.hasCrashed || stage.kafka.close())
    await stage.start(authority)
    const { test } = stage.kafka
    test.topic('in', 1)
    test.topic('out', 2)
    for (let count = 0; count < 10; count++) test.put({ topic: 'in' })
    await test.clock.advance(6000)
    return stage
  }

  get kafka(): TestKafka {
    return this.#kafka as TestKafka
  }

  /** Its clock has stood still, and that of the old process does now. */
  get options(): NonNullable<Parameters<typeof ModuleFixture.open>[0]> {
    const clock = new VirtualClock(this.#kafka?.test.clock.nowMs() ?? TEST_START_MS)
    const { bootTime } = this
    const host = {
      ...testHost(this.disk, clock),
      ...(bootTime ? { bootId: undefined, bootTime } : { bootId: String(this.#boots) }),
    }
    return { host, store: { flushDiskType: this.#flushDiskType, commitLogFileBytes: 64 * 1024 } }
  }

  async start(authority?: Authority): Promise<void> {
    const form = this.#kafka?.settings.kafkaWholeBatches === 'ALL' ? 'single' : 'whole'
    this.#kafka = await TestKafka.open({ after: () => undefined }, { ...this.options, authority, form })
  }

  crash(how: 'kill' | 'lost'): void {
    const { random } = this.kafka.test.host
    this.disk = how === 'kill' ? this.disk.afterProcessKill() : this.disk.afterPowerLoss(how, random)
    if (how !== 'kill') this.#boots++
  }

  async restart(how: 'kill' | 'lost'): Promise<void> {
    this.crash(how)
    await this.start()
  }

  /** Makes the files of a folder durable. */
  sync(dir: string): void {
    for (const name of this.disk.listSync(dir)) this.disk.openSync(`${dir}/${name}`, 'write').datasyncSync()
    this.disk.syncDirSync(dir)
  }

  asking(client?: TestKafkaClient): Asking {
    return async (api, request, codeOf) =>
      codeOf(
        await this.kafka.settled((client ?? this.kafka.client).ask(api, request, this.versions[api.name])),
      )
  }

  async producer(id = 'tx'): Promise<TestProducer> {
    const producer = new TestProducer(this.asking(), id)
    assert.equal(await producer.init(), NONE)
    return producer
  }

  /** The committed values of each partition of `out`, and whether a transaction holds one up. */
  async read(): Promise<{ values: string[][]; isOpen: boolean }> {
    await this.kafka.test.clock.advance(5)
    const partitions = partitionsOf(
      await this.kafka.ask(Fetch, fetchOf('out', [0, 0], { isolationLevel: 1 })),
    )
    return {
      values: partitions.map((partition) => committedRecords(partition).map(({ value }) => value)),
      isOpen: partitions.some(({ highWatermark, lastStableOffset }) => lastStableOffset < highWatermark),
    }
  }

  async offset(requireStable = true): Promise<number | bigint | 'unstable' | undefined> {
    const request = { groupId: 'g', topics: [{ name: 'in', partitions: [0] }], requireStable }
    const found = (await this.kafka.ask(OffsetFetch, request, 7)).topics[0]?.partitions[0]
    return found?.errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT ? 'unstable' : found?.offset
  }

  async expect(values: readonly string[], offset: number): Promise<void> {
    assert.deepEqual(await this.read(), { values: [values, values], isOpen: false })
    assert.equal(await this.offset(), offset)
  }
}

/** Sends a value to both partitions, and an offset. */
export async function fill(producer: TestProducer, value: string, offset: number): Promise<void> {
  const codes = [
    await producer.add('out', [0, 1]),
    await producer.send('out', 0, [value]),
    await producer.send('out', 1, [value]),
    await producer.addGroup('g'),
    await producer.commitOffset('g', 'in', offset),
  ]
  assert.deepEqual(codes, [NONE, NONE, NONE, NONE, NONE])
}

export async function commit(producer: TestProducer, value: string, offset: number): Promise<void> {
  await fill(producer, value, offset)
  assert.equal(await producer.end(true), NONE)
}

/** Lets another program use the disk but for these bytes, until the broker refuses sends. */
export async function squeeze(test: ModuleFixture, leftBytes: number): Promise<void> {
  const { disk } = test.host
  assert.ok(disk instanceof FaultyDisk)
  disk.capacityBytes = 2 ** 30
  const file = disk.openSync('/other', 'create')
  file.writeSync([Buffer.alloc(16_000_000, 1)], 0)
  file.closeSync()
  // the first round frees the reserve of the store
  for (const bytes of [500_000, leftBytes]) {
    const { freeBytes, totalBytes } = disk.space('/store')
    disk.capacityBytes = totalBytes - freeBytes + bytes
    await test.clock.advance(1000)
  }
  assert.ok(test.broker.refusal)
}
