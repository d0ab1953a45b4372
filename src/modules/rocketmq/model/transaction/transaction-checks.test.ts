import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { testSettings } from '../../../../store/test-kit/test-store.ts'
import { TestTransactions, TX_GROUP } from '../../test-kit/test-transactions.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const ROUND_MS = 30_000
const CHECKS_MAX = 15

describe('TransactionChecks', () => {
  it('sends a check with a new copy in the half queue, whose offsets end the transaction', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m')
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(tx.checks.length, 1)
    const message = tx.checks[0]?.message
    assert.equal(message?.topic, 'orders')
    assert.equal(message?.queueId, 1)
    assert.equal(message?.queueOffset, 1)
    assert.equal(message?.properties.get('TRANSACTION_CHECK_TIMES'), '1')
    assert.equal(message?.properties.get('WAIT'), 'false')
    assert.equal(message?.preparedTransactionOffset, 0)
    assert.equal(await tx.commit(tx.checked(0), { isFromCheck: true }), 'ok')
    assert.deepEqual(await tx.bodies(), ['m'])
    // the producer's own commit may arrive after the response to the check
    assert.equal(await tx.commit(half), 'ok')
    assert.equal(await tx.rollBack(half), 'transactionRefused')
    assert.deepEqual(await tx.bodies(), ['m'])
    await tx.close()
  })

  it('ends all copies of a transaction with the first one', async () => {
    let tx = TestTransactions.open()
    const half = await tx.prepare('m')
    await tx.rounds(2)
    assert.equal(tx.checks.length, 2)
    assert.equal(await tx.commit(half), 'ok')
    assert.equal(await tx.commit(tx.checked(1)), 'ok')
    assert.equal(await tx.rollBack(tx.checked(0)), 'transactionRefused')
    tx = tx.killed()
    await tx.rounds(3)
    assert.deepEqual(tx.checks, [])
    assert.deepEqual(await tx.bodies(), ['m'])
    await tx.close()
  })

  it('never checks a transaction that has ended (issue apache/rocketmq#1517)', async () => {
    let tx = TestTransactions.open()
    for (let i = 0; i < 40; i++) {
      const half = await tx.prepare(`m${i}`)
      await (i % 2 === 0 ? tx.commit(half) : tx.rollBack(half))
    }
    // the broker is killed before it writes the ops of the commits: the log itself shows that they
    // have ended
    tx = tx.killed()
    await tx.rounds(5)
    assert.deepEqual(tx.checks, [])
    assert.equal((await tx.bodies()).length, 20)
    await tx.close()
  })

  it('does not lose a message whose immunity time ends during a check (issue apache/rocketmq#544)', async () => {
    const tx = TestTransactions.open()
    await tx.prepare('m', { CHECK_IMMUNITY_TIME_IN_SECONDS: String(ROUND_MS / 1000) })
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(tx.checks.length, 0)
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(tx.checks.length, 1)
    await tx.close()
  })

  it('uses the immunity time of the message instead of the broker’s, whether shorter or longer', async () => {
    const tx = TestTransactions.open({ settings: { transactionTimeOut: 40_000 } })
    await tx.prepare('own')
    await tx.prepare('short', { CHECK_IMMUNITY_TIME_IN_SECONDS: '10' })
    await tx.prepare('long', { CHECK_IMMUNITY_TIME_IN_SECONDS: '70' })
    const checksOf = (): string[] => tx.checks.map(({ message }) => message.body.toString())
    await tx.test.clock.advance(ROUND_MS)
    assert.deepEqual(checksOf(), ['short'])
    await tx.test.clock.advance(ROUND_MS)
    assert.deepEqual(checksOf(), ['short', 'own', 'short'])
    await tx.test.clock.advance(ROUND_MS)
    assert.deepEqual(checksOf().slice(3).sort(), ['long', 'own', 'short'])
    await tx.close()
  })

  for (const clientAheadMs of [-3_600_000, -3000, 3000, 3_600_000]) {
    it(`gives a producer exactly its immunity time when its clock is off by ${clientAheadMs} ms`, async () => {
      const tx = TestTransactions.open()
      // in the next round, the last two messages are 5 s old, and the immunity time of the first
      // has ended
      await tx.test.clock.advance(ROUND_MS - 6001)
      await tx.prepare('old', {}, clientAheadMs)
      await tx.test.clock.advance(1001)
      const half = await tx.prepare('new', {}, clientAheadMs)
      const own = await tx.prepare('own', { CHECK_IMMUNITY_TIME_IN_SECONDS: '6' }, clientAheadMs)
      await tx.test.clock.advance(5000)
      assert.deepEqual(
        tx.checks.map(({ message }) => String(message.body)),
        ['old'],
      )
      assert.deepEqual([await tx.commit(half), await tx.commit(own)], ['ok', 'ok'])
      await tx.close()
    })
  }

  it('refuses a commit after the immunity time of the message, but accepts it as response to a check', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('m', { CHECK_IMMUNITY_TIME_IN_SECONDS: '5' })
    await tx.test.clock.advance(5001)
    assert.equal(await tx.commit(half), 'tooLate')
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(await tx.commit(tx.checked(0), { isFromCheck: true }), 'ok')
    await tx.close()
  })

  it('counts only checks that were sent, and parks no message without a check (issue apache/rocketmq#8311) [sweep]', async () => {
    const tx = TestTransactions.open()
    await tx.prepare('immune', { CHECK_IMMUNITY_TIME_IN_SECONDS: '1200' })
    await tx.prepare('alone', { PGROUP: 'gone' })
    await tx.rounds(20)
    assert.equal(tx.checks.length, 0)
    assert.equal(tx.halfCount, 2, 'a message without a check is not copied')
    tx.produce('gone', 7)
    await tx.rounds(20 + CHECKS_MAX + 2)
    const checksOf = (body: string): number =>
      tx.checks.filter(({ message }) => message.body.toString() === body).length
    assert.deepEqual([checksOf('immune'), checksOf('alone')], [CHECKS_MAX, CHECKS_MAX])
    assert.deepEqual((await tx.parked()).sort(), ['alone', 'immune'])
    await tx.close()
  })

  it('parks a message after the maximum number of checks, and sends no more', async () => {
    let tx = TestTransactions.open({ settings: { transactionCheckMax: 3 } })
    const half = await tx.prepare('m')
    await tx.rounds(20)
    assert.equal(tx.checks.length, 3)
    assert.deepEqual(await tx.parked(), ['m'])
    assert.equal(await tx.commit(half), 'transactionRefused')
    tx = tx.killed()
    await tx.rounds(5)
    assert.deepEqual(tx.checks, [])
    assert.deepEqual(await tx.parked(), ['m'])
    assert.deepEqual(await tx.bodies(), [])
    await tx.close()
  })

  it('has the topic of parked messages after a kill between the first of them and the journal', async () => {
    const tx = TestTransactions.open({ settings: { transactionCheckMax: 1 } })
    await tx.prepare('m')
    await tx.rounds(1)
    tx.disk.fail(({ kind, path }) => kind === 'write' && /journal|config|twins/.test(path), 'EIO')
    await tx.rounds(1)
    const next = tx.killed()
    assert.deepEqual(await next.parked(), ['m'])
    assert.equal(next.test.broker.topics.get(SystemTopic.TRANS_CHECK_MAX_TIME)?.readQueueNums, 1)
    await next.close()
  })

  it('parks a message without a producer before it expires in the log [sweep]', async () => {
    const retention = { ...testSettings().retention, fileReservedHours: 1 }
    const tx = TestTransactions.open({ store: { retention } })
    await tx.prepare('m', { PGROUP: 'gone' })
    await tx.test.clock.advance(59 * 60_000)
    assert.deepEqual(await tx.parked(), [])
    await tx.test.clock.advance(2 * 60_000)
    assert.deepEqual(await tx.parked(), ['m'])
    await tx.close()
  })

  it('checks a message that expired during a downtime before it parks it [sweep]', async () => {
    const hours = Array.from({ length: 24 }, (_, hour) => hour)
    const retention = { ...testSettings().retention, deleteWhen: hours }
    const open = { settings: { transactionCheckMax: 1 }, store: { retention, commitLogFileBytes: 4096 } }
    const tx = TestTransactions.open({ ...open, bootId: 'boot' })
    await tx.prepare('m')
    for (let i = 0; i < 50; i++) await tx.test.send({ topic: 'orders', body: 'x'.repeat(200) })
    await tx.test.clock.advance(11_000)
    await tx.test.close()
    // on the same machine, whose monotonic clock shows that days have passed
    tx.test.clock.pass(96 * 3_600_000)
    const next = tx.again()
    // producers reconnect after the first round, and the log is cleaned before it
    await next.test.clock.advance(45_000)
    assert.ok(next.test.broker.store.log.minOffset > 0)
    assert.deepEqual(await next.parked(), [])
    next.produce(TX_GROUP, 2)
    await next.rounds(1)
    assert.equal(next.checks.length, 1)
    assert.equal(await next.commit(next.checked(0), { isFromCheck: true }), 'ok')
    assert.deepEqual(await next.bodies(), ['m'])
    await next.close()
  })

  it('checks a parked message again when an admin resumes it, but only once', async () => {
    const tx = TestTransactions.open({ settings: { transactionCheckMax: 1 } })
    const half = await tx.prepare('m')
    await tx.rounds(2)
    const [parked] = await tx.test.messages(SystemTopic.TRANS_CHECK_MAX_TIME)
    const offset = parked?.commitLogOffset ?? -1
    const { transactions } = tx.test.broker.feature(rocketmqModel)
    assert.throws(() => transactions.resume(half.physicalOffset, () => undefined), {
      kind: 'transactionRefused',
    })
    transactions.resume(offset, (error) => assert.equal(error, undefined))
    await tx.test.clock.settle()
    assert.throws(() => transactions.resume(offset, () => undefined), { kind: 'transactionRefused' })
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(tx.checks.length, 2)
    assert.equal(tx.checks[1]?.message.properties.get('TRANSACTION_CHECK_TIMES'), '1')
    assert.equal(await tx.commit(tx.checked(1), { isFromCheck: true }), 'ok')
    assert.deepEqual(await tx.bodies(), ['m'])
    await tx.close()
  })

  it('resumes a parked message only once, even after a kill or a restart [sweep]', async () => {
    let tx = TestTransactions.open({ settings: { transactionCheckMax: 1 } })
    await tx.prepare('m')
    await tx.prepare('open')
    await tx.rounds(2)
    const offsets = (await tx.test.messages(SystemTopic.TRANS_CHECK_MAX_TIME)).map(
      (parked) => parked.commitLogOffset,
    )
    const [offset = -1, openOffset = -1] = offsets
    tx.test.broker
      .feature(rocketmqModel)
      .transactions.resume(offset, (error) => assert.equal(error, undefined))
    await tx.test.clock.settle()
    // the marker cannot be resumed
    const mark = (await tx.test.messages(SystemTopic.TRANS_CHECK_MAX_TIME)).at(-1)
    tx = tx.killed()
    const refused = { kind: 'transactionRefused' }
    assert.throws(
      () =>
        tx.test.broker
          .feature(rocketmqModel)
          .transactions.resume(mark?.commitLogOffset ?? -1, () => undefined),
      refused,
    )
    assert.throws(
      () => tx.test.broker.feature(rocketmqModel).transactions.resume(offset, () => undefined),
      refused,
    )
    await tx.rounds(1)
    assert.equal(await tx.commit(tx.checked(0), { isFromCheck: true }), 'ok')
    await tx.rounds(2)
    for (let i = 0; i < 3; i++) {
      tx = await tx.restarted()
      assert.throws(
        () => tx.test.broker.feature(rocketmqModel).transactions.resume(offset, () => undefined),
        refused,
      )
    }
    await tx.rounds(2)
    assert.deepEqual(await tx.bodies(), ['m'])
    tx.test.broker
      .feature(rocketmqModel)
      .transactions.resume(openOffset, (error) => assert.equal(error, undefined))
    await tx.rounds(1)
    assert.equal(await tx.commit(tx.checked(0), { isFromCheck: true }), 'ok')
    assert.deepEqual(await tx.bodies(), ['m', 'open'])
    await tx.close()
  })

  it('resumes a parked message when a full disk is writable again', async () => {
    const tx = TestTransactions.open({ settings: { transactionCheckMax: 1 } })
    await tx.prepare('m')
    await tx.rounds(2)
    const [parked] = await tx.test.messages(SystemTopic.TRANS_CHECK_MAX_TIME)
    const heal = tx.disk.fail((op) => op.kind === 'write' && op.path.includes('commitlog'), 'ENOSPC')
    const resume = (): Promise<string> =>
      new Promise((resolve) => {
        tx.test.broker
          .feature(rocketmqModel)
          .transactions.resume(parked?.commitLogOffset ?? -1, (error) => resolve(error?.kind ?? 'ok'))
      })
    const refused = resume()
    await tx.test.clock.settle()
    assert.equal(await refused, 'notWritable')
    heal()
    await tx.test.clock.advance(5000)
    const taken = resume()
    await tx.test.clock.settle()
    assert.equal(await taken, 'ok')
    await tx.close()
  })

  it('sends checks to the clients of a group in turn', async () => {
    const tx = TestTransactions.open()
    tx.produce(TX_GROUP, 5)
    for (let i = 0; i < 4; i++) await tx.prepare(`m${i}`)
    await tx.test.clock.advance(ROUND_MS)
    assert.deepEqual(
      tx.checks.map(({ connectionId }) => connectionId),
      [2, 5, 2, 5],
    )
    await tx.close()
  })

  it('handles the other messages and continues when one fails (issue apache/rocketmq#9500)', async () => {
    const tx = TestTransactions.open()
    for (let i = 0; i < 5; i++) await tx.prepare(`m${i}`)
    const { clients } = tx.test.broker
    const { producers } = clients
    let calls = 0
    clients.producers = (group) => {
      if (++calls === 2) throw new Error('a fault of ours')
      return producers.call(clients, group)
    }
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(tx.checks.length, 4)
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(tx.checks.length, 9)
    await tx.close()
  })

  it('does not send all checks at once, and stops with the broker', async () => {
    const tx = TestTransactions.open()
    for (let i = 0; i < 200; i++) await tx.prepare(`m${i}`)
    await tx.test.clock.advance(ROUND_MS)
    assert.equal(tx.checks.length, 64)
    await tx.test.clock.advance(10)
    assert.equal(tx.checks.length, 128)
    await tx.close()
    await tx.test.clock.advance(1000)
    assert.equal(tx.checks.length, 128)
  })

  it('sends checks again when the disk is writable again', async () => {
    const tx = TestTransactions.open()
    await tx.prepare('m')
    const heal = tx.disk.fail((op) => op.kind === 'write' && op.path.includes('commitlog'), 'ENOSPC')
    await tx.rounds(2)
    assert.equal(tx.checks.length, 0)
    heal()
    await tx.rounds(2)
    assert.ok(tx.checks.length > 0)
    assert.equal(tx.checks[0]?.message.properties.get('TRANSACTION_CHECK_TIMES'), '1')
    await tx.close()
  })
})
