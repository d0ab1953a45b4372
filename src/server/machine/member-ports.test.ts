import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealNet } from '../../base/host/real/real-net.ts'
import { RealRandom } from '../../base/host/real/real-random.ts'
import { endpointOf } from '../../base/written/address.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { commandLineMembers } from './command-line-members.ts'
import { MemberPorts } from './member-ports.ts'
import { configOf, log } from './test-kit/test-machine.ts'

async function portsOf(
  listenPort: number,
  layout: { shards: number; replicas: number },
): Promise<number[][]> {
  const config = configOf({ listenPort: String(listenPort) })
  const ports = new MemberPorts({ net: new RealNet(log), random: new RealRandom() }, config, {
    ...layout,
    givenAddress: '',
  })
  const lists = new Set(
    (await ports.withPeerAddresses(commandLineMembers(config, layout))).map(({ peers }) => peers),
  )
  return [...lists].map((dLegerPeers) =>
    [...raftPeersOf({ dLegerPeers }).values()].map((each) => endpointOf(each).port),
  )
}

describe('MemberPorts', () => {
  it('follow listenPort', async () => {
    assert.deepEqual(await portsOf(10_911, { shards: 2, replicas: 2 }), [
      [10_912, 10_922],
      [10_932, 10_942],
    ])
  })

  it('are different free ones if listenPort is 0', async () => {
    const groups = await portsOf(0, { shards: 2, replicas: 3 })
    assert.equal(new Set(groups.flat().filter((port) => port >= 16_384)).size, 6)
  })
})
