import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import { fastJsonBytes, prettyFastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { subscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import { topicConfig } from '../../../protocol/model/topic-config.ts'
import type { Broker } from '../../broker.ts'
import { BrokerFixture, TEST_START_MS, testHost } from '../../test-kit/broker-fixture.ts'

const COUNT = 600
const FILES = ['topics.json', 'subscriptionGroup.json', 'consumerOffset.json'] as const

function tableOf({ groups, offsets, topics }: Broker, fileName: string) {
  return [topics, groups, offsets].find((table) => table.fileName === fileName) ?? assert.fail(fileName)
}

/** The entries of a table, in no order of their own. */
function entriesOf(broker: Broker, fileName: string): unknown {
  const text = fastJsonBytes(tableOf(broker, fileName).content()).toString()
  return JSON.parse(text.replaceAll(/([{,])(\d+):/g, '$1"$2":'))
}

/** A master with large tables, and a new slave. */
async function openBoth() {
  const master = BrokerFixture.open()
  const { groups, offsets, topics } = master.broker
  for (let index = 0; index < COUNT; index++) {
    topics.put(topicConfig(`topic-${index}`))
    groups.put(subscriptionGroupConfig(`group-${index}`))
    for (let queueId = 0; queueId < 4; queueId++)
      offsets.of(`group-${index}`, `topic-${index}`).commit(queueId, index)
  }
  await master.close()
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const host = testHost(disk, clock)
  const open = (): BrokerFixture => BrokerFixture.open({ host, settings: { isSlave: true } })
  const slave = open()
  const prepare = (fileName: string): Steps<() => void> =>
    slave.broker.tableCopies.prepare(
      fileName,
      prettyFastJsonBytes(tableOf(master.broker, fileName).content()),
    )
  return { master: master.broker, slave, disk, open, prepare }
}

describe('the load of a large table', () => {
  it('takes many steps, and changes nothing until its result is called', async () => {
    const { master, prepare, slave } = await openBoth()
    for (const fileName of FILES) {
      const before = entriesOf(slave.broker, fileName)
      const steps = prepare(fileName)
      let [next, count] = [steps.next(), 0]
      for (; !next.done; next = steps.next()) count++
      assert.ok(count >= 4, `${fileName}: ${count} steps`)
      assert.deepEqual(entriesOf(slave.broker, fileName), before)
      next.value()
      assert.deepEqual(entriesOf(slave.broker, fileName), entriesOf(master, fileName))
      assert.equal(slave.broker.tableCopies.hasOffsets, fileName === 'consumerOffset.json')
    }
    await slave.close()
  })

  for (const isChanged of [false, true])
    it(`has the same result if the tables are ${isChanged ? 'changed and ' : ''}swept meanwhile [sweep]`, async () => {
      const { master, prepare, slave } = await openBoth()
      const { offsets, store, topics } = slave.broker
      const takes = FILES.map((fileName) => runToEnd(prepare(fileName)))
      const own = isChanged ? ['topic-1', 'other'].map((name) => topics.ensure(name, { perm: 4 })) : []
      if (isChanged) offsets.of('other', 'other').set(0, 5)
      await slave.clock.advance(61_000)
      assert.equal(offsets.find('group-2', 'topic-2'), undefined, 'the sweep has freed it')
      for (const take of takes) take()
      for (const fileName of FILES)
        assert.deepEqual(entriesOf(slave.broker, fileName), entriesOf(master, fileName))
      assert.equal(topics.get('topic-2')?.queues, store.topic('topic-2'))
      if (isChanged) assert.deepEqual([topics.get('topic-1') === own[0], own[1]?.isDeleted], [true, true])
      await slave.close()
    })

  it('keeps its place among the lines of the journal [sweep]', async () => {
    const { disk, prepare, slave } = await openBoth()
    const { tableCopies } = slave.broker
    const take = runToEnd(prepare('consumerOffset.json'))
    tableCopies.apply('o+topic-1@group-1 0 77')
    take()
    tableCopies.apply('o+topic-2@group-2 0 88')
    await slave.clock.settle()
    const killed = testHost(disk.afterProcessKill())
    const { offsets } = BrokerFixture.open({ host: killed, settings: { isSlave: true } }).broker
    assert.deepEqual(
      [1, 2, 3].map((index) => offsets.find(`group-${index}`, `topic-${index}`)?.get(0)),
      [1, 88, 3],
    )
  })

  for (const isEnded of [false, true])
    it(`is ${isEnded ? 'saved after the end' : 'not saved before the end'} of one change [sweep]`, async () => {
      const { open, prepare, slave } = await openBoth()
      const steps = slave.broker.tableCopies.asOneChange(
        (function* () {
          runToEnd(prepare('topics.json'))()
          yield
        })(),
      )
      steps.next()
      await slave.clock.advance(6000)
      if (isEnded) runToEnd(steps)
      await slave.close()
      const again = open()
      assert.equal(again.broker.topics.get('topic-1') !== undefined, isEnded)
      await again.close()
    })
})
