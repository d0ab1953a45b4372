import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { silentLog } from '#ternmq/store/test-kit/test-store.ts'
import { SimulatedGroup } from './simulated-group.ts'

const MIB = 1024 * 1024

/** A group of three with disks of 16 MiB, and one message each in a protected topic and one without a setting. */
class Stage {
  readonly clock = new VirtualClock(1_795_000_000_000)
  readonly group: SimulatedGroup

  private constructor() {
    const { clock } = this
    const random = new SeededRandom('full')
    const world = {
      clock,
      log: silentLog,
      random,
      network: new SimulatedNetwork(clock, random.fork('network')),
    }
    this.group = new SimulatedGroup(world, 3, { mappedFileSizeCommitLog: String(MIB / 2) })
  }

  static async start(clicksMs: number): Promise<Stage> {
    const stage = new Stage()
    for (const machine of stage.group.machines) {
      machine.disk.capacityBytes = 16 * MIB
      machine.start()
    }
    await stage.until(() => stage.group.isWhole)
    for (const topic of ['orders', 'plain', 'clicks']) stage.leader.topics.put(topicConfig(topic, {}))
    stage.keep('orders', -1)
    stage.keep('clicks', clicksMs)
    for (const topic of ['orders', 'plain']) stage.put(topic, 10)
    return stage
  }

  get leader(): Broker {
    return this.group.leader ?? assert.fail('there is no leader')
  }

  get brokers(): Broker[] {
    return this.group.machines.flatMap((machine) => this.group.brokerOf(machine) ?? [])
  }

  keep(topic: string, retentionMs: number): void {
    this.leader.policies.set(topic, new Map([['retention.ms', String(retentionMs)]]))
  }

  put(topic: string, bytes: number): void {
    putRecord(this.leader, queueOf(this.leader, topic), { key: undefined, value: 'x'.repeat(bytes) })
  }

  /** Sends for one second. */
  async click(): Promise<void> {
    for (let i = 0; i < 5; i++) this.put('clicks', 100_000)
    await this.clock.advance(1000)
  }

  /** The number of members that have the first message of a topic. */
  copiesOf(topic: string): number {
    return this.brokers.filter((broker) => broker.store.recordOf(queueOf(broker, topic), 0)).length
  }

  async until(isDone: () => boolean): Promise<void> {
    for (let steps = 0; !isDone(); steps++) {
      assert(steps < 300, `not after 60 s: ${isDone}`)
      await this.clock.advance(200)
    }
  }
}

describe('a Raft group with small disks', () => {
  it('drops only the expired records of a busy topic, at each member', async () => {
    const stage = await Stage.start(2000)
    for (let second = 0; second < 45; second++) await stage.click()
    await stage.until(() => stage.group.isWhole)
    assert.deepEqual([stage.copiesOf('orders'), stage.copiesOf('plain')], [3, 3])
  })

  it('refuses sends when all disks are full, and frees them after a retention is lowered', async () => {
    const stage = await Stage.start(-1)
    while (stage.leader.refusal === undefined) await stage.click()
    await stage.clock.advance(15_000)
    assert.match(stage.leader.refusal ?? '', /messages: topic clicks/)
    assert.equal(stage.copiesOf('clicks'), 3)
    stage.keep('clicks', 1000)
    await stage.until(
      () => stage.group.isWhole && stage.brokers.every(({ store }) => store.diskUsedRatio() < 0.5),
    )
    await stage.until(() => stage.leader.refusal === undefined)
    await stage.click()
    assert.equal(stage.copiesOf('orders'), 3)
  })
})
