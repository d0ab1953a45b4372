import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { silentChannel } from '../../../../broker/test-kit/broker-fixture.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { SystemGroup, SystemTopic } from '../../../../protocol/model/names.ts'
import { readArchive, unpack } from '../../../../store/test-kit/test-archive.ts'
import { TEST_START_MS, testHost, testSettings } from '../../../../store/test-kit/test-store.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { type Half, TestTransactions, type TransactionCheck } from '../../test-kit/test-transactions.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const FIXTURES = new URL('../../../../../test/fixtures/store-5x/', import.meta.url)
const ROUND_MS = 30_000

/** Opens a broker on a store that RocketMQ wrote, and records its checks. */
function onFixture(name: string): { test: ModuleFixture; asked: TransactionCheck[] } {
  const clock = new VirtualClock(TEST_START_MS + 400_000_000)
  const disk = new MemoryDisk({ clock })
  const entries = readArchive(readFileSync(new URL(`${name}.tar.gz`, FIXTURES)))
  unpack(
    entries.filter(({ path }) => !path.startsWith('timer')),
    disk,
    '/store',
  )
  const test = ModuleFixture.open({
    host: testHost(disk, clock),
    // RocketMQ has already sent as many checks as it allows
    settings: { transactionCheckMax: 100 },
    store: {
      commitLogFileBytes: 1_048_576,
      consumeQueueFileBytes: 6000,
      index: { slotCount: 100, entryCount: 400 },
      retention: { ...testSettings().retention, fileReservedHours: 1_000_000 },
    },
  })
  const asked: TransactionCheck[] = []
  test.channelOf = (connectionId) => ({
    ...silentChannel,
    checkTransaction: (message) => asked.push({ connectionId, message }),
  })
  return { test, asked }
}

/**
 * Stores a copy of a half message like RocketMQ, without a reference to the original.
 * @param topic the half topic, or that of parked messages
 */
async function copyUnmarked(
  { test }: TestTransactions,
  half: Half,
  checks: number,
  firstQueueOffset?: number,
  topic: string = SystemTopic.TRANS_HALF,
): Promise<void> {
  const { copier, store } = test.broker
  const bytes = store.recordAt(half.physicalOffset) as Buffer
  const record = new RecordScan()
  record.read(bytes, 0, bytes.length, half.physicalOffset)
  const set = new Map([
    ['TRANSACTION_CHECK_TIMES', String(checks)],
    ...(firstQueueOffset === undefined
      ? []
      : ([['TRAN_PREPARED_QUEUE_OFFSET', String(firstQueueOffset)]] as const)),
  ])
  copier.copy(record, { topic: store.topic(topic), queueId: 0, set }, undefined, 0)
  await test.clock.settle()
}

describe('TransactionRecovery', () => {
  it('reports a damaged half message and continues without it', async () => {
    const tx = TestTransactions.open()
    const halves = [await tx.prepare('a'), await tx.prepare('b'), await tx.prepare('c')]
    await tx.test.close()
    tx.disk.corrupt('/store/commitlog/00000000000000000000', (halves[1]?.physicalOffset ?? 0) + 4, 0x10)
    const again = tx.killed()
    assert.equal(again.test.broker.feature(rocketmqModel).transactions.count, 2)
    assert.equal(again.test.broker.store.damaged.count, 1)
    const { topic, queueOffset } = again.test.broker.store.damaged.newest ?? {}
    assert.deepEqual([topic, queueOffset], [SystemTopic.TRANS_HALF, 1])
    await again.rounds(1)
    assert.equal(again.checks.length, 2)
    assert.equal(await again.commit(again.checked(0), { isFromCheck: true }), 'ok')
    assert.equal(await again.commit(again.checked(1), { isFromCheck: true }), 'ok')
    assert.deepEqual(await again.bodies(), ['a', 'c'])
    await again.close()
  })

  it('does not commit twice if the committed half message is damaged', async () => {
    const tx = TestTransactions.open()
    const half = await tx.prepare('a')
    await tx.rounds(1)
    await tx.commit(half)
    tx.disk.corrupt('/store/commitlog/00000000000000000000', half.physicalOffset + 4, 0x10)
    const again = tx.killed()
    assert.equal(again.test.broker.feature(rocketmqModel).transactions.count, 0)
    await again.rounds(2)
    assert.deepEqual([again.checks.length, await again.bodies()], [0, ['a']])
    await again.close()
  })

  it('continues transactions of RocketMQ, and uses the newest of their copies [sweep]', async () => {
    for (const name of ['store-clean', 'store-kill9', 'store-torn']) {
      const { test, asked } = onFixture(name)
      const { transactions } = test.broker.feature(rocketmqModel)
      assert.equal(transactions.count, 1, name)
      const before = (await Promise.all([0, 1, 2, 3].map((queueId) => test.bodies('F_TRAN', queueId)))).flat()
      test.produce('PG_FIX_TX')
      await test.clock.advance(ROUND_MS)
      const [check] = asked
      assert.ok(check, name)
      transactions.end(
        {
          group: 'PG_FIX_TX',
          ending: 'COMMITTED',
          isFromCheck: true,
          physicalOffset: check.message.commitLogOffset,
          queueOffset: check.message.queueOffset,
        },
        (error) => assert.equal(error, undefined),
      )
      await test.clock.settle()
      const after = (await Promise.all([0, 1, 2, 3].map((queueId) => test.bodies('F_TRAN', queueId)))).flat()
      assert.equal(after.length, before.length + 1, name)
      assert.equal(transactions.count, 0, name)
      await test.close()
    }
  })

  it('treats copies without a reference to the original as one transaction [sweep]', async () => {
    let tx = TestTransactions.open()
    const half = await tx.prepare('m')
    await copyUnmarked(tx, half, 1)
    await copyUnmarked(tx, half, 2)
    await tx.prepare('other')
    tx = tx.killed()
    assert.equal(tx.test.broker.feature(rocketmqModel).transactions.count, 2)
    await tx.rounds(1)
    assert.deepEqual(tx.checks.map(({ message }) => message.body.toString()).sort(), ['m', 'other'])
    // the producer knows only the message that it sent
    assert.equal(await tx.commit(half), 'ok')
    assert.deepEqual(await tx.bodies(), ['m'])
    tx = tx.killed()
    assert.equal(tx.test.broker.feature(rocketmqModel).transactions.count, 1)
    await tx.close()
  })

  it('does not park a transaction again that RocketMQ has parked', async () => {
    let tx = TestTransactions.open()
    const half = await tx.prepare('parked')
    await copyUnmarked(tx, half, 15, undefined, SystemTopic.TRANS_CHECK_MAX_TIME)
    await tx.prepare('open')
    tx = tx.killed()
    assert.equal(tx.test.broker.feature(rocketmqModel).transactions.count, 1)
    await tx.rounds(1)
    assert.deepEqual(
      tx.checks.map(({ message }) => message.body.toString()),
      ['open'],
    )
    await tx.close()
  })

  it('ends the copy made after the immunity time if an op lists the original', async () => {
    let tx = TestTransactions.open()
    const half = await tx.prepare('m', { CHECK_IMMUNITY_TIME_IN_SECONDS: '60' })
    await copyUnmarked(tx, half, 1, half.queueOffset)
    await tx.test.send({ topic: SystemTopic.TRANS_OP_HALF, body: '0,', properties: { TAGS: 'd' } })
    tx = tx.killed()
    assert.equal(tx.test.broker.feature(rocketmqModel).transactions.count, 0)
    await tx.close()
  })

  it('ends the copy of a check if an op lists the original, which was skipped', async () => {
    let tx = TestTransactions.open()
    await tx.prepare('m')
    await tx.rounds(1)
    // the rollback was being written with the offset of the original when the copy replaced it
    await tx.test.send({ topic: SystemTopic.TRANS_OP_HALF, body: '0,', flag: 12, properties: { TAGS: 'd' } })
    tx.test.broker.offsets.of(SystemGroup.TRANS, SystemTopic.TRANS_HALF).commit(0, 1)
    await tx.test.clock.advance(10)
    tx = tx.killed()
    assert.equal(tx.test.broker.feature(rocketmqModel).transactions.count, 0)
    await tx.close()
  })

  it('reads the whole log if a power failure has removed the part to which the offsets refer', async () => {
    let tx = TestTransactions.open()
    const [done, open] = [await tx.prepare('done'), await tx.prepare('open')]
    await tx.commit(done)
    const { offsets } = tx.test.broker
    offsets.of(SystemGroup.TRANS, SystemTopic.TRANS_HALF).commit(0, 9)
    offsets.of(SystemGroup.TRANS, SystemTopic.TRANS_OP_HALF).commit(0, 9)
    await tx.test.clock.advance(10)
    tx = tx.killed()
    assert.equal(tx.test.broker.feature(rocketmqModel).transactions.count, 1)
    assert.equal(await tx.commit(done), 'ok')
    assert.equal(await tx.commit(open), 'ok')
    assert.deepEqual(await tx.bodies(), ['done', 'open'])
    await tx.close()
  })

  it('distinguishes two messages with the same key', async () => {
    let tx = TestTransactions.open()
    const [one, other] = [await tx.prepare('m'), await tx.prepare('m')]
    await tx.rollBack(other)
    tx = tx.killed()
    assert.equal(tx.test.broker.feature(rocketmqModel).transactions.count, 1)
    assert.equal(await tx.commit(one), 'ok')
    assert.equal(await tx.commit(other), 'transactionRefused')
    assert.deepEqual(await tx.bodies(), ['m'])
    await tx.close()
  })
})
