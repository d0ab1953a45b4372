import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { Connection, Endpoint } from '#ternmq/base/host.ts'
import { Turn } from '#ternmq/base/turn.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type Credentials, RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { GroupBroker } from '../harness/broker-group.ts'
import { freePorts } from '../harness/free-ports.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { FaultLog } from '../harness/test-system.ts'

const listed = { proxyProtocolAddresses: '10.0.0.0/8; 127.0.0.1' }

/** In a record whose born host has an IPv4 address. */
const BORN_HOST_AT = 48

const SEND = {
  ...{ producerGroup: 'shop', topic: 'orders', defaultTopic: 'TBW102', defaultTopicQueueNums: '1' },
  ...{ queueId: '0', sysFlag: '0', bornTimestamp: '1', flag: '0' },
}

type Ask = (
  address: string,
  code: number,
  fields?: Record<string, string>,
  body?: string,
) => Promise<RemotingCommand>

/** Sends requests as a load balancer does for a client with this address. */
function clientAt(t: TestContext, ip: string, credentials?: Credentials): Ask {
  class BalancerNet extends RealNet {
    override async connect(to: Endpoint, timeoutMs: number): Promise<Connection> {
      const connection = await super.connect(to, timeoutMs)
      connection.write(Buffer.from(`PROXY TCP4 ${ip} ${to.host} 4000 ${to.port}\r\n`))
      return connection
    }
  }
  const [clock, log] = [new RealClock(), new FaultLog()]
  const client = new RemotingClient({
    ...{
      clock,
      log,
      net: new BalancerNet(log),
      turn: new Turn(clock),
      dispatcher: new RequestDispatcher(log),
    },
    signer: credentials && new RequestSigner(credentials),
  })
  t.after(() => client.close())
  return (address, code, extFields = {}, body = '') =>
    client.invoke(address, { code, extFields, body: Buffer.from(body) }, 20_000)
}

async function brokerWith(t: TestContext, settings: Record<string, string>): Promise<GroupBroker> {
  const ports = await freePorts()
  const broker = new GroupBroker({
    ...{ listenPort: String(ports.broker), namesrvPort: String(ports.namesrv), storePathRootDir: '/store' },
    ...settings,
  })
  t.after(() => broker.stop())
  await broker.start()
  return broker
}

describe('the PROXY protocol', () => {
  it('is refused by default and from other addresses, and the log names the setting', async (t) => {
    for (const settings of [{}, { proxyProtocolAddresses: '10.0.0.1' }]) {
      const broker = await brokerWith(t, settings)
      await assert.rejects(clientAt(t, '203.0.113.7')(broker.address, RequestCode.GET_BROKER_CONFIG))
      assert.match(broker.log.join(), /proxyProtocolAddresses/)
    }
  })

  it('gives no client the rights of this machine', async (t) => {
    const { address, settings } = await brokerWith(t, listed)
    const ask = clientAt(t, '127.0.0.1')
    const responses = [
      await ask(address, RequestCode.UPDATE_BROKER_CONFIG, {}, 'fileReservedTime=1'),
      await ask(
        `127.0.0.1:${settings.namesrvPort}`,
        RequestCode.UPDATE_NAMESRV_CONFIG,
        {},
        'orderMessageEnable=true',
      ),
    ]
    for (const { code, remark } of responses) assert.match(`${code} ${remark}`, /^16 .*0\.0\.0\.0:4000/)
  })

  it('counts connections by their client', async (t) => {
    const { address } = await brokerWith(t, { ...listed, connectionsPerAddressMax: '1' })
    const askFrom = (ip: string): Promise<unknown> => clientAt(t, ip)(address, RequestCode.GET_BROKER_CONFIG)
    await askFrom('203.0.113.7')
    await askFrom('203.0.113.8')
    await assert.rejects(askFrom('203.0.113.7'))
  })

  it('applies policies to the address of the client', async (t) => {
    const { address } = await brokerWith(t, {
      ...{ ...listed, authenticationEnabled: 'true', authorizationEnabled: 'true' },
      initAuthenticationUser: '{"username":"root","password":"secret"}',
    })
    const root = clientAt(t, '203.0.113.1', { accessKey: 'root', secretKey: 'secret' })
    const sourceIps = ['203.0.113.7', '127.0.0.1']
    const entries = [{ resource: 'Topic:orders', actions: ['Pub'], sourceIps, decision: 'Allow' }]
    const acl = JSON.stringify({ policies: [{ policyType: 'Custom', entries }] })
    await root(address, RequestCode.AUTH_CREATE_USER, { username: 'shop' }, '{"password":"secret"}')
    await root(address, RequestCode.AUTH_CREATE_ACL, { subject: 'User:shop' }, acl)
    const codes: number[] = []
    for (const ip of [...sourceIps, '203.0.113.8']) {
      const ask = clientAt(t, ip, { accessKey: 'shop', secretKey: 'secret' })
      codes.push((await ask(address, RequestCode.SEND_MESSAGE, SEND, 'x')).code)
    }
    assert.deepEqual(codes, [0, 16, 16])
  })

  it('reaches the leader of a Raft group through a follower [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, listed)
    const [{ broker = assert.fail() }, { address }] = [await group.settled(), group.follower]
    await group.topic()
    assert.equal((await clientAt(t, '203.0.113.7')(address, RequestCode.SEND_MESSAGE, SEND, 'x')).code, 0)
    const record = broker.store.recordAt(storedMessages(broker, 'orders')[0]?.commitLogOffset ?? -1)
    assert.equal(record?.subarray(BORN_HOST_AT, BORN_HOST_AT + 4).join('.'), '203.0.113.7')
    const ask = clientAt(t, '127.0.0.1')
    assert.equal((await ask(address, RequestCode.UPDATE_BROKER_CONFIG, {}, 'fileReservedTime=1')).code, 16)
  })

  it('works with shards [sweep]', async (t) => {
    const options = ['--shards', '1', '--proxy-protocol-addresses', '127.0.0.1']
    const server = new ServerProcess(t, [
      'start',
      ...FREE_PORTS,
      '--store-path-root-dir',
      testFolder(t),
      ...options,
    ])
    const namesrv = String((await server.logged('ready', 'clients')).clients).replace('NAMESRV_ADDR=', '')
    const ask = clientAt(t, '203.0.113.7')
    const [shard = ''] =
      /127\.0\.0\.1:\d+/.exec(String((await ask(namesrv, RequestCode.GET_BROKER_CLUSTER_INFO)).body)) ?? []
    const { remark } = await ask(shard, RequestCode.UPDATE_BROKER_CONFIG, {}, 'fileReservedTime=1')
    assert.match(String(remark), /203\.0\.113\.7:4000/)
    await server.stop('SIGTERM')
  })

  it('needs addresses in its setting, and authentication if other machines reach the load balancer', async (t) => {
    await assert.rejects(
      brokerWith(t, { proxyProtocolAddresses: 'haproxy' }),
      /proxyProtocolAddresses must be IP/,
    )
    await assert.rejects(brokerWith(t, { ...listed, brokerIP1: '203.0.113.1' }), /authentication is off/)
  })
})
