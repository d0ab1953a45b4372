import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RELEASE, ROCKETMQ_RELEASE } from '#ternmq/base/release.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { writeSparse } from '#ternmq/store/test-kit/test-archive.ts'
import { type GroupBroker, groupOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const MIB = 1024 * 1024
const OLD = { ...RELEASE, version: '0.12.0', level: 11 }

function brokerOf({ system }: GroupBroker): Broker {
  return system?.broker ?? assert.fail('the broker does not run')
}

/** A lone broker on a store that this release has created. */
async function start(t: TestContext, release: typeof RELEASE, settings: Record<string, string> = {}) {
  const test = await TestSystem.start(t)
  await test.stopBroker()
  const [master = assert.fail(), slave = assert.fail()] = await groupOf(t, test, 2)
  master.release = release
  await master.start()
  await master.stop()
  master.release = RELEASE
  Object.assign(master.settings, settings)
  await master.start()
  brokerOf(master).topics.put(topicConfig('orders', {}))
  return { master, slave, cli: new TestCli(test) }
}

/** Sends three log files, and lets another program fill the disk to 93 %. @returns whether a message is lost */
async function losesMessages(master: GroupBroker): Promise<boolean> {
  const broker = brokerOf(master)
  const queue = queueOf(broker, 'orders')
  await until(() => broker.refusal === undefined)
  const first = queue.nextOffset
  for (let i = 0; i < 30; i++) putRecord(broker, queue, { key: undefined, value: 'x'.repeat(100_000) })
  // a file stays until a checkpoint has its messages
  await master.stop()
  await master.start()
  const { store } = brokerOf(master)
  writeSparse(master.disk, '/other', Buffer.alloc(24 * MIB, 1))
  const { freeBytes, totalBytes } = master.disk.space('/')
  master.disk.capacityBytes = Math.round((totalBytes - freeBytes) / 0.93)
  await store.deleteExpired()
  master.disk.capacityBytes = undefined
  return store.recordOf(queueOf(brokerOf(master), 'orders'), first) === undefined
}

describe('a full disk', () => {
  it('deletes no message of a new store, unless cleanFileForciblyEnable is true [sweep]', async (t) => {
    const { cli, master } = await start(t, RELEASE)
    assert.equal(await losesMessages(master), false)
    assert.doesNotMatch((await cli.run('cluster', 'upgrade', '--dry-run')).out, /full disk/)
    await master.stop()
    await master.start({ cleanFileForciblyEnable: 'true' })
    assert.equal(brokerOf(master).store.deletesForSpace, true)
  })

  it('deletes messages of an older store until the upgrade, whose dry run says so [sweep]', async (t) => {
    const { cli, master } = await start(t, OLD)
    const dryRun = async (): Promise<string> =>
      (await cli.run('cluster', 'upgrade', '--dry-run')).out.replace(/\s+/g, ' ')
    assert.match(await dryRun(), /a full disk of group refuses sends instead/)
    assert.doesNotMatch(await dryRun(), /Warning/)
    assert.equal(await losesMessages(master), true)
    assert.match(await dryRun(), /Warning: group seems to delete messages for space/)
    await cli.json('cluster', 'upgrade', '--yes')
    const { minOffset } = brokerOf(master).store.log
    await losesMessages(master)
    assert.equal(brokerOf(master).store.expiredEnd, minOffset)
  })

  it('deletes no message of an older store if cleanFileForciblyEnable is false [sweep]', async (t) => {
    const { cli, master } = await start(t, OLD, { cleanFileForciblyEnable: 'false' })
    assert.equal(await losesMessages(master), false)
    assert.doesNotMatch((await cli.run('cluster', 'upgrade', '--dry-run')).out, /full disk/)
  })

  it('has the rule of its group at a new replica, and keeps it when a RocketMQ slave joins [sweep]', async (t) => {
    const old = await start(t, OLD)
    await old.slave.start()
    await until(() => brokerOf(old.slave).store.deletesForSpace)
    const { store } = brokerOf((await start(t, RELEASE)).master)
    store.features.admit(ROCKETMQ_RELEASE)
    assert.deepEqual([store.features.state.level, store.deletesForSpace], [1, false])
  })
})
