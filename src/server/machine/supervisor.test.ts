import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { brokerPlans } from './broker-plans.ts'
import { commandLineMembers } from './command-line-members.ts'
import { Supervisor } from './supervisor.ts'
import { configOf, log } from './test-kit/test-machine.ts'

describe('Supervised brokers', () => {
  it('do not start, and do not end their supervisor, if the system cannot create a process', async (t) => {
    const { execPath } = process
    t.after(() => {
      process.execPath = execPath
    })
    process.execPath = '/no/such/node'
    const shards = new Supervisor({
      log,
      clock: new VirtualClock(0),
      ...{ variables: () => ({}), onStartEnded() {}, onJoined() {} },
      line: { flags: {}, file: undefined, isInsecureOpen: false, environment: {} },
    })
    const config = configOf({})
    const plans = brokerPlans(config, {
      isSpanning: true,
      members: commandLineMembers(config, { shards: 2, replicas: undefined }),
    })
    await assert.rejects(shards.start(plans), { kind: 'badSetting' })
    assert.equal(await shards.problem(), 'shard 0: starting or stopping; shard 1: starting or stopping')
  })
})
