import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../base/steps.ts'
import { TopicAdmin } from '../../modules/rocketmq/model/admin/topic-admin.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { parseAttributeChanges } from '../../protocol/model/attributes.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import { CQ_ENTRY_BYTES } from '../../store/consume-queue/queue-entry.ts'
import { RetentionAdoption } from '../admin/retention-adoption.ts'
import { asOlderSettings } from '../test-kit/older-settings.ts'
import { putMany, queueOf, restart, TestRetention } from '../test-kit/test-retention.ts'

const HOUR_MS = 3_600_000
const USUAL = { retention: { fileReservedHours: 72 } }

/** Changes the topic T as a tool does. */
function update(
  { broker }: TestRetention,
  attributes: string,
  settings?: Record<string, string>,
  named?: string[],
): void {
  const config = topicConfig('T', { attributes: parseAttributeChanges(attributes) })
  const policy = settings && new Map(Object.entries(settings))
  runToEnd(new TopicAdmin(broker).putting([{ ...config, policy, named }]))
}

function storeAttribute({ broker }: TestRetention, topic: string, hours: string): void {
  broker.topics.put(topicConfig(topic, { attributes: new Map([['reserve.time', hours]]) }))
}

async function settled<Value>({ clock }: TestRetention, promise: Promise<Value>): Promise<Value> {
  await clock.advanceUntilSettled(Promise.allSettled([promise]), 10_000)
  return promise
}

/** Where consumers of both scopes begin in T. */
async function starts(kept: TestRetention): Promise<number[]> {
  const { broker } = kept
  await kept.clock.settle()
  await settled(kept, broker.retention.startMover.moveNow())
  return (['log', 'topic'] as const).map((scope) => broker.views.of(queueOf(broker, 'T'), scope).start)
}

describe('the retention of a topic', () => {
  it('has one time, which each protocol sets and sees, and which a cluster file has once', () => {
    const kept = new TestRetention()
    const { policies, topicRetention, topics } = kept.broker
    for (const [attributes, settings, ms, hours] of [
      ['+reserve.time=720', undefined, 720 * HOUR_MS, '720'],
      ['+message.type=FIFO', { 'flush.ms': '5' }, 720 * HOUR_MS, '720'],
      ['', { 'retention.ms': '5000' }, 5000, '1'],
      ['-reserve.time', undefined, undefined, undefined],
      ['+reserve.time=2', { 'retention.ms': '-1' }, Infinity, '2147483647'],
      ['+reserve.time=3', {}, 3 * HOUR_MS, '3'],
      ['+reserve.time=-1', undefined, undefined, '-1'],
      ['', { 'retention.ms': '5000' }, 5000, '1'],
      ['-reserve.time', undefined, 5000, '1'],
    ] as const) {
      update(kept, attributes, settings)
      const { config } = topics.require('T')
      const shown = topicRetention.withReserveTime(config).attributes.get('reserve.time')
      assert.deepEqual([policies.of('T').retentionMs, shown], [ms, hours], attributes)
      const forms = [
        Number(config.attributes.get('reserve.time')) > 0,
        topicRetention.givenSettingsOf('T').has('retention.ms'),
      ]
      assert.equal(forms.filter(Boolean).length, ms === undefined ? 0 : 1)
      assert.deepEqual(topicRetention.unadoptedOf('T'), [])
    }
  })

  for (const [attributes, settings] of [
    ['+reserve.time=720', {}],
    ['', { 'cleanup.policy': '' }],
  ] as const)
    it(`outlives the log below level 5 with ${attributes || 'an empty cleanup.policy'}`, async () => {
      const kept = new TestRetention()
      asOlderSettings(kept.broker)
      update(kept, attributes, settings)
      const sent = putMany(kept, queueOf(kept.broker, 'T'), 10, 1)
      await kept.expire()
      const next = restart(kept, 'kill')
      assert.deepEqual([await starts(next), await next.read('T')], [[0, 0], sent])
    })

  it('leaves each queue at least retention.bytes, for the time of the broker', async () => {
    const kept = new TestRetention({ retention: { fileReservedHours: 0.001 } })
    const queue = kept.topic('T', {})
    putMany(kept, queue, 10, 1)
    const bytes = kept.broker.store.log.end / 10
    for (const [limit, start] of [
      [11 * bytes, 0],
      [3 * bytes + 1, 6],
      [3 * bytes, 7],
      [9 * bytes, 7],
    ] as const) {
      update(kept, '', { 'retention.bytes': String(limit) })
      assert.deepEqual(await starts(kept), [start, start])
    }
    assert.equal(kept.broker.queries.isYoung(queue), false)
    await kept.clock.advance(4000)
    assert.deepEqual(await starts(kept), [10, 10])
  })

  it('lets no deleted record return after a power loss', async () => {
    const kept = new TestRetention({ ...USUAL, level: 5 })
    update(kept, '')
    putMany(kept, queueOf(kept.broker, 'T'), 10, 10)
    await kept.clock.advance(20_000)
    for (const offset of [3, 6]) {
      kept.broker.topicRetention.deleteRecords('T', new Map([[0, offset]]))
      await kept.clock.advance(10)
    }
    assert.deepEqual(await starts(restart(kept, 'lost')), [6, 6])
  })

  it('deletes nothing for a size that the disk has damaged', async () => {
    const kept = new TestRetention(USUAL)
    putMany(kept, kept.topic('T', { 'retention.bytes': '100000', 'retention.ms': '-1' }), 300, 1)
    await kept.test.close()
    const file = kept.disk.openSync(`/store/consumequeue/T/0/${'0'.repeat(20)}`, 'write')
    file.writeSync([Buffer.of(9)], 99 * CQ_ENTRY_BYTES + 9)
    file.closeSync()
    assert.deepEqual(await starts(restart(kept, 'kill')), [0, 0])
  })

  it('counts batches once, in memory and in files, and deletes only whole ones', async () => {
    const kept = new TestRetention(USUAL)
    const queue = kept.topic('T', { 'retention.ms': '-1' })
    const { storeHost } = kept.broker.sender
    const properties = Buffer.from('INNER_NUM\u000130\u0002')
    const batch = {
      queue,
      topic: Buffer.from('T'),
      sysFlag: MessageSysFlag.INNER_BATCH,
      storeHost,
      bornHost: storeHost,
    }
    const draft = Object.assign(new MessageDraft(), batch, { properties, propertiesEnd: properties.length })
    for (let i = 0; i < 20; i++) kept.broker.store.append(draft, undefined, 0)
    await kept.clock.settle()
    const bytes = kept.broker.store.log.end / 20
    assert.equal((await settled(kept, kept.broker.retention.sizes.ofTopic('T'))).liveBytes, 20 * bytes)
    await kept.test.close()
    const next = restart(kept, 'kill')
    update(next, '', { 'retention.ms': '-1', 'retention.bytes': String(14 * bytes + 1) })
    assert.deepEqual(await starts(next), [150, 150])
    assert.deepEqual(await settled(next, next.broker.retention.sizes.ofTopic('T')), {
      liveBytes: 15 * bytes,
      remoteBytes: 0,
      deadBytes: 5 * bytes,
    })
  })

  it('counts records in segments once, and deletes only whole runs', async () => {
    const kept = new TestRetention({ ...USUAL, level: 5 })
    const { store } = kept.broker
    const { sizes } = kept.broker.retention
    const queue = kept.topic('T', {})
    putMany(kept, queue, 10, 1)
    await kept.clock.advance(1000)
    const bytes = store.log.end / 10
    for (const offsets of [
      [0, 1, 2],
      [3, 4, 5],
    ]) {
      const writer = store.segments.writer({ logEnd: store.log.end })
      for (const offset of offsets)
        for (const record of recordsIn(store.recordOf(queue, offset) ?? assert.fail())) writer.add(record)
      await settled(kept, store.segments.commit({ add: await settled(kept, writer.finish()) }))
    }
    const { deadBytes, liveBytes } = await settled(kept, sizes.ofStore())
    assert.deepEqual([liveBytes, deadBytes], [10 * bytes, 6 * bytes])
    for (const [count, start] of [
      [4, 6],
      [5, 3],
      [8, 0],
    ] as const)
      assert.equal(await settled(kept, sizes.startOffsetForSize(queue, count * bytes)), start)
  })

  it('shows live and dead bytes, also of deleted topics and after a restart', async () => {
    const kept = new TestRetention(USUAL)
    for (const topic of ['T', 'U', 'V']) putMany(kept, kept.topic(topic, {}), 10, 1)
    await kept.clock.settle()
    const bytes = kept.broker.store.log.end / 30
    kept.broker.topicRetention.deleteRecords('T', new Map([[0, 4]]))
    kept.broker.deletions.deleteTopic('V')
    await kept.test.close()
    const next = restart(kept, 'kill')
    const { deadBytes, topics } = await settled(next, next.broker.retention.sizes.ofStore())
    assert.deepEqual(
      [topics.get('T'), deadBytes],
      [{ liveBytes: 6 * bytes, remoteBytes: 0, deadBytes: 4 * bytes }, 14 * bytes],
    )
    assert.equal(topics.get('U')?.liveBytes, 10 * bytes)
  })
})

describe('the settings of an older release', () => {
  const OLD = { 'retention.ms': '2000', 'retention.bytes': '1' }

  /** T has five messages beyond its time, and five new ones. */
  async function upgraded(): Promise<TestRetention> {
    const kept = new TestRetention(USUAL)
    const queue = kept.topic('T', OLD)
    asOlderSettings(kept.broker)
    putMany(kept, queue, 5, 1)
    await kept.clock.advance(3000)
    putMany(kept, queue, 5, 1)
    return kept
  }

  it('keep their effect until each is set again', async () => {
    const kept = await upgraded()
    update(kept, '+message.type=FIFO', { ...OLD, 'flush.ms': '5' }, ['flush.ms'])
    kept.broker.topicRetention.deleteRecords('T', new Map([[0, 1]]))
    assert.deepEqual(await starts(kept), [0, 5])
    assert.ok(kept.broker.messages.at(0))
    update(kept, '', OLD, ['retention.ms'])
    assert.deepEqual(await starts(kept), [5, 5])
    assert.ok(!kept.broker.messages.at(0))
    update(kept, '', OLD, ['retention.bytes'])
    assert.deepEqual(await starts(kept), [9, 9])
  })

  it('are listed with what they delete, and adopted only on request', async () => {
    const kept = await upgraded()
    const { broker } = kept
    kept.topic('both', { 'retention.ms': '1' })
    putMany(kept, kept.topic('cut', {}), 3, 1)
    asOlderSettings(broker)
    for (const topic of ['both', 'rocket']) storeAttribute(kept, topic, '720')
    storeAttribute(kept, 'default', '-1')
    broker.retained.starts.raise('cut', new Map([[0, 2]]))
    await kept.clock.settle()
    const adoption = new RetentionAdoption(broker)
    const page = await settled(kept, adoption.page(''))
    assert.deepEqual(
      page.map(({ deletedCount, retention, topic }) => [topic, retention.ms, deletedCount]),
      [
        ['T', 2000, 9],
        ['both', 720 * HOUR_MS, 0],
        ['cut', 72 * HOUR_MS, 2],
        ['rocket', 720 * HOUR_MS, 0],
      ],
    )
    await assert.rejects(settled(kept, adoption.requireAllAdopted()), /cluster upgrade --dry-run/)
    assert.equal(broker.policies.of('rocket').ownsExpiry, false)
    await settled(kept, adoption.adoptAll())
    assert.deepEqual(await starts(kept), [9, 9])
    const next = restart(kept, 'lost')
    await settled(next, new RetentionAdoption(next.broker).requireAllAdopted())
    assert.equal(next.broker.policies.of('both').retentionMs, 720 * HOUR_MS)
  })
})
