import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealNet } from '../../base/host/real/real-net.ts'
import { RealRandom } from '../../base/host/real/real-random.ts'
import { readConfig } from '../config/config.ts'
import type { Layout } from './broker-plans.ts'
import { memberPorts } from './member-ports.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }

function portsOf(listenPort: number, layout: Layout): Promise<number[][]> {
  const given = { environment: {}, runTime: {}, file: {}, paths: { file: '', 'run time': '' } }
  const { config } = readConfig({ ...given, flags: { listenPort: String(listenPort) } }, log)
  return memberPorts({ net: new RealNet(log), random: new RealRandom() }, config, layout)
}

describe('memberPorts', () => {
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
