import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect as connectPlain } from 'node:net'
import { it, type TestContext } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { connectAsync } from 'mqtt'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import type { Endpoint } from '#ternmq/base/host.ts'
import { deviceHashOf } from '#ternmq/modules/mqtt/model/devices/device-hash.ts'
import { TestCertificate } from '#ternmq/security/test-kit/test-authority.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

const PROTOCOLS = ['grpc', 'kafka', 'amqp', 'amqpManagement', 'mqtt', 'openwire', 'stomp']
const ALL = { protocols: 'all', listenPort: 0 }

function connects(t: TestContext, at: Endpoint): Promise<boolean> {
  const socket = connectPlain(at)
  t.after(() => socket.destroy())
  return once(socket, 'connect').then(
    () => true,
    () => false,
  )
}

it('a revoked certificate loses its connections at each port, and doctor reports a broken list', async (t) => {
  const dir = testFolder(t)
  const root = new TestCertificate('root')
  const device = new TestCertificate('device', root)
  writeFileSync(`${dir}/ca.pem`, root.cert)
  writeFileSync(`${dir}/crl`, root.derList())
  const { spare: mqttTlsListenPort } = await freePorts()
  const broker = await BrokerProcess.create(t, {
    settings: {
      ...ALL,
      mqttTlsListenPort,
      tlsServerCertPath: testPemPath('server.pem'),
      tlsServerKeyPath: testPemPath('server.key'),
      tlsServerNeedClientAuth: 'optional',
      tlsServerTrustCertPath: `${dir}/ca.pem`,
      tlsServerCrlPath: `${dir}/crl`,
    },
  })
  const ready = await broker.start()
  const ports = ['namesrv', 'broker', 'http', ...PROTOCOLS].map((name) => ready[name] as Endpoint)
  ports.push({ host: '127.0.0.1', port: mqttTlsListenPort })
  const dial = (at: Endpoint) => {
    const socket = connectTls({ ...at, ca: testPem('ca.pem'), cert: device.cert, key: device.key })
    t.after(() => socket.destroy())
    return socket.on('error', () => undefined).resume()
  }
  const sockets = ports.map(dial)
  await Promise.all(sockets.map((each) => once(each, 'session')))

  writeFileSync(`${dir}/crl`, root.derList([device]))
  broker.process.signal('SIGHUP')
  await broker.process.logged('revocation lists read again')
  const refused = broker.process.log().filter(({ msg }) => msg === 'connection closed: certificate refused')
  assert.notEqual(refused.length, 0)
  await eventually(() => sockets.every(({ closed }) => closed))

  writeFileSync(`${dir}/crl`, '<html>Not Found</html>')
  broker.process.signal('SIGHUP')
  await broker.process.logged('changed revocation lists are invalid; keeping the previous ones')
  const again = ports.map(dial)
  await eventually(() => again.every(({ closed }) => closed))
  for (const words of [['doctor'], ['cluster', 'problems']]) {
    const tool = new ServerProcess(t, [...words, '-n', broker.namesrv], {})
    await tool.ended
    assert.match(tool.tail.replace(/\s+/g, ' '), /has no revocation list in PEM/)
  }
})

it('each protocol listens only on its own address, and tells its clients', {
  skip: process.platform !== 'linux' && 'only Linux has all loopback addresses',
}, async (t) => {
  const hostOf = (name: string): string => `127.0.0.${2 + PROTOCOLS.indexOf(name)}`
  const { spare: mqttWebSocketPort } = await freePorts()
  const own = Object.fromEntries(PROTOCOLS.map((name) => [`${name}BindAddress`, hostOf(name)]))
  const broker = await BrokerProcess.create(t, { settings: { ...ALL, ...own, mqttWebSocketPort } })
  const ready = await broker.start()
  const ports = PROTOCOLS.map((name) => ({ host: hostOf(name), port: (ready[name] as Endpoint).port }))
  for (const at of [...ports, { host: hostOf('mqtt'), port: mqttWebSocketPort }])
    assert.deepEqual([await connects(t, at), await connects(t, { ...at, host: '127.0.0.1' })], [true, false])
  assert.equal(await connects(t, { host: hostOf('mqtt'), port: broker.ports.http }), false)
  assert.equal(ready.kafkaServers, `${hostOf('kafka')}:${(ready.kafka as Endpoint).port}`)

  const client = await connectAsync(`mqtt://${ready.mqttAddresses}`, { reconnectPeriod: 0 })
  t.after(() => client.end(true))
  for (const name of ['a', 'b']) {
    await client.subscribeAsync(`$queue/${name}`)
    await client.publishAsync(`$delayed/5/${name}`, '', { qos: 1 })
  }
  await client.endAsync()
  await broker.stop()
  const notes = broker.process
    .log()
    .flatMap(({ advice, request }) => (request ? [`${request}: ${advice}`] : []))
  assert.equal(notes.length, 2)
  assert.match(notes.join(), /\$queue\/.*\$share\/GROUP.*\$delayed\/.*RocketMQ/)
})

it('SIGHUP imports the password file into several groups, also an earlier content [sweep]', async (t) => {
  const mqttPasswordFile = `${testFolder(t)}/passwd`
  const hash = deviceHashOf('secret', new SeededRandom(1))
  const write = (...users: string[]): void =>
    writeFileSync(mqttPasswordFile, users.map((user) => `${user}:${hash}\n`).join(''))
  write('ann')
  const settings = { listenPort: 0, httpPort: 0, grpcServerPort: 0, mqttListenPort: 0, mqttPasswordFile }
  const broker = await BrokerProcess.create(t, { settings, args: ['--shards', '2'] })
  let server = broker.spawn()
  // only the supervisor has a NameServer
  let { mqttAddresses } = await server.logged('ready', 'namesrv')
  const reload = (outcome = /mqttPasswordFile (?:is )?imported/): Promise<unknown> => {
    const from = server.stdout.length
    server.signal('SIGHUP')
    return server.reached(
      () => server.stdout.slice(from).split(outcome).length > 2,
      `${outcome} at both groups`,
    )
  }
  const logsIn = (username: string): Promise<boolean> =>
    connectAsync(`mqtt://${mqttAddresses}`, { username, password: 'secret', reconnectPeriod: 0 }).then(
      (client) => client.endAsync().then(() => true),
      () => false,
    )
  // A reload follows the import of the start, which logs nothing at a group that the other has preceded.
  await reload(/mqttPasswordFile is imported already/)
  for (const users of [['ann', 'bob'], ['ann'], ['ann', 'bob'], []]) {
    write(...users)
    await reload()
    assert.deepEqual(
      [await logsIn('ann'), await logsIn('bob')],
      [users.includes('ann'), users.includes('bob')],
    )
  }
  await broker.stop()
  assert.doesNotMatch(server.stdout, /has failed/)

  write('ann', 'bob')
  server = broker.spawn()
  mqttAddresses = (await server.logged('ready', 'namesrv')).mqttAddresses
  await server.reached(() => server.stdout.includes('mqttPasswordFile imported'), 'importing at the start')
  assert.equal(await logsIn('ann'), false)
  await reload(/mqttPasswordFile (?:is )?(?:imported|skipped)/)
  await eventually(async () => (await logsIn('ann')) && logsIn('bob'))
  // This comes before the stop, which makes an import fail if one is still under way.
  assert.doesNotMatch(server.stdout, /has failed/)
  await broker.stop()
})
