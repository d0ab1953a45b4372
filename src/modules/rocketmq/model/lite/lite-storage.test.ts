import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HeapBudget } from '../../../../base/heap-budget.ts'
import { testSettings } from '../../../../broker/test-kit/broker-fixture.ts'
import { cleanLog, sortEarly } from '../../../../broker/test-kit/test-reclaim.ts'
import { LiteFixture } from '../../test-kit/test-lite.ts'
import { type IndexChange, LightQueueFamily } from './index/family.ts'

const numbered = (letter: string, count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, at) => `${letter}${from + at}`)

describe('the index of lite topics', () => {
  for (const outcome of ['kill', 'lost', 'torn 1'] as const)
    it(`has each confirmed message once and in order, and keeps acks and subscriptions: ${outcome}`, async () => {
      const f = new LiteFixture({ flushDiskType: 'SYNC_FLUSH' }).declare()
      const confirmed: string[] = []
      const consumed: string[] = []
      await f.subscribe('a')
      await f.pass(10_000)
      // the pauses end before, at and after the entry of the journal and its restatement
      for (const pauseMs of [0, 50, 0, 51, 52, 200, 0]) {
        const popped = await f.pop()
        await f.ack(popped.slice(0, 20))
        consumed.push(...popped.slice(0, 20).map(({ text }) => text))
        const end = confirmed.length + 60
        for (const text of numbered('a', 60, confirmed.length)) {
          f.put('b')
          f.put(text, {}, { appended: (result) => result === 'stored' && confirmed.push(text) })
        }
        assert.ok(await f.test.clock.advanceUntil(() => confirmed.length === end, 1000))
        await f.pass(pauseMs)
        await f.restart(outcome)
        await f.pass(1)
      }
      assert.ok((f.engine.exactBases?.base ?? 0) > 0)
      assert.deepEqual([await f.texts('a'), [...consumed, ...(await f.drain())]], [confirmed, confirmed])
    })

  it('finds the earlier messages of a new parent, in the order of the log', async () => {
    const f = new LiteFixture().declare({ 'message.type': 'NORMAL' })
    for (const text of numbered('a', 500)) {
      f.test.put({ topic: 'chats' })
      f.put(text)
    }
    await f.pass(1)
    await f.declare().pass(1)
    assert.deepEqual(await f.texts('a'), numbered('a', 500))
  })

  it('gets a delayed message when it is due', async () => {
    const f = new LiteFixture().declare()
    f.put('a0', { DELAY: '1' })
    await f.send('a1')
    await f.pass(2000)
    assert.deepEqual(await f.texts('a'), ['a1', 'a0'])
  })

  it('follows messages into segments, and keeps its numbering when they expire', async () => {
    const f = new LiteFixture({
      retention: { ...testSettings().retention, fileReservedHours: 0.1 },
    }).declare()
    await f.send('a0', 'a1')
    await sortEarly(f.test)
    await f.pass(121_000)
    await f.restart('stop')
    assert.ok(f.test.broker.store.log.minOffset > 0)
    assert.deepEqual(await f.texts('a'), ['a0', 'a1'])
    await f.pass(360_000)
    await f.send('a2')
    await cleanLog(f.test)
    await f.pass(121_000)
    await f.restart('kill')
    const { next, status } = await f.pull('a')
    assert.deepEqual([status, next, await f.texts('a')], ['OFFSET_TOO_SMALL', 2, ['a2']])
  })

  it('deletes idle ones, and those of a deleted parent, with their offsets', async () => {
    const f = new LiteFixture().declare({ 'lite.topic.expiration': '15' })
    await f.subscribe('ab')
    await f.send('a0', 'b0')
    await f.drain()
    await f.pass(14 * 60_000)
    await f.subscribe('ab')
    await f.send('b1')
    await f.pass(121_000)
    await f.restart('kill')
    await f.send('a1')
    assert.deepEqual(
      [await f.texts('a'), await f.texts('b'), await f.drain()],
      [['a1'], ['b0', 'b1'], ['a1', 'b1']],
    )
    f.test.broker.deletions.deleteTopic('chats')
    await f.declare().send('b2')
    await f.restart('stop')
    assert.deepEqual([await f.drain(), f.lite.reports.broker().currentLmqNum], [['b2'], 1])
  })

  it('deletes only idle ones while it is behind [sweep]', async (t) => {
    const f = new LiteFixture().declare({ 'lite.topic.expiration': '15' })
    await f.send('a0', 'b0')
    const full = t.mock.method(f.lite.index.families, 'checkRoom', (of?: string) => assert.ok(!of))
    await f.send(...numbered('b', 900, 1))
    await f.pass(14 * 60_000)
    await f.send('a1')
    await f.pass(121_000)
    assert.deepEqual(await f.texts('b'), [])
    full.mock.restore()
    await f.pass(2000)
    assert.deepEqual(await f.texts('a'), ['a0', 'a1'])
  })

  it('forgets the offsets of a group that is deleted while the journal loads', async () => {
    const f = new LiteFixture().declare()
    await f.subscribe('a')
    await f.send('a0')
    await f.drain()
    await f.reopen('kill')
    assert.ok(!f.engine.isServing)
    f.test.broker.deletions.deleteGroup('g', true)
    await f.declare().pass(1000)
    await f.subscribe('a')
    assert.deepEqual(await f.drain(), ['a0'])
  })

  it('refuses messages when it has used its memory, and still delivers confirmed ones [sweep]', async () => {
    const f = new LiteFixture({}, { heapBudget: new HeapBudget(75_000) }).declare()
    const fill = async (): Promise<void> => {
      for (const name of numbered('n', 300)) {
        f.put('x', { __LITE_TOPIC: name })
        await f.pass(100)
      }
    }
    f.put('a0', { DELAY: '4' })
    await assert.rejects(fill, { kind: 'notWritable', message: /lite.topic.expiration/ })
    await f.pass(30_000)
    assert.deepEqual(await f.texts('a'), ['a0'])
  })

  it('accepts messages again after the topic that has filled an LMQ is deleted [sweep]', async () => {
    const f = new LiteFixture(
      { commitLogFileBytes: 1 << 20 },
      { heapBudget: new HeapBudget(300_000) },
      { enableLmq: true },
    )
    const put = (): void => f.put('x', { INNER_MULTI_DISPATCH: String(numbered('%LMQ%', 400)) })
    f.declare({ 'message.type': 'NORMAL' })
    let count = 0
    const fill = async () => {
      for (; count <= 25; count++, await f.pass(1000)) put()
    }
    await assert.rejects(fill, { kind: 'notWritable' })
    f.test.broker.deletions.deleteTopic('chats')
    await f.declare({ 'message.type': 'NORMAL' }).pass(121_000)
    put()
    await f.pass(1)
    assert.deepEqual(await f.texts('%LMQ%0', count), ['x'])
  })

  it('corrects the offset of a waiting pull before an expired lite topic begins again', async () => {
    const f = new LiteFixture().declare({ 'lite.topic.expiration': '15' })
    await f.send('a0')
    await f.pass(16 * 60_000 - 5000)
    f.test.clock.after(10_000, () => f.put('a1'))
    assert.equal((await f.pull('a', { queueOffset: 1 }, 20_000)).next, 0)
  })

  it('delivers a message that is repaired during its read', async (t) => {
    const f = new LiteFixture().declare()
    await f.send('a0', 'a1')
    t.mock.method(f.test.broker.store.search, 'recordAt', async () => undefined, { times: 1 })
    assert.deepEqual(await f.texts('a'), ['a0', 'a1'])
  })

  it('starts with the file of offsets that RocketMQ writes with enableLmq', async () => {
    const f = new LiteFixture().declare()
    await f.send('a0')
    await f.restart('stop', (disk) => {
      const file = disk.openSync('/store/config/lmq', 'create')
      const table = '{"chats@old":{0:1},"%LMQ%$chats$a@g":{0:7}}'
      file.writeSync([Buffer.from(`{"lmqOffsetTable":{"%LMQ%a@%LMQ%g":3},"offsetTable":${table}}`)], 0)
      file.closeSync()
      disk.renameSync('/store/config/lmq', '/store/config/consumerOffset.json')
    })
    await f.subscribe('a')
    assert.ok(f.test.broker.offsets.find('old', 'chats'))
    assert.deepEqual(await f.drain(), ['a0'])
  })

  it('is complete after a restatement that other changes interrupt', () => {
    const changes: IndexChange[] = []
    const [family, copy] = [
      new LightQueueFamily((change) => changes.push(change)),
      new LightQueueFamily(assert.ifError),
    ]
    for (let at = 0; at < 5000; at++) family.append(at % 5 ? 'a' : 'b', at * 100, at)
    changes.length = 0
    family.commit('g', 'a', 7)
    let position = 1e6
    for (const change of family.checkpointChanges()) {
      changes.push(change)
      family.append('a', position++, 0)
      if (changes.length === 5) family.change(['q', 'a', 1500, 0, 1500, []])
    }
    for (const change of changes) copy.apply(change)
    assert.deepEqual(
      [new Set(copy.checkpointChanges()), copy.bytes],
      [new Set(family.checkpointChanges()), family.bytes],
    )
  })
})
