import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { addressesFor, canSwitchLookupMember, distinctFromAccessPoint, portsFor } from './client-addresses.ts'

const at = (host: string): { host: string; port: number } => ({ host, port: 8081 })
const GROUP = { addresses: [at('10.0.0.1'), at('10.0.0.2'), at('10.0.0.3')], running: at('10.0.0.2') }

function hostsFor(language: string, version: string, local = '10.0.0.9', route = GROUP): string {
  return addressesFor(route, { language, version, local: at(local) })
    .map(({ host }) => host)
    .join()
}

describe('addressesFor', () => {
  it('gives all members to clients that can choose among them', () => {
    assert.equal(hostsFor('JAVA', '5.2.2'), '10.0.0.1,10.0.0.2,10.0.0.3')
    assert.equal(hostsFor('HTTP', '1.0.8'), 'ipv4:10.0.0.1,10.0.0.2,10.0.0.3')
    assert.equal(hostsFor('HTTP', '1.0.8', '10.0.0.3'), 'ipv4:10.0.0.3,10.0.0.1,10.0.0.2')
  })

  it('gives the others the member at their access point, or else one that runs', () => {
    assert.equal(hostsFor('DOTNET', '5.2.0', '10.0.0.3'), '10.0.0.3')
    assert.equal(hostsFor('RUST', '5.0.0'), '10.0.0.2')
    assert.equal(hostsFor('HTTP', '1.1.0'), '10.0.0.2')
  })

  it('leaves a single address as it is', () => {
    assert.equal(
      hostsFor('HTTP', '1.0.8', '', { addresses: [at('10.0.0.1')], running: at('10.0.0.1') }),
      '10.0.0.1',
    )
  })
})

describe('portsFor', () => {
  it('returns direct addresses instead of loopback to a client that has come another way', () => {
    const direct = { addresses: [{ host: 'n0', port: 8081 }] }
    const hostOf = (host: string, accessPoint: string | undefined): string | undefined =>
      portsFor({ addresses: [{ host, port: 1 }], direct }, accessPoint).addresses[0]?.host
    assert.deepEqual([hostOf('localhost', 'n0'), hostOf('lb', 'n0')], ['n0', 'lb'])
    for (const accessPoint of ['127.0.0.1', 'ipv4:127.0.0.1', undefined])
      assert.equal(hostOf('localhost', accessPoint), 'localhost')
  })
})

describe('the connection for lookups', () => {
  const all = GROUP.addresses

  it('is not that for messages, in any order of the endpoints', () => {
    const routes = ['a', 'b', 'c'].map((clientId) => distinctFromAccessPoint(all.toReversed(), all, clientId))
    assert.deepEqual(
      routes.map(({ length }) => length),
      [2, 2, 2],
    )
    assert.equal(new Set(routes.map((route) => JSON.stringify(route))).size, 3)
    assert.equal(canSwitchLookupMember(all, routes, 'JAVA'), true)
    assert.equal(distinctFromAccessPoint([at('mq.test')], all, 'a'), all)
    assert.equal(canSwitchLookupMember([at('mq.test')], [all], 'GOLANG'), true)
  })

  it('stays open if messages use it too, or the client has no other address', () => {
    const two = all.slice(1)
    assert.equal(distinctFromAccessPoint(two, two, 'a'), two)
    assert.equal(canSwitchLookupMember(two, [two], 'JAVA'), false)
    assert.equal(canSwitchLookupMember([at('10.0.0.1')], [all], 'JAVA'), false)
    assert.equal(canSwitchLookupMember(all, [two], 'RUST'), false)
  })
})
