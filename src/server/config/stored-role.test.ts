import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Role } from '../../cluster/cluster-config.ts'
import { BrokerRole } from './stored-role.ts'

const SLAVE: Role = { brokerRole: 'SLAVE', brokerId: 1 }
const MASTER: Role = { brokerRole: 'ASYNC_MASTER', brokerId: 0 }

describe('the role of a broker', () => {
  const disk = new MemoryDisk({ clock: new VirtualClock(0) })
  const warnings: string[] = []
  /** Starts with these settings. */
  const start = (given: Role, rootDir = '/store'): BrokerRole => {
    warnings.length = 0
    const ignore = (): void => undefined
    const warn = (_fields: object, text: string): void => void warnings.push(text)
    const role = new BrokerRole(disk, rootDir, given, { debug: ignore, info: ignore, warn, error: ignore })
    role.onStoreLocked(disk)
    return role
  }

  it('is that of the settings, until an operator changes it at run time', () => {
    const role = start(SLAVE)
    assert.deepEqual(role.current, SLAVE)
    role.change(MASTER, 0)
    assert.deepEqual(start(SLAVE).current, MASTER)
    assert.match(warnings[0] ?? '', /the settings still say SLAVE.*delete \/store\/ternmq\/role.json/)
  })

  it('is that of the settings again when they were edited since, also after they are edited back', () => {
    assert.deepEqual(start({ ...SLAVE, brokerId: 2 }).current, { ...SLAVE, brokerId: 2 })
    assert.match(warnings[0] ?? '', /as in the settings: they were edited after/)
    assert.deepEqual(start(SLAVE).current, SLAVE)
    assert.deepEqual(warnings, [])
  })

  it('is that of the settings when the file is deleted, as the log advises', () => {
    for (const brokerId of [1, 2]) start(MASTER, '/deleted').change({ ...SLAVE, brokerId }, 0)
    start(MASTER, '/deleted')
    assert.match(warnings[0] ?? '', /delete \/deleted\/ternmq\/role.json/)
    disk.unlinkSync('/deleted/ternmq/role.json')
    assert.deepEqual(start(MASTER, '/deleted').current, MASTER)
  })

  it('does not wait for slaves after a change, until a start with settings that say so', () => {
    const given: Role = { brokerRole: 'SYNC_MASTER', brokerId: 0 }
    start(given, '/sync').change(SLAVE, 0)
    const role = start(given, '/sync')
    assert.deepEqual(role.current, SLAVE)
    role.change(MASTER, 0)
    assert.deepEqual(role.current, MASTER)
    assert.deepEqual(start(given, '/sync').current, given)
    assert.deepEqual(warnings, [])
  })

  it('can differ between shards, whose common settings must stay as they are', () => {
    start(MASTER, '/store/shard-1').change(SLAVE, 0)
    assert.deepEqual(start(MASTER, '/store/shard-0').current, MASTER)
    assert.deepEqual(start(MASTER, '/store/shard-1').current, SLAVE)
    assert.match(warnings[0] ?? '', /brokerRole is SLAVE.*Leave them as they are/)
    assert.doesNotMatch(warnings[0] ?? '', /Set brokerRole/)
  })

  it('is not mentioned when the settings were adapted to it, or when it was changed back', () => {
    start(SLAVE).change(MASTER, 0)
    assert.deepEqual(start(MASTER).current, MASTER)
    assert.deepEqual(warnings, [])
    assert.deepEqual(start(SLAVE).current, SLAVE)
    const role = start(SLAVE)
    role.change(MASTER, 0)
    role.change(SLAVE, 0)
    assert.deepEqual(start(SLAVE).current, SLAVE)
    assert.deepEqual(warnings, [])
  })
})
