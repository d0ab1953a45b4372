import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Principal } from '../../../../auth/principal.ts'
import { testSettings } from '../../../../broker/test-kit/broker-fixture.ts'
import { asOlderSettings } from '../../../../broker/test-kit/older-settings.ts'
import { fetchedBatches, fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { ListOffsets } from '../fetch/list-offsets-api.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { DeleteRecords } from './delete-records.ts'

/** Topic T has six records, a second apart, with the keys a, b, c, a, b, a. */
async function start(t: TestContext, policy: string) {
  const retention = { ...testSettings().retention, fileReservedHours: 0, deleteWhen: [] }
  const kafka = await TestKafka.open(t, { store: { retention } })
  const { broker, clock } = kafka.test
  kafka.test.topic('T', 2)
  broker.policies.set('T', new Map([['cleanup.policy', policy]]))
  const firstMs = clock.nowMs()
  for (const KEYS of 'abcaba') {
    await kafka.test.send({ topic: 'T', properties: { KEYS } })
    await clock.advance(1000)
  }
  const remove = async (name: string, ...wanted: [partition: number, offset: number][]) => {
    const partitions = wanted.map(([partition, offset]) => ({ partition, offset }))
    const { topics } = await kafka.ask(DeleteRecords, { topics: [{ name, partitions }] })
    return topics[0]?.partitions.map(({ errorCode, lowWatermark }) => [errorCode, lowWatermark])
  }
  const fetch = async (offset: number) => partitionsOf(await kafka.ask(Fetch, fetchOf('T', [offset])))[0]
  const offsetAt = async (timestamp: number) => {
    const request = { topics: [{ topic: 'T', partitions: [{ partition: 0, timestamp }] }] }
    return (await kafka.ask(ListOffsets, request)).topics[0]?.partitions[0]?.offset
  }
  const expire = async (): Promise<void> => {
    // carrying compacts the records when their files go
    asOlderSettings(broker)
    kafka.test.topic('filler')
    for (let i = 0; i < 4; i++) await kafka.test.send({ topic: 'filler', body: 'x'.repeat(3000) })
    await clock.advance(11_000)
    await kafka.settled(broker.store.deleteExpired())
    assert.equal(broker.store.queues.existing('T', 0)?.logStart, 6)
  }
  return { kafka, firstMs, remove, fetch, offsetAt, expire }
}

describe('DeleteRecords', () => {
  it('moves the start for Kafka clients, and never back', async (t) => {
    const { fetch, kafka, offsetAt, remove } = await start(t, 'delete')
    assert.deepEqual(await remove('T', [0, 4], [0, 2], [1, -1]), [
      [0, 4],
      [0, 4],
      [0, 0],
    ])
    assert.deepEqual(await remove('T', [0, 1]), [[0, 4]])
    assert.equal(await offsetAt(-2), 4)
    assert.equal((await fetch(3))?.errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
    assert.equal((await fetch(4))?.logStartOffset, 4)
    assert.deepEqual(await remove('T', [0, -1]), [[0, 6]])
    assert.equal((await kafka.test.messages('T')).length, 6)
  })

  it('refuses offsets and partitions that do not exist, and topics that are only compacted', async (t) => {
    const { kafka, offsetAt, remove } = await start(t, 'delete')
    const [range, unknown] = [
      [ErrorCode.OFFSET_OUT_OF_RANGE, -1],
      [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, -1],
    ]
    assert.deepEqual(await remove('T', [0, 7], [0, -2], [2, 0], [-1, 0]), [range, range, unknown, unknown])
    assert.deepEqual(await remove('other', [0, 0]), [unknown])
    kafka.test.broker.policies.set('T', new Map([['cleanup.policy', 'compact']]))
    assert.deepEqual(await remove('T', [0, 1]), [[ErrorCode.POLICY_VIOLATION, -1]])
    assert.equal(await offsetAt(-2), 0)
  })

  it('needs the permission Delete', async (t) => {
    const user: Principal = {
      ...{ name: 'app', secret: 'pw', isSuper: false },
      mayDo: ({ anyOf, resource }) => resource.name === 'own' || !anyOf.includes('Delete'),
      verdict: () => assert.fail('only for people'),
      refusal: () => undefined,
    }
    const kafka = await TestKafka.open(t, { authority: { principal: () => user } })
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0app\0pw') })
    const topics = ['own', 'other'].map((name) => ({ name, partitions: [{ partition: 0, offset: -1 }] }))
    for (const { name } of topics) kafka.test.topic(name)
    const codes = (await kafka.ask(DeleteRecords, { topics })).topics.map(
      ({ partitions }) => partitions[0]?.errorCode,
    )
    assert.deepEqual(codes, [ErrorCode.NONE, ErrorCode.TOPIC_AUTHORIZATION_FAILED])
  })

  it('also applies to retained records, which Fetch and ListOffsets find', async (t) => {
    const { expire, fetch, firstMs, offsetAt, remove } = await start(t, 'compact,delete')
    await expire()
    const offsetsFrom = async (from: number) => fetchedRecords(await fetch(from)).map(({ offset }) => offset)
    assert.deepEqual(
      [await offsetsFrom(0), await offsetsFrom(3)],
      [
        [2, 4, 5],
        [4, 5],
      ],
    )
    assert.equal(fetchedBatches(await fetch(0)).at(-1)?.nextOffset, 6)
    assert.deepEqual([await offsetAt(-2), await offsetAt(firstMs), await offsetAt(firstMs + 2500)], [0, 2, 4])
    assert.deepEqual(await remove('T', [0, 3]), [[0, 3]])
    assert.equal((await fetch(2))?.errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
    assert.equal(await offsetAt(firstMs), 4)
  })
})
