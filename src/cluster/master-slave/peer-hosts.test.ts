import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { silentLog } from '../../store/test-kit/test-store.ts'
import { PeerHosts } from './peer-hosts.ts'

describe('PeerHosts', () => {
  it('knows hosts by address and by name, also after the address of a name has changed', async () => {
    const clock = new VirtualClock(0)
    const addresses = new Map([['broker-b', '10.0.0.7']])
    const hosts = new PeerHosts([' 10.0.0.5', 'Broker-B '], { clock, log: silentLog }, async (name) => [
      addresses.get(name) ?? assert.fail(name),
    ])
    await clock.advance(0)
    assert.deepEqual(
      ['10.0.0.5', 'broker-b', '10.0.0.7', '10.0.0.8', ''].map((host) => hosts.has(host)),
      [true, true, true, false, false],
    )
    addresses.set('broker-b', '10.0.0.8')
    await clock.advance(5000)
    assert.equal(hosts.has('10.0.0.8'), false)
    await clock.advance(5000)
    assert.equal(hosts.has('10.0.0.8'), true)
  })

  it('logs a name without an address once, although strangers connect again and again', async () => {
    const clock = new VirtualClock(0)
    let warnings = 0
    const log = { ...silentLog, warn: () => void warnings++ }
    const hosts = new PeerHosts(['broker-b'], { clock, log }, () => Promise.reject(new Error('ENOTFOUND')))
    for (let i = 0; i < 10; i++) {
      hosts.has('10.0.0.66')
      await clock.advance(2000)
    }
    assert.equal(warnings, 1)
  })
})
