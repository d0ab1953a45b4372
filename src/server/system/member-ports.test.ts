import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealNet } from '../../base/host/real/real-net.ts'
import { RealRandom } from '../../base/host/real/real-random.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { readConfig } from '../config/config.ts'
import type { Layout } from './broker-plans.ts'
import { memberPorts } from './member-ports.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }

function portsOf(disk: MemoryDisk, listenPort: number, layout: Layout): Promise<number[][]> {
  const given = { environment: {}, runTime: {}, file: {}, paths: { file: '', 'run time': '' } }
  const { config } = readConfig({ ...given, flags: { listenPort: String(listenPort) } }, log)
  return memberPorts({ disk, net: new RealNet(log), random: new RealRandom() }, config, layout)
}

describe('memberPorts', () => {
  const three = { shards: undefined, replicas: 3 }

  it('follow listenPort until the group has formed, and stay afterwards', async () => {
    const disk = new MemoryDisk({ clock: new VirtualClock(0) })
    assert.deepEqual(await portsOf(disk, 10_911, three), [[10_912, 10_922, 10_932]])
    const free = await portsOf(disk, 0, three)
    assert.equal(new Set(free.flat().filter((port) => port >= 16_384)).size, 3)
    disk.mkdirSync('./data/replica-1/ternmq/raft')
    assert.deepEqual(await portsOf(disk, 0, three), free)
    assert.deepEqual(await portsOf(disk, 10_911, three), free)
  })

  it('of new members differ from those that other groups have kept', async () => {
    const disk = new MemoryDisk({ clock: new VirtualClock(0) })
    await portsOf(disk, 10_911, { shards: 2, replicas: 1 })
    for (const shard of [0, 1]) disk.mkdirSync(`./data/shard-${shard}/replica-0/ternmq/raft`)
    const groups = await portsOf(disk, 10_911, { shards: 2, replicas: 3 })
    assert.deepEqual(
      groups.map(([first]) => first),
      [10_912, 10_922],
    )
    assert.equal(new Set(groups.flat()).size, 6)
  })
})
