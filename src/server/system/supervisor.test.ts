import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { readConfig } from '../config/config.ts'
import type { Config } from '../config/settings.ts'
import { brokerPlans } from './broker-plans.ts'
import { Supervisor } from './supervisor.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }

function configOf(flags: Readonly<Record<string, string>>): Config {
  const given = { flags, environment: {}, runTime: {}, file: {} }
  return readConfig({ ...given, paths: { file: '', 'run time': '' } }, log).config
}

describe('Supervised brokers', () => {
  it('do not start, and do not end their supervisor, if the system cannot create a process', async (t) => {
    const { execPath } = process
    t.after(() => {
      process.execPath = execPath
    })
    process.execPath = '/no/such/node'
    const shards = new Supervisor({
      plans: brokerPlans(configOf({}), { shards: 2, replicas: undefined }),
      log,
      clock: new VirtualClock(0),
      namesrvAddr: '127.0.0.1:9876',
      line: { flags: {}, file: undefined, isInsecureOpen: false, environment: {} },
    })
    await assert.rejects(shards.start(), { kind: 'badSetting' })
    assert.equal(await shards.problem(), 'shard 0: starting or stopping; shard 1: starting or stopping')
  })
})
