import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { brokerPlans } from './broker-plans.ts'
import { BrokerProcess } from './broker-process.ts'
import { commandLineMembers } from './command-line-members.ts'
import { Supervisor } from './supervisor.ts'
import { configOf, log } from './test-kit/test-machine.ts'

function supervisorWith(clock: VirtualClock): Supervisor {
  return new Supervisor({
    log,
    clock,
    ...{ variables: () => ({}), onStartEnded() {}, onJoined() {} },
    line: { flags: {}, file: undefined, isInsecureOpen: false, environment: {} },
  })
}

describe('Supervised brokers', () => {
  it('do not start, and do not end their supervisor, if the system cannot create a process', async (t) => {
    const { execPath } = process
    t.after(() => {
      process.execPath = execPath
    })
    process.execPath = '/no/such/node'
    const shards = supervisorWith(new VirtualClock(0))
    const config = configOf({})
    const plans = brokerPlans(config, {
      isSpanning: true,
      members: commandLineMembers(config, { shards: 2, replicas: undefined }),
    })
    await assert.rejects(shards.start(plans), { kind: 'badSetting' })
    assert.equal(await shards.problem(), 'shard 0: starting or stopping; shard 1: starting or stopping')
  })

  it('are ready only when the NameServer has their leader as the leader', async (t) => {
    const clock = new VirtualClock(0)
    let isUnregistered = true
    let polls = 0
    t.mock.method(clock, 'after', (_ms: number, callback: () => void) => {
      isUnregistered = ++polls < 10
      callback()
    })
    t.mock.method(BrokerProcess.prototype, 'start', async () => undefined)
    t.mock.method(BrokerProcess.prototype, 'queryReadiness', async function (this: BrokerProcess) {
      return { problem: '', isLeader: this.plan.member === 'n0', isUnregistered }
    })
    const config = configOf({})
    const members = commandLineMembers(config, { shards: undefined, replicas: 3 })
    const supervisor = supervisorWith(clock)
    await supervisor.start(brokerPlans(config, { isSpanning: true, members }))
    assert.equal(await supervisor.untilLeaders(), undefined)
    assert.equal(isUnregistered, false)
  })
})
