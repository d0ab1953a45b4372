import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { SimulatedGroup } from './simulated-group.ts'

const nothing = (): void => undefined

describe('the founder of a Raft group that confirms from the page cache', () => {
  const cases = { 'all members': 3, 'only itself': 1 }
  for (const [listed, peerCount] of Object.entries(cases))
    it(`does not lead alone after a power loss, if its dLegerPeers has ${listed}`, async () => {
      const clock = new VirtualClock(1_795_000_000_000)
      const random = new SeededRandom('power loss')
      const network = new SimulatedNetwork(clock, random.fork('network'))
      const log = { debug: nothing, info: nothing, warn: nothing, error: nothing }
      const group = new SimulatedGroup({ clock, log, network, random }, peerCount, {
        raftAckFrom: 'PAGE_CACHE',
        flushIntervalCommitLog: '60000',
        namesrvAddr: '10.0.0.9:9876',
      })
      while (group.machines.length < 3) group.add(3)
      const [founder, ...others] = group.machines as [ServerMachine, ...ServerMachine[]]
      const untilWhole = async (): Promise<void> => {
        for (let steps = 0; !group.isWhole; steps++) {
          assert(steps < 300, 'the group is not whole after 30 s')
          await clock.advance(100)
        }
      }
      for (const machine of group.machines) machine.start()
      await untilWhole()
      assert.deepEqual(group.leaders, [founder])

      for (const { address } of others) network.partition(founder.address, address)
      founder.crash('lost')
      await clock.advance(15_000)
      assert.equal(group.leaders.length, 1)
      assert.notEqual(group.leaders[0], founder)
      assert.notEqual(founder.system?.refusal, undefined)

      network.healAll()
      await untilWhole()
    })
})
