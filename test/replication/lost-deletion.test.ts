import assert from 'node:assert/strict'
import { it } from 'node:test'
import { runToEnd } from '#ternmq/base/steps.ts'
import { TestReplicas } from './test-replicas.ts'

const [FIRST, SECOND] = ['10.0.0.1', '10.0.0.2']

it('a former master gives up only the deletions that its successor lacks', async () => {
  const replicas = new TestReplicas({ copiesNeeded: 1 })
  const first = await replicas.master(FIRST)
  const slave = replicas.slave(SECOND)
  const sendTimer = (topic: string, body: string) =>
    first.test.send({ topic: first.test.topic(topic).name, body, properties: { TIMER_DELAY_SEC: '60' } })
  await sendTimer('again', 'dropped')
  first.test.broker.deletions.deleteTopic('again')
  const topics = ['again', 'once']
  for (const topic of topics) await sendTimer(topic, 'live')
  await replicas.caughtUp(first, slave)
  const disk = await replicas.stop(slave)
  for (const topic of topics) first.test.broker.deletions.deleteTopic(topic)
  const formerDisk = await replicas.stop(first)

  const second = await replicas.master(SECOND, disk)
  const former = replicas.slave(FIRST, formerDisk)
  await second.test.send({ topic: second.test.topic('other').name })
  await replicas.caughtUp(second, former)
  await replicas.stop(second)
  // a master also lacks the deletions before the start of its log
  const { store, tableCopies } = former.test.broker
  const expired = Buffer.from(JSON.stringify({ deleted: [], logStart: store.log.end }))
  runToEnd(tableCopies.prepare('deletedTopics', expired))()

  const back = await replicas.master(FIRST, replicas.kill(former))
  await replicas.clock.advance(65_000)
  for (const topic of topics) assert.deepEqual(await back.test.bodies(topic), ['live'], topic)
  await replicas.stop(back)
})
