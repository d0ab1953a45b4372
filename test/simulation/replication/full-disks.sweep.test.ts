import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { NamedGroups } from '../raft/named-groups.ts'

const MIB = 1024 * 1024

function brokerOf({ system }: ServerMachine) {
  return system?.broker ?? assert.fail('the broker is down')
}

/** A master with a disk of 16 MiB, its slave, and one message each in a protected topic and one without a setting. */
async function startPair(clicksMs: number, slaveBytes: number) {
  const scene = new NamedGroups()
  const pair = scene.members([1, 2], {
    ...{ enableDLegerCommitLog: 'false', dLegerPeers: '', dLegerSelfId: '' },
    ...{ mappedFileSizeCommitLog: String(MIB / 2), fileReservedTime: '72' },
    ...{ cleanFileForciblyEnable: 'true', diskSpaceWarningLevelRatio: '90' },
  })
  const [master, slave] = pair
  slave.configure({ brokerRole: 'SLAVE', brokerId: '1' })
  master.disk.capacityBytes = 16 * MIB
  slave.disk.capacityBytes = slaveBytes
  await scene.start(pair)
  const broker = brokerOf(master)
  const keep = (topic: string, ms: number) =>
    broker.policies.set(topic, new Map([['retention.ms', String(ms)]]))
  const put = (topic: string, bytes: number) =>
    putRecord(broker, queueOf(broker, topic), { key: undefined, value: 'x'.repeat(bytes) })
  for (const topic of ['orders', 'plain', 'clicks']) broker.topics.put(topicConfig(topic, {}))
  keep('orders', -1)
  keep('clicks', clicksMs)
  for (const topic of ['orders', 'plain']) put(topic, 10)
  return {
    ...{ scene, broker, keep },
    /** Sends for one second. */
    async click() {
      for (let i = 0; i < 5; i++) put('clicks', 100_000)
      await scene.clock.advance(1000)
    },
    /** The number of brokers that have the first message of a topic. */
    copiesOf: (topic: string) =>
      pair.map(brokerOf).filter((each) => each.store.recordOf(queueOf(each, topic), 0)).length,
    caughtUp: () =>
      scene.until(() => {
        const store = slave.system?.broker?.store
        return store?.confirmedEnd === broker.store.log.end && !store.damage.sorted.isIncomplete
      }),
  }
}

describe('a master and a slave with small disks', () => {
  it('drop only the expired records of a busy topic', async () => {
    const { caughtUp, click, copiesOf } = await startPair(2000, 16 * MIB)
    for (let second = 0; second < 45; second++) await click()
    await caughtUp()
    assert.deepEqual([copiesOf('orders'), copiesOf('plain')], [2, 2])
  })

  for (const slaveBytes of [16 * MIB, 12 * MIB])
    it(`continue after a retention is lowered, with a full slave of ${slaveBytes} bytes`, async () => {
      const { broker, caughtUp, click, copiesOf, keep, scene } = await startPair(-1, slaveBytes)
      while (broker.refusal === undefined) await click()
      await scene.clock.advance(15_000)
      assert.match(broker.refusal ?? '', /messages: topic clicks/)
      assert.equal(copiesOf('clicks'), 2)
      keep('clicks', 1000)
      await scene.until(() => broker.refusal === undefined)
      await click()
      await caughtUp()
      assert.equal(copiesOf('orders'), 2)
    })
})
