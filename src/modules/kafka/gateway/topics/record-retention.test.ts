import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RELEASE } from '../../../../base/release.ts'
import { TestProducers } from '../../../../broker/test-kit/test-producers.ts'
import { sortEarly } from '../../../../broker/test-kit/test-reclaim.ts'
import { BY_RECORD_TIME } from '../../../../protocol/model/reserve-time.ts'
import { type BatchForm, itInBothForms } from '../../test-kit/both-forms.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { PRODUCE } from '../produce/produce-api.ts'
import { AlterConfigs, IncrementalAlterConfigs, Operation } from './alter-configs.ts'
import { CreateTopics } from './create-topics.ts'
import { DescribeConfigs, ResourceType } from './describe-configs.ts'
import { Metadata } from './metadata.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const WEEK = { 'retention.ms': String(7 * DAY_MS) }
const ORDERS = { type: ResourceType.TOPIC, name: 'orders' }

const listOf = (configs: Record<string, string>) =>
  Object.entries(configs).map(([name, value]) => ({ name, value }))

async function create(kafka: TestKafka, configs: Record<string, string>): Promise<void> {
  const { topics } = await kafka.ask(CreateTopics, { topics: [{ name: 'orders', configs: listOf(configs) }] })
  assert.equal(topics[0]?.errorCode, 0)
}

async function open(t: TestContext, configs: Record<string, string> = WEEK, form: BatchForm = 'whole') {
  const kafka = await TestKafka.open(t, { form })
  await create(kafka, configs)
  return kafka
}

async function set(kafka: TestKafka, configs: Record<string, string>): Promise<number | undefined> {
  const changes = listOf(configs).map((each) => ({ ...each, operation: Operation.SET }))
  const { resources } = await kafka.ask(IncrementalAlterConfigs, {
    resources: [{ ...ORDERS, configs: changes }],
  })
  return resources[0]?.errorCode
}

/** Sends one record for each age. */
async function send(kafka: TestKafka, ...agesInDays: number[]): Promise<void> {
  for (const days of agesInDays) {
    const batch = batchOf(['a'], {
      baseTimeMs: Number.isNaN(days) ? -1 : kafka.test.clock.nowMs() - days * DAY_MS,
    })
    const { topics } = await kafka.ask(PRODUCE, produceOf('orders', [batch]))
    assert.equal(topics[0]?.partitions[0]?.errorCode, 0)
  }
}

async function startAfter({ test }: TestKafka, ms = 0): Promise<number | undefined> {
  test.clock.sleep(ms)
  await test.clock.advance(65_000)
  return test.broker.views.at({ topic: 'orders', queueId: 0 }, 'topic')?.start
}

async function shown(kafka: TestKafka): Promise<string | null | undefined> {
  const { resources } = await kafka.ask(DescribeConfigs, { resources: [{ ...ORDERS, keys: null }] })
  return resources[0]?.configs.find(({ name }) => name === BY_RECORD_TIME)?.value
}

describe('retention.ms of a topic that a Kafka client has created', () => {
  itInBothForms('counts from the times of records, up to the first one that stays', async (t, form) => {
    const kafka = await open(t, WEEK, form)
    await send(kafka, 10, 8, 6, 9, 1, 20)
    assert.equal(await startAfter(kafka), 2)
    await sortEarly(kafka.test)
    assert.equal(await startAfter(kafka, 2 * DAY_MS), 4)
    assert.equal(await startAfter(kafka, 5 * DAY_MS), 6)
  })

  it('counts from the store time for records without a time, and for messages of other producers', async (t) => {
    for (const properties of [undefined, { UNIQ_KEY: 'AB' }]) {
      const kafka = await open(t)
      await send(kafka, 10)
      if (properties) await kafka.test.send({ topic: 'orders', clientAheadMs: -10 * DAY_MS, properties })
      else await send(kafka, Number.NaN)
      assert.deepEqual(
        [await startAfter(kafka), await startAfter(kafka, 6 * DAY_MS), await startAfter(kafka, DAY_MS)],
        [1, 1, 2],
      )
    }
  })

  it('keeps a record from the future as far as the topic allows such times', async (t) => {
    const limited = await open(t, { ...WEEK, 'message.timestamp.after.max.ms': String(5 * DAY_MS) })
    await send(limited, -3)
    assert.deepEqual([await startAfter(limited, 9 * DAY_MS), await startAfter(limited, DAY_MS)], [0, 1])
    const usual = await open(t)
    await send(usual, -3000)
    assert.deepEqual([await startAfter(usual, 7 * DAY_MS), await startAfter(usual, HOUR_MS)], [0, 1])
  })

  it('leaves the marker at which a group can wait, and an open transaction', async (t) => {
    const kafka = await open(t)
    const producers = new TestProducers(kafka.test)
    await send(kafka, 10)
    await producers.sendOpen(1, 'a')
    await send(kafka, 10)
    assert.equal(await startAfter(kafka), 1)
    const other = await open(t)
    await send(other, 10)
    await new TestProducers(other.test).end(1, 'commit')
    await send(other, 0)
    assert.equal(await startAfter(other), 1)
  })

  it('deletes nothing by a search for a shorter time', async (t) => {
    const kafka = await open(t)
    await send(kafka, 10, 10)
    const { policies, store } = kafka.test.broker
    const read = store.timeIndex.spansOf.bind(store.timeIndex)
    t.mock.method(store.timeIndex, 'spansOf', (...given: Parameters<typeof read>) => {
      policies.set(
        'orders',
        new Map([...policies.of('orders').configs, ['retention.ms', String(11 * DAY_MS)]]),
      )
      return read(...given)
    })
    assert.equal(await startAfter(kafka), 0)
  })

  it('does not apply to the time of the broker, and can be turned off', async (t) => {
    const kafka = await open(t, {})
    await send(kafka, 10)
    assert.deepEqual([await shown(kafka), await startAfter(kafka)], ['true', 0])
    await set(kafka, { ...WEEK, [BY_RECORD_TIME]: 'false' })
    assert.deepEqual([await shown(kafka), await startAfter(kafka)], ['false', 0])
  })

  it('holds for a topic that is created by its use, and outlives a request with all settings', async (t) => {
    const kafka = await TestKafka.open(t)
    await kafka.ask(Metadata, { topics: [{ name: 'orders' }], mayCreate: true })
    await kafka.ask(AlterConfigs, { resources: [{ ...ORDERS, configs: listOf(WEEK) }] })
    await send(kafka, 10)
    assert.deepEqual([await shown(kafka), await startAfter(kafka)], ['true', 1])
  })

  it('keeps the store time for a topic from before level 12, until it is set', async (t) => {
    const kafka = await TestKafka.open(t)
    const { features } = kafka.test.broker.store
    features.admit({ ...RELEASE, version: '0.12.0', level: 11 })
    await create(kafka, WEEK)
    await send(kafka, 10)
    assert.equal(await set(kafka, { [BY_RECORD_TIME]: 'true' }), ErrorCode.INVALID_CONFIG)
    features.upgrade(12)
    await set(kafka, WEEK)
    assert.deepEqual([await shown(kafka), await startAfter(kafka)], ['false', 0])
    await set(kafka, { [BY_RECORD_TIME]: 'true' })
    assert.equal(await startAfter(kafka), 1)
  })
})
