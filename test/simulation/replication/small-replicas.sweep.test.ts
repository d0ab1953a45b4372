import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { putRecord, queueOf, readRecords } from '#ternmq/broker/test-kit/test-retention.ts'
import { FIRST_LEVEL } from '#ternmq/protocol/model/group-features.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { writeStoreFormat } from '#ternmq/store/store-format.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import type { Shape } from '../matrix/replicas.ts'
import { brokerOn, SortedReplicas } from '../raft/sorted-replicas.ts'

const MIB = 1024 * 1024
const RECORDS_PER_MIB = 16

/** Replicas whose log files expire on request. The topics `orders` and `clicks` keep their records. */
class Site extends SortedReplicas {
  static async begin(shape: Shape, level: number): Promise<Site> {
    const site = new Site(shape)
    for (const machine of site.machines) {
      machine.configure({
        ...{ mappedFileSizeCommitLog: String(MIB / 2), fileReservedTime: '0' },
        ...{ cleanFileForciblyEnable: 'true', diskSpaceWarningLevelRatio: '90' },
      })
      machine.disk.mkdirSync('/store/ternmq')
      writeStoreFormat(machine.disk, '/store', { ...FIRST_LEVEL, level })
    }
    await site.start(site.machines)
    const { policies, topics } = brokerOn(site.first)
    for (const topic of ['orders', 'clicks', 'plain']) topics.put(topicConfig(topic, {}))
    for (const topic of ['orders', 'clicks']) policies.set(topic, new Map([['retention.ms', '-1']]))
    return site
  }

  async put(topic: string, mib: number): Promise<void> {
    const broker = brokerOn(this.first)
    for (let count = 0; count < mib * RECORDS_PER_MIB; count++) {
      putRecord(broker, queueOf(broker, topic), { key: undefined, value: 'x'.repeat(64_000) })
      await this.clock.advance(50)
    }
  }

  /** Lets all that the log has now expire at these machines. */
  async expire(machines = this.machines): Promise<void> {
    const { end } = brokerOn(this.first).store.log
    await this.put('plain', 1)
    for (let round = 0; (await this.sort(machines)) < end; round++) assert(round < 30, 'the log stays')
  }

  /** Shrinks the second disk. */
  leaveFree(mib: number): void {
    const { freeBytes, totalBytes } = this.second.disk.space('/store')
    this.second.disk.capacityBytes = totalBytes - freeBytes + mib * MIB
  }

  async expectOrders(machine: ServerMachine, mib: number): Promise<void> {
    const broker = brokerOn(machine)
    const records = await this.clock.advanceUntilSettled(readRecords(broker, queueOf(broker, 'orders')), 5000)
    assert.equal(records.length, mib * RECORDS_PER_MIB)
  }

  caughtUp(machine: ServerMachine): Promise<void> {
    return this.until(() => {
      const store = machine.system?.broker?.store
      return (
        store?.confirmedEnd === brokerOn(this.first).store.log.end && !store.damage.problem && !store.refusal
      )
    })
  }
}

for (const shape of ['pair', 'group'] as const) {
  describe(`a replica with a small disk in a ${shape}`, () => {
    const place = shape === 'pair' ? 'log' : 'segments'
    it(`completes its copy when records in the source's ${place} are deleted`, async () => {
      const site = await Site.begin(shape, 5)
      const { first, machines, second } = site
      await site.put('orders', 4)
      if (place === 'segments') await site.put('clicks', 6)
      await site.expire()
      // the others have space, and free nothing from now on
      for (const machine of machines) brokerOn(machine).retention.rules.whenSettled = async () => false
      if (place === 'log') await site.put('clicks', 6)
      second.loseDisk()
      second.disk.capacityBytes = 10 * MIB
      await site.until(() => /the copy fails/.test(second.system?.broker?.store.damage.problem ?? ''))
      brokerOn(first).topicRetention.deleteRecords('clicks', new Map([[0, 6 * RECORDS_PER_MIB]]))
      await site.caughtUp(second)
      await site.expectOrders(second, 4)
    })

    it('prevents the move of carried records, and otherwise keeps them until it copies the store', async () => {
      const site = await Site.begin(shape, 4)
      const { first, machines, second } = site
      const others = machines.filter((machine) => machine !== second)
      await site.put('orders', 4)
      await site.expire()
      site.leaveFree(3.5)
      site.cli.host = first.host
      const { error, out } = await site.run('cluster upgrade --yes')
      assert.match(error + out, /but (n1|10.0.0.2:10911) has \d MiB/)

      brokerOn(first).store.features.upgrade(5)
      await site.expire(others)
      await site.expectOrders(second, 4)
      // a new replica must not take the queue's start from the one that has not moved its records
      for (const third of machines.slice(2)) {
        third.loseDisk()
        await site.caughtUp(third)
        await site.expectOrders(third, 4)
      }
      await site.put('plain', 4)
      await site.expire(others)
      await site.caughtUp(second)
      await site.expectOrders(second, 4)
    })
  })
}
