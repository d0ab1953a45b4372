import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeListing, LISTING_FIELD } from '../../protocol/frame/broker-listing.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { Request } from '../../protocol/frame/request.ts'
import type { BrokerMember } from './broker-table.ts'
import { directAddressOf } from './direct-address.ts'
import { DirectRoutes } from './direct-routes.ts'

const ADVERTISED = 'localhost:20911'

/** The ends of a connection as the NameServer sees them, and as its client does. */
type Ends = readonly [client: string, server: string, seen?: string]

const SAME_MACHINE: Ends = ['127.0.0.1:5', '127.0.0.1:9876', '127.0.0.1:5 127.0.0.1:9876']
const PORT_FORWARD: Ends = ['127.0.0.1:5', '127.0.0.1:9876', '127.0.0.1:6 127.0.0.1:9876']
const NEIGHBOUR: Ends = ['10.0.0.2:5', '10.0.0.1:9876', '10.0.0.2:5 10.0.0.1:9876']
const PUBLISHED: Ends = ['192.0.2.7:5', '10.0.0.1:9876', '192.0.2.7:5 192.0.2.1:9876']
const BEHIND_NAT: Ends = ['192.0.2.7:5', '10.0.0.1:9876', '172.17.0.2:5 10.0.0.1:9876']

function requestOf([address, server, seen]: Ends, fields: Record<string, string> = {}): Request {
  const [host = '', port] = server.split(':')
  const peer = {
    id: 1,
    address,
    local: { host, port: Number(port) },
    isLocal: address.startsWith(`${host}:`),
  }
  const extFields = { ...fields, ...(seen && { connectionEnds: seen }) }
  return new Request({ extFields } as RemotingCommand, peer)
}

function routesWith(directAddr: string, from: Ends): DirectRoutes {
  const member = { address: ADVERTISED, direct: directAddressOf(requestOf(from, { directAddr })) }
  return new DirectRoutes({ membersOf: () => [member as BrokerMember], directPort: 9877 })
}

function listed(routes: DirectRoutes, from: Ends, fields?: Record<string, string>): string | undefined {
  const { extFields } = routes.withDirectAddresses(requestOf(from, fields), ['a'], {})
  return decodeListing(extFields?.[LISTING_FIELD] ?? '')[0]?.direct
}

describe('the direct address of a broker', () => {
  it('goes to other brokers, and to tools without a mapping before the NameServer', () => {
    const routes = routesWith('mq:10911', NEIGHBOUR)
    assert.deepEqual(
      [SAME_MACHINE, NEIGHBOUR, PORT_FORWARD, PUBLISHED].map((from) => listed(routes, from)),
      ['mq:10911', 'mq:10911', undefined, undefined],
    )
    assert.equal(listed(routes, PUBLISHED, { fromBroker: 'true' }), 'mq:10911')
  })

  it('goes to no tool if the broker is behind NAT itself', () => {
    const routes = routesWith('mq:10911', BEHIND_NAT)
    assert.equal(listed(routes, SAME_MACHINE), undefined)
    assert.equal(listed(routes, BEHIND_NAT, { fromBroker: 'true' }), 'mq:10911')
  })

  it('stays on the machine if it is loopback', () => {
    const routes = routesWith('127.0.0.1:10911', SAME_MACHINE)
    assert.equal(listed(routes, SAME_MACHINE), '127.0.0.1:10911')
    for (const from of [NEIGHBOUR, PORT_FORWARD])
      assert.equal(listed(routes, from, { fromBroker: 'true' }), undefined)
    assert.equal(listed(routesWith('127.0.0.1:10911', PORT_FORWARD), SAME_MACHINE), undefined)
  })

  it('is in the routes of applications at the direct port only', () => {
    const routes = routesWith('mq:10911', NEIGHBOUR)
    const broker = {
      cluster: 'c',
      brokerName: 'a',
      brokerAddrs: new Map([[0, ADVERTISED]]),
      enableActingMaster: false,
    }
    const shown = (from: Ends): string | undefined =>
      routes.brokerDataFor(requestOf(from), broker).brokerAddrs.get(0)
    assert.equal(shown(['10.0.0.2:5', '10.0.0.1:9877']), 'mq:10911')
    assert.equal(shown(['10.0.0.2:5', '10.0.0.1:9876']), ADVERTISED)
    assert.equal(shown(['10.0.0.2:5', '10.0.0.1:9877', 'any']), ADVERTISED)
    assert.deepEqual(routes.withDirectAddresses(requestOf(['10.0.0.2:5', '10.0.0.1:9876']), ['a'], {}), {})
  })

  it('is refused if it is no address', () => {
    assert.throws(() => routesWith('a,b', NEIGHBOUR), { kind: 'invalidParameter' })
  })
})
