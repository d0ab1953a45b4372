import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { describe, it, type TestContext } from 'node:test'
import { Cluster } from '#ternmq/admin/cluster/cluster.ts'
import { adviceFor, adviceForUnreachable, checkAddress } from '#ternmq/admin/doctor/address-checks.ts'
import { testPem } from '#ternmq/base/host/test-kit/test-pem.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { encodeGrpcProbe } from '#ternmq/modules/rocketmq/grpc/codec/grpc-probe.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { GUARDED } from './guarded.ts'
import { MUTUAL_TLS } from './mutual-tls.ts'

/** A published port of a container. Until it has a target, it closes each connection, as Docker's proxy does. */
interface Mapping {
  readonly address: string
  target: number | undefined
}

interface Finding {
  readonly ok: string
  readonly what: string
  readonly finding: string
  readonly todo: string
}

async function mapping(t: TestContext, target?: number): Promise<Mapping> {
  const sockets = new Set<Socket>()
  const server = createServer((client) => {
    sockets.add(client)
    if (made.target === undefined) client.destroy()
    else pipeline(client, connect(made.target, '127.0.0.1'), client, () => undefined)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const made: Mapping = { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, target }
  return made
}

/** Returns the port of a server that begins HTTP/2 at `port` for each client, and then passes the response on. */
async function decoy(t: TestContext, port: number): Promise<number> {
  const server = createServer((client) => {
    const other = connect(port, '127.0.0.1')
    other.write(encodeGrpcProbe('0'.repeat(16)))
    pipeline(other, client.resume(), () => undefined)
    client.on('close', () => other.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** An address at which nothing listens. */
async function closedAddress(): Promise<string> {
  return `127.0.0.1:${(await freePorts()).broker}`
}

/** The NameServer of a system, through a mapping. */
async function outside(t: TestContext, system: TestSystem): Promise<{ namesrv: string }> {
  return { namesrv: (await mapping(t, Number(system.namesrv.split(':')[1]))).address }
}

async function doctor(place: { namesrv: string }, what: string, tls?: TestCli['tls']): Promise<string> {
  const cli = new TestCli(place)
  cli.tls = tls
  const rows: Finding[] = JSON.parse((await cli.run('doctor', '--read-only', '--json')).out)
  const row = rows.find((each) => each.what === what) ?? assert.fail(JSON.stringify(rows))
  return `${row.ok}: ${row.finding} | ${row.todo}`
}

describe('advertisedAddress', () => {
  it('is in routes and in ids of messages, and commands beside the broker do not need it', async (t) => {
    const front = await mapping(t)
    const system = await TestSystem.start(t, { settings: { advertisedAddress: front.address } })
    await new TestCli(system).json('topic', 'create', 'orders')
    front.target = system.brokerAddress.port
    const client = await system.client()
    await untilTopic(client, 'orders')
    const { brokerAddrTable } = await client.admin.clusterInfo()
    assert.equal(brokerAddrTable.get('broker-a')?.brokerAddrs.get(0), front.address)
    const { offsetMessageId } = await client.producer().send({ topic: 'orders', body: 'x' })
    assert.equal(`127.0.0.1:${Number.parseInt(offsetMessageId.slice(8, 16), 16)}`, front.address)
  })

  it('need not be reachable for a slave, nor for a change of the master [sweep]', async (t) => {
    const [ofMaster, ofSlave] = [await closedAddress(), await closedAddress()]
    const system = await TestSystem.start(t, { settings: { advertisedAddress: ofMaster } })
    const cli = new TestCli(system)
    await cli.json('topic', 'create', 'orders')
    await cli.json('message', 'send', 'orders', 'x')
    const { broker } = await system.startSlave({ advertisedAddress: ofSlave })
    await until(() => broker.topics.get('orders') !== undefined && broker.store.log.end > 0)
    await until(async () => (await doctor(system, 'slave 1 of broker-a')).startsWith('yes'))
    await cli.json('broker', 'promote', ofSlave, '--force')
    await until(async () => (await doctor(system, 'broker broker-a')).startsWith(`yes: ${ofSlave} `))
  })

  it('need not be reachable for the dashboard of a broker whose NameServer is elsewhere [sweep]', async (t) => {
    const { namesrv } = await outside(t, await TestSystem.start(t))
    const address = await closedAddress()
    const server = new ServerProcess(t, [
      ...['broker', '-n', namesrv, ...FREE_PORTS.slice(2), '--broker-name', 'mapped'],
      ...['--store-path-root-dir', testFolder(t), '--advertised-address', address],
    ])
    const { advertised, dashboard } = await server.logged('ready')
    assert.equal(advertised, address)
    const response = await fetch(`${dashboard}/api/v1/topic/create`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ topic: 'orders', broker: 'mapped' }),
    })
    assert.equal(response.status, 200, await response.text())
    await server.stop('SIGTERM')
  })
})

describe('doctor', () => {
  it('tells whether the address of a broker leads to it [sweep]', async (t) => {
    const front = await mapping(t)
    const system = await TestSystem.start(t, { settings: { advertisedAddress: front.address } })
    const [far, what] = [await outside(t, system), 'address of broker-a']
    assert.match(await doctor(far, 'broker broker-a'), /^NO: .* try advertisedAddress=127.0.0.1:PORT/)
    assert.match(
      await doctor(system, what),
      /^skipped: not tested: clients get .* does not connect from here/,
    )
    const { error, out } = await new TestCli(system).run('doctor', '--read-only')
    assert.match(out + error, /Not tested: whether clients reach the addresses/)

    const twin = await TestSystem.start(t, { settings: { advertisedAddress: front.address } })
    front.target = twin.brokerAddress.port
    assert.match(
      await doctor(far, what),
      /^NO: clients get .* but another broker answers there \| .*advertisedAddress=/,
    )
    assert.match(await doctor(system, what), /^skipped: .* leads to another server/)

    front.target = (await TestSystem.start(t, { settings: GUARDED })).brokerAddress.port
    assert.match(await doctor(far, 'broker broker-a'), /^NO: .* does not show its state.*advertisedAddress/)

    front.target = Number(system.namesrv.split(':')[1])
    assert.match(await doctor(far, what), /^NO: .* a NameServer or a proxy answers there/)

    front.target = system.brokerAddress.port
    for (const place of [far, system])
      assert.match(await doctor(place, what), /^yes: .* leads to this broker/)
  })

  it('proposes no loopback in place of another host, and not the port that has failed', async (t) => {
    const { broker: port } = await freePorts()
    const system = await TestSystem.start(t, { settings: { advertisedAddress: `localhost:${port}` } })
    assert.match(
      await doctor(await outside(t, system), 'broker broker-a'),
      /try advertisedAddress=localhost:PORT/,
    )
    const cluster = new Cluster(await system.client())
    assert.match(adviceFor(cluster, 'mq.test:1'), /check the spelling of mq.test:1$/)
    assert.match(adviceFor(cluster, 'mq.test:1', { connects: true }), /try advertisedAddress=mq.test:PORT/)
  })

  it('does not propose the address of a container, and warns of one that means any', async (t) => {
    const cluster = new Cluster(await (await TestSystem.start(t)).client())
    const findings: string[] = []
    const broker = { address: '0.0.0.0:10911', brokerName: 'broker-a', info: new Map<string, string>() }
    await checkAddress(cluster, broker, (_what, finding) => void findings.push(finding))
    assert.match(findings.join(), /Warning: with 0.0.0.0, a client on another machine connects to itself/)
    assert.match(
      adviceFor(cluster, '172.17.0.2:10911'),
      /in a container, try advertisedAddress=HOST:PORT, .* or 127.0.0.1 if all clients run on it/,
    )
    assert.doesNotMatch(adviceFor(cluster, '0.0.0.0:10911'), /spelling/)
  })

  it('does not blame the address of a broker that is slow or restarts', async (t) => {
    const cluster = new Cluster(await (await TestSystem.start(t)).client())
    const failures = [
      new ClientError('timeout', 'no response in time from mq.test:1'),
      new ClientError('busy', 'no leader'),
    ]
    for (const error of failures)
      assert.match(
        adviceForUnreachable(cluster, 'mq.test:1', error),
        /^it accepts connections, so it is slow/,
      )
  })

  it('blames the certificate if that is what fails', async (t) => {
    const system = await TestSystem.start(t, { settings: { ...MUTUAL_TLS, tlsServerNeedClientAuth: 'none' } })
    const cli = new TestCli(system)
    cli.tls = { ca: testPem('other-ca.pem') }
    assert.match((await cli.run('doctor')).error, /certificate of the server is not trusted/)
    const error = new Error('could not connect to mq.test:1: ERR_TLS_CERT_ALTNAME_INVALID')
    const cluster = new Cluster(await system.client({ tls: { ca: testPem('ca.pem') } }))
    assert.match(
      adviceForUnreachable(cluster, 'mq.test:1', error),
      /^the certificate .* does not contain this host/,
    )
  })

  it('tests the address for gRPC with TLS if that is enforced [sweep]', async (t) => {
    const [front, { http: port }] = [await mapping(t), await freePorts()]
    const settings = {
      ...{ ...MUTUAL_TLS, tlsServerNeedClientAuth: 'none' },
      ...{ advertisedGrpcAddress: front.address, grpcServerPort: String(port) },
    }
    const system = await TestSystem.start(t, { settings })
    const row = (): Promise<string> => doctor(system, 'gRPC of broker-a', { ca: testPem('ca.pem') })
    front.target = system.brokerAddress.port
    assert.match(await row(), /^NO: .* does not lead to this broker/)
    front.target = port
    assert.match(await row(), /^yes: .* leads to this broker/)
  })

  it('tells whether the address for gRPC leads to the broker', async (t) => {
    const [front, { http: port }] = [await mapping(t), await freePorts()]
    const settings = { advertisedGrpcAddress: front.address, grpcServerPort: String(port) }
    const system = await TestSystem.start(t, { settings })
    const what = 'gRPC of broker-a'
    assert.match(
      await doctor(system, what),
      /^NO: .* does not lead to this broker \| give .*advertisedGrpcAddress=127.0.0.1:PORT/,
    )
    // another client connects to the right port while the command is at the wrong one
    front.target = await decoy(t, port)
    assert.match(await doctor(system, what), /^NO: .* does not lead to this broker/)
    front.target = port
    assert.equal(
      await doctor(system, what),
      `yes: 5.x clients get ${front.address}, which connects from here and leads to this broker | `,
    )
  })
})
