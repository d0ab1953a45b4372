import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HeapBudget } from '../../../../base/heap-budget.ts'
import { decodeMessage, encodeMessage } from '../../../../protocol/message/message-codec.ts'
import { SystemGroup, SystemTopic } from '../../../../protocol/model/names.ts'
import { testSettings } from '../../../../store/test-kit/test-store.ts'
import { TestTransactions, TX_GROUP } from '../../test-kit/test-transactions.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const ROUND_MS = 30_000

describe('Transactions', () => {
  it('leave no timer running if the log is not writable at the stop', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m')
    await tx.end(half, 'COMMITTED')
    tx.disk.fail(({ kind, path }) => kind === 'write' && path.includes('commitlog'), 'ENOSPC')
    await tx.test.close()
    assert.equal(tx.test.clock.timerCount, 0)
  })

  it('end while sends are refused, if the store deletes nothing for space', async () => {
    const retention = { ...testSettings().retention, isCleanForciblyEnabled: false }
    const tx = TestTransactions.open({ store: { retention } })
    const halves = [await tx.prepare('yes'), await tx.prepare('no')] as const
    tx.disk.space = () => ({ totalBytes: 1e11, freeBytes: 8e9 })
    await tx.test.clock.advance(1000)
    assert.ok(tx.test.broker.refusal)
    assert.deepEqual([await tx.commit(halves[0]), await tx.end(halves[1], 'ROLLED_BACK')], ['ok', 'ok'])
    assert.deepEqual(
      [await tx.bodies(), tx.test.broker.feature(rocketmqModel).transactions.count],
      [['yes'], 0],
    )
    await tx.close()
  })

  it('are refused while undecided ones fill the memory, and can still end', async () => {
    const tx = TestTransactions.open({ heapBudget: new HeapBudget(150_000) })
    const first = await tx.prepare('first')
    const fill = async () => {
      for (let count = 0; count < 600; count++) await tx.prepare('m')
    }
    await assert.rejects(fill, /no memory for more transactions/)
    assert.ok(tx.test.broker.feature(rocketmqModel).transactions.count > 200)
    assert.deepEqual([await tx.commit(first), await tx.bodies()], ['ok', ['first']])
    await tx.close()
  })

  it('deliver a message when it is committed, not before', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m', { TAGS: 'A', KEYS: 'k' })
    assert.deepEqual(await tx.bodies(), [])
    assert.equal(await tx.commit(half), 'ok')
    const [message] = await tx.test.messages('orders', 1)
    assert.equal(message?.body.toString(), 'm')
    assert.equal(message?.sysFlag, 8)
    assert.equal(message?.preparedTransactionOffset, half.physicalOffset)
    assert.equal(message?.properties.get('TAGS'), 'A')
    assert.equal(message?.properties.get('__transactionId__'), 'key-m')
    assert.deepEqual(
      ['REAL_TOPIC', 'REAL_QID'].filter((name) => message?.properties.has(name)),
      [],
    )
    await tx.close()
  })

  it('send checks with a valid CRC, and commit checked messages with WAIT', async () => {
    const tx = TestTransactions.open({ store: { appendsCrc: true } })
    await tx.prepare('m')
    await tx.rounds(1)
    const [check] = tx.checks
    assert.ok(check)
    assert.equal(encodeMessage(check.message).includes('__CRC32#'), true)
    assert.equal(decodeMessage(encodeMessage(check.message)).topic, 'orders')
    await tx.commit(tx.checked(0), { isFromCheck: true })
    assert.equal((await tx.test.messages('orders', 1))[0]?.properties.get('WAIT'), 'true')
    await tx.close()
  })

  it('give a committed message a CRC of its own, not that of the half message', async () => {
    const tx = TestTransactions.open({ store: { appendsCrc: true } })
    await tx.commit(await tx.prepare('m'))
    const [message] = await tx.test.messages('orders', 1)
    assert.equal(message?.propertiesBytes.toString().split('__CRC32#').length, 2)
    await tx.close()
  })

  it('store half messages like RocketMQ: in queue 0, with their destination', async () => {
    const tx = TestTransactions.open()
    await tx.prepare('m')
    const [half] = await tx.test.messages(SystemTopic.TRANS_HALF)
    assert.equal(half?.sysFlag, 0)
    assert.equal(half?.preparedTransactionOffset, 0)
    assert.equal(half?.properties.get('REAL_TOPIC'), 'orders')
    assert.equal(half?.properties.get('REAL_QID'), '1')
    assert.equal(half?.properties.get('TRAN_MSG'), 'true')
    await tx.close()
  })

  it('never deliver a message that is rolled back', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m')
    assert.equal(await tx.rollBack(half), 'ok')
    await tx.rounds(10)
    assert.deepEqual(await tx.bodies(), [])
    assert.deepEqual(tx.checks, [])
    await tx.close()
  })

  it('refuse a commit after a rollback and vice versa, also after a kill (issue apache/rocketmq#2694)', async () => {
    let tx = TestTransactions.open()
    const [rolledBack, committed] = [await tx.prepare('a'), await tx.prepare('b')]
    await tx.rollBack(rolledBack)
    await tx.commit(committed)
    for (let round = 0; round < 2; round++) {
      assert.equal(await tx.commit(rolledBack), 'transactionRefused')
      assert.equal(await tx.rollBack(committed), 'transactionRefused')
      assert.deepEqual(await tx.bodies(), ['b'])
      tx = tx.killed()
    }
    await tx.close()
  })

  it('refuse a commit in the same turn as a rollback', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m')
    const responses = [
      tx.request(half, 'ROLLED_BACK'),
      tx.request(half, 'COMMITTED'),
      tx.request(half, 'ROLLED_BACK'),
    ]
    await tx.test.clock.settle()
    assert.deepEqual(await Promise.all(responses), ['ok', 'transactionRefused', 'ok'])
    assert.deepEqual(await tx.bodies(), [])
    await tx.close()
  })

  it('respond to a repeated commit, and deliver the message once [sweep]', async () => {
    let tx = TestTransactions.open()
    const half = await tx.prepare('m')
    const responses = [tx.request(half, 'COMMITTED'), tx.request(half, 'COMMITTED')]
    await tx.test.clock.settle()
    assert.deepEqual(await Promise.all(responses), ['ok', 'ok'])
    assert.equal(await tx.commit(half), 'ok')
    tx = tx.killed()
    assert.equal(await tx.commit(half), 'ok')
    assert.deepEqual(await tx.bodies(), ['m'])
    await tx.close()
  })

  it('refuse a commit with a wrong group, queue offset or log offset', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m')
    const other = await tx.test.send({ topic: 'orders', body: 'x' })
    assert.equal(await tx.commit(half, { group: 'other' }), 'transactionRefused')
    assert.equal(await tx.commit({ ...half, queueOffset: 1 }), 'transactionRefused')
    assert.equal(await tx.commit({ ...half, physicalOffset: other }), 'transactionRefused')
    assert.equal(await tx.commit({ ...half, physicalOffset: half.physicalOffset + 1 }), 'transactionRefused')
    assert.equal(await tx.commit(half), 'ok')
    await tx.close()
  })

  it('begin a delay when the message is committed', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('later', { DELAY: '2' })
    await tx.test.clock.advance(10_000)
    assert.equal(await tx.commit(half), 'ok')
    await tx.test.clock.advance(5000)
    assert.deepEqual(await tx.bodies(), [])
    await tx.test.clock.advance(1)
    assert.deepEqual(await tx.bodies(), ['later'])
    await tx.close()
  })

  it('are refused with rejectTransactionMessage', async () => {
    const tx = TestTransactions.open({ settings: { rejectTransactionMessage: true } })
    await assert.rejects(tx.prepare('m'), { kind: 'noPermission' })
    await tx.close()
  })

  it('ignore retried messages, and messages that only look like a transaction', async () => {
    const tx = TestTransactions.open()
    await tx.test.send({ topic: 'orders', body: 'no', properties: { TRAN_MSG: 'false' } })
    await tx.test.send({
      topic: 'orders',
      body: 'again',
      reconsumeTimes: 1,
      properties: { TRAN_MSG: 'true', DELAY: '1' },
    })
    await tx.test.clock.advance(1001)
    assert.deepEqual(await tx.test.bodies('orders'), ['no', 'again'])
    assert.equal(tx.halfCount, 0)
    await tx.close()
  })

  it('list finished half messages like RocketMQ: many in one message with the tag d', async () => {
    const tx = TestTransactions.open()
    const halves = [await tx.prepare('a'), await tx.prepare('b'), await tx.prepare('c')]
    for (const half of halves.slice(0, 2)) await tx.commit(half)
    assert.deepEqual(await tx.ops(), [])
    await tx.test.clock.advance(3000)
    const [op] = await tx.test.messages(SystemTopic.TRANS_OP_HALF)
    assert.equal(op?.body.toString(), '0,1,')
    assert.deepEqual(
      [...(op?.properties ?? [])],
      [
        ['WAIT', 'true'],
        ['TAGS', 'd'],
      ],
    )
    // a rollback has no other record in the log, so it is written at once
    await tx.rollBack(halves[2] as (typeof halves)[0])
    assert.deepEqual(await tx.ops(), ['0,1,', '2,'])
    await tx.close()
  })

  it('commit what a full disk has refused, when it is writable again', async () => {
    const tx = TestTransactions.open()
    const [a, b] = [await tx.prepare('a'), await tx.prepare('b')]
    const heal = tx.disk.fail((op) => op.kind === 'write' && op.path.includes('commitlog'), 'ENOSPC')
    assert.equal(await tx.commit(a), 'notWritable')
    assert.equal(await tx.rollBack(b), 'notWritable')
    heal()
    await tx.test.clock.advance(5000)
    assert.equal(await tx.commit(a), 'ok')
    assert.equal(await tx.commit(b), 'ok')
    assert.deepEqual(await tx.bodies(), ['a', 'b'])
    await tx.close()
  })

  it('store their progress in the offsets of RocketMQ’s group', async () => {
    const tx = TestTransactions.open()
    const offsets = (): (number | undefined)[] =>
      [SystemTopic.TRANS_HALF, SystemTopic.TRANS_OP_HALF].map((topic) =>
        tx.test.broker.offsets.find(SystemGroup.TRANS, topic)?.get(0),
      )
    const halves = [await tx.prepare('a'), await tx.prepare('b'), await tx.prepare('c')]
    await tx.rollBack(halves[0] as (typeof halves)[0])
    await tx.rollBack(halves[2] as (typeof halves)[0])
    await tx.test.clock.advance(ROUND_MS - 1)
    tx.test.broker.clients.connectionClosed(2)
    await tx.test.clock.advance(2)
    assert.deepEqual(offsets(), [1, 1], 'the op message of the second is still needed')
    await tx.commit(halves[1] as (typeof halves)[0])
    await tx.test.clock.advance(ROUND_MS)
    assert.deepEqual(offsets(), [3, 3])
    await tx.close()
  })

  it('write nothing while they are not used', async () => {
    const tx = TestTransactions.open()
    await tx.test.send({ topic: 'orders', body: 'm' })
    await tx.rounds(2)
    assert.deepEqual(tx.test.broker.offsets.topicsOf(SystemGroup.TRANS), [])
    await tx.close()
  })

  it('count a half message in the half topic, and a committed one in its own topic, as RocketMQ does', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m')
    const { topics } = tx.test.broker
    assert.equal(topics.require('orders').puts.count, 0)
    assert.equal(topics.require(SystemTopic.TRANS_HALF).puts.count, 1)
    await tx.commit(half)
    assert.equal(topics.require('orders').puts.count, 1)
    await tx.close()
  })

  it('lose nothing in a power failure that removed the end of the log [sweep]', async () => {
    const tx = TestTransactions.open()
    for (let i = 0; i < 3; i++) await tx.commit(await tx.prepare(`m${i}`))
    await tx.test.clock.advance(ROUND_MS)
    tx.test.broker.offsets.of(SystemGroup.TRANS, SystemTopic.TRANS_HALF).commit(0, 99)
    await tx.test.clock.advance(10)
    let after = tx.killed()
    const half = await after.prepare('new')
    after = after.killed()
    assert.equal(after.test.broker.feature(rocketmqModel).transactions.count, 1)
    assert.equal(await after.commit(half), 'ok')
    await after.close()
  })

  it('belong to a group: without a client of the group, there are no checks', async () => {
    const tx = TestTransactions.open()
    await tx.prepare('m', { PGROUP: 'others' })
    await tx.rounds(10)
    assert.equal(tx.checks.length, 0)
    assert.equal(tx.halfCount, 1)
    assert.notEqual(TX_GROUP, 'others')
    await tx.close()
  })
})
