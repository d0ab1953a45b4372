import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RELEASE } from '../../base/release.ts'
import type { FrameLink } from '../../replication/raft/links/frame-link.ts'
import type { MemberReport } from '../../replication/raft/links/member-report.ts'
import { Peer } from '../../replication/raft/links/peer.ts'
import { ticksOf } from '../../replication/raft/timing.ts'
import { groupPortsOf, listedAddressOf } from './group-ports.ts'

const OWN = { name: 'n1', address: { host: '10.0.0.2', port: 8081 } }

/** A connected member. `close` ends its connection. */
function peerOf(name: string, grpcAddress: string): Peer & { close(): void } {
  const peer = new Peer(name, '')
  const link = { isHeard: true, destroy: (): void => peer.unlink(link) } as FrameLink
  peer.link(link, { name, address: '', instance: '', shared: {}, release: RELEASE })
  peer.take({ grpcAddress } as MemberReport)
  return Object.assign(peer, { close: () => link.destroy() })
}

function hostsOf(
  peers: readonly Peer[],
  own: Parameters<typeof groupPortsOf>[0] = OWN,
): string[] | undefined {
  return groupPortsOf(own, peers)?.addresses.map(({ host }) => host)
}

describe('groupPortsOf', () => {
  it('lists the members by name, also one that has ended, but none that has fallen silent', () => {
    const peers = [peerOf('n2', '10.0.0.3:8081'), peerOf('n0', '10.0.0.1:8081')]
    peers[0]?.close()
    assert.deepEqual(hostsOf(peers), ['10.0.0.1', '10.0.0.2', '10.0.0.3'])
    for (let tick = 0; tick < ticksOf(4000); tick++) for (const peer of peers) peer.tick()
    assert.deepEqual(hostsOf(peers), ['10.0.0.2', '10.0.0.3'])
    peers[1]?.take({ grpcAddress: '10.0.0.1:8081' } as MemberReport)
    assert.equal(hostsOf(peers)?.length, 3)
  })

  it('lists several addresses only if they are IP addresses of one family', () => {
    const peers = [peerOf('n0', '[fd00::1]:8081'), peerOf('n2', 'mq3:8081'), peerOf('n3', '')]
    assert.deepEqual(hostsOf(peers), ['10.0.0.2'])
    assert.deepEqual(hostsOf(peers, { name: 'n1', address: { host: 'mq2', port: 8081 } }), ['mq2'])
    assert.deepEqual(hostsOf(peers, { name: 'n1', address: undefined }), ['fd00::1'])
    assert.equal(hostsOf([], { name: 'n1', address: undefined }), undefined)
  })
})

describe('listedAddressOf', () => {
  it('does not look up a name for clients beyond a port mapping', () => {
    const direct = { host: 'n0', ip: '10.0.0.1', port: 10_911 }
    const hostOf = (host: string): string | undefined =>
      listedAddressOf({ host, ip: '10.0.0.9', port: 1, direct }, { advertised: { host, port: 2 } })?.host
    assert.deepEqual(['mq1', 'localhost'].map(hostOf), ['mq1', '127.0.0.1'])
  })

  it('uses the IP address of a name, unless only this machine reaches it', () => {
    const hostOf = (host: string, ip: string): string | undefined =>
      listedAddressOf({ host, ip, port: 10_911 }, { advertised: { host, port: 8081 } })?.host
    assert.deepEqual(
      [hostOf('mq1', '10.0.0.1'), hostOf('mq1', '127.0.1.1'), hostOf('localhost', '127.0.0.1')],
      ['10.0.0.1', 'mq1', '127.0.0.1'],
    )
  })
})
