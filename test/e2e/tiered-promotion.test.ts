import assert from 'node:assert/strict'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { it, type TestContext } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { type GroupBroker, groupOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem } from '../harness/test-system.ts'

const HASH = `$6$salt$${'A'.repeat(86)}==`
const AS_MASTER = { brokerRole: 'ASYNC_MASTER', brokerId: '0' }
const statusOf = ({ system }: GroupBroker) => system?.broker?.tiering?.status()
const endOf = ({ system }: GroupBroker, topic: string) =>
  system?.broker?.store.queues.existing(topic, 0)?.maxOffset

/** The master stores a new topic while its slave is away, and then stops. */
async function withLateSlave(t: TestContext) {
  const test = await TestSystem.start(t, { settings: { brokerName: 'other' } })
  const tier = { tieredStoreUrl: pathToFileURL(testFolder(t)).href, tieredStoreUploadIntervalMs: '100' }
  const [master, slave] = await groupOf(t, test, 2)
  assert.ok(master && slave)
  await master.start(tier)
  await slave.start(tier)
  const client = await test.client()
  const send = async (topic: string, times: number) => {
    await client.admin.createTopic({ topic, queueCount: 1, brokerName: 'group' })
    for (let i = 0; i < times; i++) await client.producer().send({ topic, body: 'm' })
  }
  await master.system?.broker?.feature(mqttModel).devices.passwords.change('sensor', () => HASH)
  await send('early', 1)
  await until(() => endOf(slave, 'early') === 1 && statusOf(master)?.role === 'owner')
  await slave.stop()
  await master.stop()
  await master.start(tier)
  await send('late', 3)
  await until(() => statusOf(master)?.lagBytes === 0)
  await master.stop()
  return { master, slave, tier, test, cli: new TestCli(test) }
}

/** @returns ends the outage */
function breakBucket(url: string): () => void {
  const path = `${fileURLToPath(url)}/group`
  renameSync(path, `${path}.away`)
  writeFileSync(path, '')
  return () => {
    rmSync(path)
    renameSync(`${path}.away`, path)
  }
}

it('a promoted slave first gets the messages and topics that only the bucket has', async (t) => {
  const { cli, master, slave, tier } = await withLateSlave(t)
  await slave.start(tier)
  const { error, out } = await cli.run('broker', 'promote', slave.address)
  assert.match(out + error, /got \d+ further bytes of messages from the bucket/)
  await until(() => statusOf(slave)?.role === 'owner')
  assert.deepEqual([endOf(slave, 'late'), slave.system?.broker?.topics.get('late')?.name], [3, 'late'])
  await master.start({ ...tier, brokerRole: 'SLAVE', brokerId: '2' })
  await until(() => master.status?.self.isInSync === true)
})

it('so does a slave whose settings make it the master, which does not start during an outage [sweep]', async (t) => {
  const { slave, tier } = await withLateSlave(t)
  const repair = breakBucket(tier.tieredStoreUrl)
  await assert.rejects(slave.start({ ...tier, ...AS_MASTER }), /cannot check the bucket.*promote --force/)
  await slave.stop()
  repair()
  await slave.start({ ...tier, ...AS_MASTER })
  assert.equal(endOf(slave, 'late'), 3)
  assert.equal(slave.system?.broker?.feature(mqttModel).devices.passwords.get('sensor'), HASH)
  await until(() => statusOf(slave)?.role === 'owner')
})

it('after a forced promotion, a master starts and accepts sends during an outage [sweep]', async (t) => {
  const { cli, slave, test, tier } = await withLateSlave(t)
  breakBucket(tier.tieredStoreUrl)
  await slave.start(tier)
  await cli.run('broker', 'promote', slave.address, '--force')
  await slave.stop()
  await slave.start({ ...tier, ...AS_MASTER })
  await (await test.client()).producer().send({ topic: 'early', body: 'm' })
  assert.equal(endOf(slave, 'early'), 2)
})
