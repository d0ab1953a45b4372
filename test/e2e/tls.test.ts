import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect as connectPlain } from 'node:net'
import { describe, it } from 'node:test'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { connect } from '#ternmq/client/index.ts'
import { GroupBroker } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { MUTUAL_TLS } from './mutual-tls.ts'

const tls = { ca: testPem('ca.pem'), cert: testPem('client.pem'), key: testPem('client.key') }

const permissive = {
  tlsServerCertPath: testPemPath('server.pem'),
  tlsServerKeyPath: testPemPath('server.key'),
}

describe('a system where TLS is permitted', () => {
  it('serves clients with and without TLS on the same ports', async (t) => {
    const { namesrv, ...system } = await TestSystem.start(t, { settings: permissive })
    const caPath = testPemPath('ca.pem')
    const client = await connect({ namesrv, tls: { ca: readFileSync(caPath, 'utf8') } })
    system.clients.push(client)
    const plain = await connect({ namesrv })
    system.clients.push(plain)
    for (const each of [client, plain]) {
      assert.equal((await each.producer().send({ topic: 'both', body: 'x' })).status, 'SEND_OK')
    }
  })
})

it('a broker registers with its own NameServer although its certificate has only the address for others', async (t) => {
  const ports = await freePorts()
  const path = testPemPath('broker.pem')
  const broker = new GroupBroker({
    ...{ listenPort: String(ports.broker), namesrvPort: String(ports.namesrv), storePathRootDir: '/store' },
    ...{ brokerIP1: '127.0.0.2', tlsEnable: 'true', tlsServerMode: 'enforcing' },
    ...{ tlsServerCertPath: path, tlsServerKeyPath: testPemPath('broker.key'), tlsClientTrustCertPath: path },
  })
  t.after(() => broker.stop())
  await broker.start()
  assert.equal(broker.system?.registrationProblem, undefined)
  assert.doesNotMatch(broker.log.join(), /cannot (reach|register with) NameServer|handshake failed/)
})

it('a broker registers with its own NameServer without tlsEnable, which refuses other plain clients', async (t) => {
  const ports = await freePorts()
  const broker = new GroupBroker({
    ...{ listenPort: String(ports.broker), namesrvPort: String(ports.namesrv), storePathRootDir: '/store' },
    ...{ ...permissive, tlsServerMode: 'enforcing' },
  })
  t.after(() => broker.stop())
  await broker.start()
  const namesrv = `127.0.0.1:${ports.namesrv}`
  const [secure, plain] = [await connect({ namesrv, tls }), await connect({ namesrv })]
  try {
    assert.equal((await secure.producer().send({ topic: 'secured', body: 'x' })).status, 'SEND_OK')
    await assert.rejects(plain.admin.clusterInfo(), { code: 'connectionLost' })
  } finally {
    await Promise.all([secure.close(), plain.close()])
  }
})

describe('a system that enforces TLS', () => {
  it('runs shards and their members without tlsEnable, and refuses other plain clients [sweep]', async (t) => {
    const server = new ServerProcess(t, [
      ...['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t), '--shards', '2', '--replicas', '2'],
      ...['--tls-server-mode', 'enforcing', '--tls-server-need-client-auth', 'require'],
      ...[
        '--tls-server-cert-path',
        permissive.tlsServerCertPath,
        '--tls-server-key-path',
        permissive.tlsServerKeyPath,
      ],
      ...['--tls-server-trust-cert-path', testPemPath('ca.pem')],
    ])
    const namesrv = String((await server.logged('ready', 'clients')).clients).replace('NAMESRV_ADDR=', '')
    const [secure, plain] = [await connect({ namesrv, tls }), await connect({ namesrv })]
    t.after(() => Promise.all([secure.close(), plain.close()]))
    await secure.admin.createTopic({ topic: 'secured', queueCount: 1 })
    await untilTopic(secure, 'secured')
    await until(async () => (await secure.admin.queues('secured')).length === 2)
    assert.equal((await secure.producer().send({ topic: 'secured', body: 'x' })).status, 'SEND_OK')
    await assert.rejects(plain.admin.clusterInfo(), { code: 'connectionLost' })
    await server.stop('SIGTERM')
  })

  it('registers brokers, sends and consumes over TLS [sweep]', async (t) => {
    const system = await TestSystem.start(t, { settings: MUTUAL_TLS })
    const client = await system.client({ tls })
    const producer = client.producer()
    const body = randomBytes(200_000)
    for (let i = 0; i < 20; i++) await producer.send({ topic: 'secured', body })
    const consumer = client.consumer({ group: 'readers', topic: 'secured', from: 'earliest' })
    let bytes = 0
    void consumer.run((message) => {
      bytes += message.body.length
    })
    await until(() => bytes === 20 * body.length)
    await assert.rejects(system.client({ tls: { ca: testPem('other-ca.pem') } }), { code: 'connectionLost' })
    const { host, port } = system.brokerAddress
    const plain = connectPlain(port, host)
    plain.on('error', () => undefined)
    plain.write(Buffer.from([0, 0, 0, 1]))
    plain.resume()
    await once(plain, 'close')
  })

  it('has slaves that copy their master over TLS', async (t) => {
    const system = await TestSystem.start(t, { settings: MUTUAL_TLS })
    const { broker } = await system.startSlave()
    const client = await system.client({ tls })
    await client.producer().send({ topic: 'secured', body: 'x' })
    await until(() => broker.store.log.end > 0 && broker.store.log.end === system.broker?.store.log.end)
    assert.equal(system.broker?.replication?.status().slaves.length, 1)
  })
})
