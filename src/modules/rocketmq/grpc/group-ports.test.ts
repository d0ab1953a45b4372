import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { groupPortsOf, reportedAddressOf } from './group-ports.ts'

type Member = Parameters<typeof groupPortsOf>[0][number]

function memberOf(name: string, address: string, state: Partial<Member> = {}): Member {
  const ports = { grpc: { address, directAddress: '', servesRelayed: true } }
  return { name, ports, isSelf: false, isHeard: true, isInRoster: true, hasFallenSilent: false, ...state }
}

function hostsOf(others: readonly Member[], own = '10.0.0.2:8081'): string[] | undefined {
  return groupPortsOf([...others, memberOf('n1', own, { isSelf: true })])?.addresses.map(({ host }) => host)
}

describe('groupPortsOf', () => {
  it('lists the members by name, also one that has ended, but none that has fallen silent or has no seat', () => {
    const ended = memberOf('n2', '10.0.0.3:8081', { isHeard: false })
    assert.deepEqual(hostsOf([ended, memberOf('n0', '10.0.0.1:8081')]), ['10.0.0.1', '10.0.0.2', '10.0.0.3'])
    for (const state of [{ hasFallenSilent: true }, { isSlow: true }, { isInRoster: false }])
      assert.deepEqual(hostsOf([ended, memberOf('n0', '10.0.0.1:8081', state)]), ['10.0.0.2', '10.0.0.3'])
  })

  it('lists several addresses only if they are IP addresses of one family', () => {
    const others = [memberOf('n0', '[fd00::1]:8081'), memberOf('n2', 'mq3:8081'), memberOf('n3', '')]
    assert.deepEqual(hostsOf(others), ['10.0.0.2'])
    assert.deepEqual(hostsOf(others, 'mq2:8081'), ['mq2'])
    assert.deepEqual(hostsOf(others, ''), ['fd00::1'])
    assert.equal(hostsOf([], ''), undefined)
  })
})

describe('listedAddressOf', () => {
  it('does not look up a name for clients beyond a port mapping', () => {
    const direct = { host: 'n0', ip: '10.0.0.1', port: 10_911 }
    const hostOf = (host: string): string | undefined =>
      reportedAddressOf({ host, ip: '10.0.0.9', port: 1, direct }, { advertised: { host, port: 2 } })?.host
    assert.deepEqual(['mq1', 'localhost'].map(hostOf), ['mq1', '127.0.0.1'])
  })

  it('uses the IP address of a name, unless only this machine reaches it', () => {
    const hostOf = (host: string, ip: string): string | undefined =>
      reportedAddressOf({ host, ip, port: 10_911 }, { advertised: { host, port: 8081 } })?.host
    assert.deepEqual(
      [hostOf('mq1', '10.0.0.1'), hostOf('mq1', '127.0.1.1'), hostOf('localhost', '127.0.0.1')],
      ['10.0.0.1', 'mq1', '127.0.0.1'],
    )
  })
})
