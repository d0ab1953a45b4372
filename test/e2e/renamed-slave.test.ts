import assert from 'node:assert/strict'
import { it } from 'node:test'
import { readFile } from '#ternmq/base/atomic-file.ts'
import { groupOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

it('a slave with a mistyped brokerName is not promoted: its log, doctor and the command name its former group', async (t) => {
  const test = await TestSystem.start(t, { settings: { brokerName: 'other' } })
  const [master, slave] = await groupOf(t, test, 2)
  assert.ok(master && slave)
  await master.start()
  await slave.start()
  const noted = (): string | undefined => readFile(slave.disk, '/store/ternmq/group-name')?.toString()
  await until(() => noted() === 'group\n')
  await slave.stop()

  const wanted = /the messages of group, but another brokerName now.*correct brokerName/s
  const cli = new TestCli(test)
  // a second start must not take the wrong name for the right one
  for (let i = 0; i < 2; i++) {
    await slave.start({ brokerName: 'gruop' })
    assert.match(slave.log.join('\n'), /has the messages of group, but its brokerName is gruop now/)
    const { out } = await cli.run('doctor')
    assert.match(out, wanted)
    assert.doesNotMatch(out, /broker promote/)
    assert.match(
      (await cli.run('topic', 'create', 'orders', '--broker', 'gruop')).error,
      /correct brokerName/i,
    )
    assert.match((await cli.run('broker', 'promote', slave.address)).error, wanted)
    await slave.stop()
    slave.log.length = 0
  }

  await slave.start()
  await until(() => slave.status?.self.isInSync === true)
  assert.doesNotMatch(slave.log.join('\n'), /has the messages of/)

  // the whole group gets another name
  await slave.stop()
  await master.stop()
  await master.start({ brokerName: 'billing' })
  await slave.start({ brokerName: 'billing' })
  await until(() => noted() === 'billing\n')
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'billing' })
  await client.producer().send({ topic: 'orders', body: 'm' })
  await until(() => (slave.status?.self.logEnd ?? 0) > 0)
  await master.stop()
  await until(() => slave.status?.self.isInSync === false)
  assert.match((await cli.run('doctor')).out, new RegExp(`ternmq broker promote ${slave.address}`))
})
