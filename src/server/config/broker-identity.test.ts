import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import {
  brokerIdOf,
  brokerNameFor,
  brokerNameFromHostName,
  type HostNameDefault,
  saveBrokerName,
} from './broker-identity.ts'
import { type RawSettings, readConfig } from './config.ts'
import { settings } from './settings.ts'

/** A folder `./data`, and the warnings that were logged. */
class Trial {
  readonly disk = new MemoryDisk({ clock: new VirtualClock(0) })
  readonly warnings: string[] = []
  readonly log = {
    debug: () => undefined,
    info: () => undefined,
    error: () => undefined,
    warn: (_: object, text: string): void => {
      this.warnings.push(text)
    },
  }

  config(flags: Record<string, string> = {}): ReturnType<typeof readConfig> {
    const paths: RawSettings['paths'] = { file: '', 'run time': '' }
    return readConfig({ flags, environment: {}, runTime: {}, file: {}, paths }, this.log)
  }

  name(machine: HostNameDefault | undefined, flags?: Record<string, string>): string {
    const { config, sources } = this.config(flags)
    return brokerNameFor({ disk: this.disk, config, source: sources.get('brokerName'), machine })
  }

  note(name: string, rootDir = './data'): void {
    saveBrokerName(this, rootDir, name)
  }
}

const alone = { hostName: 'node-7.example', isForNewStores: true }
const beside = { ...alone, isForNewStores: false }

describe('the name of a broker', () => {
  it('is the host name if a broker is started alone, and broker-a beside a NameServer', () => {
    const trial = new Trial()
    assert.equal(trial.name(alone), 'node-7.example')
    assert.equal(trial.name(beside), 'broker-a')
    assert.equal(trial.name(undefined), 'broker-a')
    assert.equal(trial.name(alone, { brokerName: 'orders' }), 'orders')
  })

  it('is kept by the store when the host name changes, as that of a container does at each start', () => {
    const trial = new Trial()
    trial.note('3f2a9c')
    assert.equal(trial.name({ hostName: '77b1e0', isForNewStores: true }), '3f2a9c')
    assert.equal(trial.name(beside), '3f2a9c')
    assert.deepEqual(trial.warnings, [])
  })

  it('is broker-a for a store from before stores kept names', () => {
    const trial = new Trial()
    trial.disk.mkdirSync('./data/ternmq/journal')
    assert.equal(trial.name(alone), 'broker-a')
  })

  it('is the host name for a store that RocketMQ has used under that name', () => {
    const trial = new Trial()
    trial.disk.mkdirSync('./data/config')
    const file = trial.disk.openSync('./data/config/topics.json', 'create')
    file.writeSync([Buffer.from('{"topicConfigTable":{"node-7.example":{"perm":7}}}')], 0)
    assert.equal(trial.name(beside), 'node-7.example')
    assert.equal(trial.name({ ...beside, hostName: 'node-8' }), 'broker-a')
  })

  it('is that of the shards if the folder has been used with shards', () => {
    const trial = new Trial()
    trial.note('orders-0', './data/shard-0')
    assert.equal(trial.name(beside), 'orders')
  })

  it('can be changed, with a warning about the consequences', () => {
    const trial = new Trial()
    trial.note('one')
    trial.note('two')
    trial.note('two')
    assert.equal(trial.warnings.length, 1)
    assert.match(trial.warnings[0] ?? '', /was one until now, and is renamed to two: .*broadcast/)
    assert.equal(trial.name(alone), 'two')
  })

  it('is valid for every host name, and differs between different host names', () => {
    const hostNames = ['über', 'öber', '服务器一', '服务器二', 'a b', 'a@b', 'x'.repeat(255), '']
    const names = hostNames.map(brokerNameFromHostName)
    for (const name of names)
      assert.equal(settings.brokerName.parse('brokerName', `${name}-255`), `${name}-255`)
    assert.equal(new Set(names).size, hostNames.length)
  })
})

describe('the id of a broker', () => {
  it('is 0 for a master with any brokerId', () => {
    const trial = new Trial()
    assert.deepEqual(brokerIdOf(trial.config({ brokerId: '1' }).config, trial.log), { brokerId: 0 })
    assert.match(trial.warnings.join(), /brokerId 1 is for slaves/)
  })

  it('is required for a slave', () => {
    const trial = new Trial()
    const slave = { brokerRole: 'SLAVE', brokerId: '2' }
    assert.deepEqual(brokerIdOf(trial.config(slave).config, trial.log), { brokerId: 2 })
    assert.throws(() => brokerIdOf(trial.config({ brokerRole: 'SLAVE' }).config, trial.log), {
      message: /needs a brokerId from 1/,
    })
  })

  it('comes with a warning if a SYNC_MASTER waits for no slave', () => {
    const trial = new Trial()
    brokerIdOf(trial.config({ brokerRole: 'SYNC_MASTER', inSyncReplicas: '2' }).config, trial.log)
    assert.deepEqual(trial.warnings, [])
    brokerIdOf(trial.config({ brokerRole: 'SYNC_MASTER' }).config, trial.log)
    assert.match(trial.warnings.join(), /inSyncReplicas is 1: set it to 2/)
  })

  it('comes with a warning if inSyncReplicas is set for an ASYNC_MASTER', () => {
    const trial = new Trial()
    brokerIdOf(trial.config({ brokerRole: 'SLAVE', brokerId: '1', inSyncReplicas: '2' }).config, trial.log)
    assert.deepEqual(trial.warnings, [])
    brokerIdOf(trial.config({ inSyncReplicas: '2' }).config, trial.log)
    assert.match(trial.warnings.join(), /inSyncReplicas has no effect.*set brokerRole to SYNC_MASTER/)
  })
})
