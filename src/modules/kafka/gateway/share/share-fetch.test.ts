import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { GroupReports } from '../../../../broker/admin/reports/group-reports.ts'
import type { MemberReport } from '../../../../protocol/body/reports.ts'
import { type BatchForm, itInBothForms } from '../../test-kit/both-forms.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { acquiredIn, configureShare, SHARE_GROUP, TestSharer } from '../../test-kit/test-sharer.ts'
import { TestProducer } from '../../test-kit/test-transactions.ts'
import { Stage } from '../../test-kit/transaction-stage.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { PRODUCE } from '../produce/produce-api.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { DeleteRecords } from '../topics/delete-records.ts'
import { DeleteTopics } from '../topics/delete-topics.ts'
import { AlterShareGroupOffsets } from './offset-api.ts'
import { AckType, AcquireMode } from './share-api.ts'

const { ACCEPT, REJECT, RELEASE, RENEW } = AckType
const { INVALID_RECORD_STATE, INVALID_REQUEST, NONE } = ErrorCode
const EARLIEST = { 'auto.offset.reset': 'earliest' }
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': 1000, 'min.cleanable.dirty.ratio': 0.001 }
const EXACTLY = { acquireMode: AcquireMode.RECORD_LIMIT }

type Settings = Record<string, string | number>

async function opened(
  t: TestContext,
  form: BatchForm,
  settings: Settings = {},
  ofTopic: Settings = {},
): Promise<[TestKafka, TestSharer, TestSharer]> {
  const kafka = await TestKafka.open(t, {
    form,
    store: { commitLogFileBytes: 1024 * 1024, index: undefined },
  })
  const configs = Object.entries(ofTopic).map(([name, value]) => ({ name, value: String(value) }))
  await kafka.ask(CreateTopics, { topics: [{ name: 'in', configs }] })
  assert.equal(await configureShare(kafka, { ...EARLIEST, ...settings }), NONE)
  return [kafka, await TestSharer.join(kafka, 'ann'), await TestSharer.join(kafka, 'bob')]
}

async function produce(kafka: TestKafka, ...counts: number[]): Promise<void> {
  for (const count of counts) await kafka.ask(PRODUCE, produceOf('in', [batchOf(Array(count).fill('v'))]))
}

function offsetOf({ test }: TestKafka): number | undefined {
  return test.broker.offsets.find(SHARE_GROUP, 'in')?.get(0)
}

describe('a share fetch', () => {
  it('acquires nothing with a limit of 0 bytes, and one batch with a limit of 1', async (t) => {
    const [kafka, ann] = await opened(t, 'whole')
    await produce(kafka, 2, 2)
    assert.equal(await ann.fetch({ maxBytes: 0 }), '')
    assert.equal(await ann.fetch({ maxBytes: 1 }), '0-1x1')
  })

  itInBothForms('gives each record to one member, and released ones first', async (t, form) => {
    const [kafka, ann, bob] = await opened(t, form)
    await produce(kafka, 10, 10)
    assert.equal(await ann.fetch({ maxRecords: 4, ...EXACTLY }), '0-3x1')
    assert.equal(await bob.ack(0, 0, ACCEPT), ErrorCode.INVALID_SHARE_SESSION_EPOCH)
    bob.sessionEpoch = 0
    assert.equal(await bob.fetch({ maxRecords: 6 }), '4-9x1')
    assert.equal(await bob.ack(3, 9, ACCEPT), INVALID_RECORD_STATE)
    assert.equal(await ann.ack(0, 3, ACCEPT, RELEASE, REJECT, RELEASE), NONE)
    assert.equal(offsetOf(kafka), 1)
    assert.equal(await bob.fetch({ maxRecords: 3 }), `1-1x2 3-3x2 10-${form === 'whole' ? 19 : 10}x1`)
    assert.deepEqual(
      [await bob.ack(1, 1, ACCEPT), await bob.ack(3, 9, ACCEPT), offsetOf(kafka)],
      [NONE, NONE, 10],
    )
  })

  it('refuses acknowledgements that a full disk cannot store, and takes them later', async (t) => {
    const [kafka, ann] = await opened(t, 'whole')
    await produce(kafka, 3)
    await ann.fetch()
    const full = t.mock.getter(kafka.test.broker.metadata, 'hasRoom', () => false)
    assert.deepEqual([await ann.ack(0, 2, ACCEPT), offsetOf(kafka)], [ErrorCode.COORDINATOR_NOT_AVAILABLE, 0])
    full.mock.restore()
    assert.deepEqual([await ann.ack(0, 2, ACCEPT), offsetOf(kafka)], [NONE, 3])
  })

  it('shows the lag at the member that renews the lock of the first record, by its client id', async (t) => {
    const [kafka] = await opened(t, 'whole')
    for (const memberId of ['11', 'a-1']) await TestSharer.join(kafka, memberId)
    const holder = await TestSharer.join(kafka, '1')
    await produce(kafka, 3)
    await holder.fetch()
    assert.equal(await holder.ack(0, 0, RENEW), NONE)
    const { value } = await GroupReports.of(kafka.test.broker)
      .each(() => true)
      .next()
    assert.deepEqual(
      value?.members?.map(({ client, lag }: MemberReport) => [client, lag]),
      [...['ann', 'bob', '11', 'a-1'].map((id) => [`test-${id}`, undefined]), ['test-1', 3]],
    )
  })

  it('refuses invalid acknowledgements and session epochs', async (t) => {
    const [kafka, ann, bob] = await opened(t, 'whole', { 'renew.acknowledge.enable': 'false' })
    await produce(kafka, 3)
    await ann.fetch()
    for (const [first = 0, last = 0, ...types] of [
      [0, 2],
      [0, 2, 1, 1],
      [0, 0, 5],
      [2, 1, 1],
      [-1, 0, 1],
      [0, 2 ** 60, 2],
    ])
      assert.equal(await ann.ack(first, last, ...types), INVALID_REQUEST)
    assert.equal(await ann.ack(0, 2 ** 50, RELEASE), INVALID_RECORD_STATE)
    assert.equal(await ann.ack(0, 0, RENEW), INVALID_RECORD_STATE)
    assert.equal(await ann.fetch({ sessionEpoch: 99 }), `error ${ErrorCode.INVALID_SHARE_SESSION_EPOCH}`)
    assert.equal(await bob.fetch({ sessionEpoch: 1 }), `error ${ErrorCode.SHARE_SESSION_NOT_FOUND}`)
    ann.sessionEpoch = 0
    assert.deepEqual([await ann.fetch(), await ann.ack(0, 2, ACCEPT)], ['', NONE])
  })

  it('waits for new, released, expired and abandoned records, and for free locks', async (t) => {
    const [kafka, ann, bob] = await opened(t, 'whole', {
      'partition.max.record.locks': 3,
      'record.lock.duration.ms': 2000,
    })
    const { clock } = kafka.test
    const after = async (member: TestSharer, change: () => unknown): Promise<string> => {
      const waiting = member.ask({ maxWaitMs: 60_000 })
      await clock.advance(100)
      await change()
      return acquiredIn(await kafka.settled(waiting))
    }
    assert.equal(await after(ann, () => produce(kafka, 4)), '0-2x1')
    assert.equal(await after(bob, () => ann.ack(0, 0, ACCEPT)), '3-3x1')
    assert.equal(await after(ann, () => bob.ack(3, 3, RELEASE)), '3-3x2')
    assert.equal(await after(bob, () => ann.ack(2, 3, RENEW)), '1-1x2')
    assert.equal(await ann.ack(1, 1, ACCEPT), INVALID_RECORD_STATE)
    assert.equal(await after(bob, () => ann.client.close()), '2-2x2 3-3x3')
    assert.equal(
      await after(bob, () => kafka.ask(DeleteTopics, { names: ['in'] }, 5)),
      `error ${ErrorCode.UNKNOWN_TOPIC_ID}`,
    )
  })

  it('makes the last attempt with one record, and then skips it', async (t) => {
    const [kafka, ann] = await opened(t, 'whole', { 'delivery.count.limit': 3 })
    await produce(kafka, 2)
    for (const [first, last, count] of [
      [0, 1, 1],
      [0, 1, 2],
      [0, 0, 3],
      [1, 1, 3],
    ] as const) {
      assert.equal(await ann.fetch(), `${first}-${last}x${count}`)
      await ann.ack(first, last, RELEASE)
    }
    assert.deepEqual([await ann.fetch(), offsetOf(kafka)], ['', 2])
  })

  itInBothForms('leaves out markers, and on request aborted and open transactions', async (t, form) => {
    for (const [level, before, after] of [
      ['read_committed', '3-4x1', '6-7x1'],
      ['read_uncommitted', '0-1x1 3-4x1 6-7x1', ''],
    ] as const) {
      const [kafka, ann] = await opened(t, form, { 'isolation.level': level })
      const producer = new TestProducer(
        async (api, request, codeOf) => codeOf(await kafka.ask(api, request)),
        'tx',
      )
      await producer.init()
      for (const isCommit of [false, true, undefined]) {
        await producer.add('in', [0])
        await producer.send('in', 0, ['a', 'b'])
        if (isCommit !== undefined) await producer.end(isCommit)
      }
      assert.equal(await ann.fetch(), before)
      const waiting = ann.ask({ maxWaitMs: after ? 60_000 : 100 })
      await producer.end(true)
      assert.equal(acquiredIn(await kafka.settled(waiting)), after)
      for (const first of [0, 3, 6]) await ann.ack(first, first + 1, ACCEPT)
      assert.equal(offsetOf(kafka), 9)
    }
  })

  itInBothForms('passes the gaps of compaction, also those of released records', async (t, form) => {
    const [kafka, ann] = await opened(t, form, {}, COMPACTED)
    const records = Array.from({ length: 300 }, (_, i) => ({ key: i === 290 ? 'once' : 'often', value: 'v' }))
    const request = produceOf('in', [batchOf(records, { compression: 'gzip' })])
    await kafka.ask(PRODUCE, request)
    await ann.fetch({ maxRecords: 5, ...EXACTLY })
    await ann.ack(0, 4, RELEASE)
    await kafka.ask(PRODUCE, request)
    await kafka.test.clock.advance(11_000)
    assert.deepEqual([await ann.fetch({ maxRecords: 2 }), offsetOf(kafka)], ['590-590x1 599-599x1', 590])
  })

  itInBothForms('skips no record of a compacted topic in small fetches', async (t, form) => {
    const [kafka, ann] = await opened(t, form, {}, COMPACTED)
    const offsets = [...Array(60).keys()]
    const records = offsets.map((i) => ({ key: i % 4 === 3 ? 'often' : `k${i}`, value: 'v' }))
    for (const from of [0, 20, 40])
      await kafka.ask(PRODUCE, produceOf('in', [batchOf(records.slice(from, from + 20))]))
    await kafka.test.clock.advance(11_000)
    for (const offset of offsets.filter((i) => i % 4 < 3 || i === 59))
      assert.equal(await ann.fetch({ maxRecords: 1, ...EXACTLY }), `${offset}-${offset}x1`)
  })

  itInBothForms('passes deleted records, and keeps their locks', async (t, form) => {
    const [kafka, ann, bob] = await opened(t, form)
    await produce(kafka, 10)
    await ann.fetch({ maxRecords: 2, ...EXACTLY })
    await kafka.ask(DeleteRecords, { topics: [{ name: 'in', partitions: [{ offset: 7 }] }] })
    assert.equal(await bob.fetch(), '7-9x1')
    assert.deepEqual(
      [await ann.ack(0, 1, ACCEPT, RELEASE), await bob.fetch(), offsetOf(kafka)],
      [NONE, '', 7],
    )
  })

  it('obeys the limits of bytes and quotas', async (t) => {
    const [kafka, ann] = await opened(t, 'single')
    await produce(kafka, 100)
    assert.equal(await ann.fetch({ maxBytes: 1 }), '0-0x1')
    const waiting = ann.ask({ minBytes: 1_000_000, maxWaitMs: 500 })
    await kafka.test.clock.advance(100)
    await produce(kafka, 100)
    assert.equal(acquiredIn(await kafka.settled(waiting)), '1-199x1')
    kafka.test.broker.quotas.setRules(`pull group:${SHARE_GROUP} 16/s`)
    await produce(kafka, 100)
    assert.deepEqual(
      [await ann.fetch(), await ann.fetch(), await ann.fetch({ maxWaitMs: 60_000 })],
      ['200-231x1', '', '232-263x1'],
    )
  })

  it('begins at the age that the group asks for', async (t) => {
    const [kafka, ann] = await opened(t, 'whole', { 'auto.offset.reset': 'by_duration:PT1H30M' })
    for (const hours of [2, 1])
      await kafka.ask(
        PRODUCE,
        produceOf('in', [batchOf(['v'], { baseTimeMs: kafka.test.clock.nowMs() - hours * 3_600_000 })]),
      )
    assert.equal(await ann.fetch(), '1-1x1')
  })
})

describe('a share group after a crash', () => {
  it('has its acknowledgements and delivery counts, and no locks', async (t) => {
    const stage = await Stage.open(t)
    await configureShare(stage.kafka, EARLIEST)
    const ann = await TestSharer.join(stage.kafka, 'ann')
    await ann.fetch()
    await ann.ack(0, 4, ACCEPT, RELEASE, REJECT, RENEW, ACCEPT)
    await stage.restart('kill')
    assert.equal(await (await TestSharer.join(stage.kafka, 'bob')).fetch(), '1-1x2 3-3x1 5-9x1')
  })

  for (const first of [10, 11])
    it(`gets the records that replace lost ones, after acknowledgements from ${first}`, async (t) => {
      const stage = await Stage.open(t)
      const ann = await TestSharer.join(stage.kafka, 'ann')
      assert.equal(await ann.fetch(), '')
      await produce(stage.kafka, 3)
      await ann.fetch()
      assert.equal(await ann.ack(first, 12, ACCEPT), NONE)
      await stage.kafka.settled(stage.kafka.test.broker.lifecycle.syncAllTables(1000))
      await stage.restart('lost')
      const end = stage.kafka.test.broker.queries.max({ topic: 'in', queueId: 0 })
      await produce(stage.kafka, 4)
      assert.equal(await (await TestSharer.join(stage.kafka, 'bob')).fetch(), `${end}-${end + 3}x1`)
    })

  it('has given no member a record before the sync of its first offset', async (t) => {
    const { disk, kafka } = await Stage.open(t)
    const members = [await TestSharer.join(kafka, 'ann'), await TestSharer.join(kafka, 'bob')]
    const { clock } = kafka.test
    const synced = new Promise<void>((resolve) => clock.after(8000, resolve))
    disk.slowDown(
      ({ kind, path }) => kind === 'datasync' && !path.includes('/commitlog/'),
      () => synced,
    )
    const got: string[] = []
    for (const member of members) {
      void member
        .ask({ maxWaitMs: 20_000, maxRecords: 1, ...EXACTLY })
        .then((each) => got.push(acquiredIn(each)))
      await clock.advance(100)
      await produce(kafka, 1)
    }
    await clock.advance(7000)
    assert.deepEqual(got, [])
    await clock.advance(1000)
    assert.deepEqual(got.sort(), ['10-10x1', '11-11x1'])
  })

  const starveTables = ({ disk }: Stage) =>
    disk.fail(({ kind, path }) => kind === 'write' && /journal|config/.test(path), 'ENOSPC')

  for (const [cause, first] of [
    ['latest', 10],
    ['earliest', 0],
    ['a reset', 4],
  ] as const)
    it(`has got no record while its first offset, from ${cause}, had no space`, async (t) => {
      const stage = await Stage.open(t)
      const { broker, clock } = stage.kafka.test
      if (cause === 'earliest') await configureShare(stage.kafka, EARLIEST)
      const ann = await TestSharer.join(stage.kafka, 'ann')
      await clock.advance(6000)
      const free = starveTables(stage)
      if (cause === 'a reset') broker.offsets.reset(SHARE_GROUP, 'in', 0, first)
      assert.equal(await ann.fetch(), '')
      await produce(stage.kafka, 1)
      assert.equal(await ann.fetch(), '')
      free()
      assert.equal(await ann.fetch({ maxWaitMs: 7000 }), `${first}-10x1`)
      await stage.restart('kill')
      assert.equal(offsetOf(stage.kafka), first)
    })

  it('has followed a rewind only when that was stored [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const topics = [{ name: 'in', partitions: [{ partition: 0, offset: 8 }] }]
    await stage.kafka.ask(AlterShareGroupOffsets, { groupId: SHARE_GROUP, topics })
    const free = starveTables(stage)
    const ann = await TestSharer.join(stage.kafka, 'ann')
    assert.equal(await ann.fetch(), '8-9x1')
    stage.kafka.test.broker.offsets.reset(SHARE_GROUP, 'in', 0, 2)
    assert.equal(await ann.fetch(), '')
    free()
    assert.equal(await ann.fetch({ maxWaitMs: 7000 }), '2-9x1')
  })

  it('continues at its stored offset while the tables have no space', async (t) => {
    const stage = await Stage.open(t)
    await (await TestSharer.join(stage.kafka, 'ann')).fetch()
    await produce(stage.kafka, 1)
    await stage.restart('kill')
    const free = starveTables(stage)
    assert.equal(await (await TestSharer.join(stage.kafka, 'bob')).fetch(), '10-10x1')
    free()
  })

  it('does not begin again at a later end [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const ann = await TestSharer.join(stage.kafka, 'ann')
    await stage.kafka.test.clock.advance(100)
    await ann.fetch()
    await stage.restart('lost')
    assert.equal(offsetOf(stage.kafka), 10)
  })
})
