import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { MqttClient } from 'mqtt'
import { createWebSocketStream, WebSocket } from 'ws'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { DeviceGate } from '#ternmq/modules/mqtt/model/devices/device-gate.ts'
import { addressAt } from '../../gateways/sites.ts'
import { freePorts } from '../../harness/free-ports.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { MUTUAL_TLS } from '../mutual-tls.ts'

const SCHEMES = ['mqtt', 'mqtts', 'ws', 'wss'] as const
const CERTIFICATE = {
  tlsServerCertPath: testPemPath('server.pem'),
  tlsServerKeyPath: testPemPath('server.key'),
}
const CLIENT_TLS = {
  ca: testPem('ca.pem'),
  cert: testPem('client.pem'),
  key: testPem('client.key'),
  servername: 'localhost',
}

interface Way {
  readonly scheme: (typeof SCHEMES)[number]
  readonly port: number
  /** The address in a PROXY header. */
  readonly ip?: string
  readonly origin?: string
}

async function socketOf({ ip, port, scheme }: Way): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true })
  await once(socket, 'connect')
  if (ip) socket.write(`PROXY TCP4 ${ip} 127.0.0.1 4000 ${port}\r\n`)
  return scheme === 'mqtts' || scheme === 'wss' ? connectTls({ socket, ...CLIENT_TLS }) : socket
}

/** Sends a message that needs many reads to itself. */
async function echo(t: TestContext, way: Way): Promise<void> {
  const socket = await socketOf(way)
  t.after(() => socket.destroy())
  const options = { origin: way.origin, createConnection: () => socket }
  const stream = way.scheme.startsWith('ws')
    ? createWebSocketStream(new WebSocket(`ws://127.0.0.1:${way.port}/any/path`, 'mqtt', options))
    : socket
  const client = new MqttClient(() => stream, { reconnectPeriod: 0, protocolVersion: 5, writeCache: false })
  await new Promise((resolve, reject) => {
    stream.on('error', reject)
    client
      .on('connect', resolve)
      .on('error', reject)
      .on('close', () => reject(new Error('closed')))
  })
  const body = randomBytes(300_000)
  const received = new Promise<Buffer>((resolve) => client.once('message', (_, payload) => resolve(payload)))
  await client.subscribeAsync('echo', { qos: 1 })
  await client.publishAsync('echo', body, { qos: 1 })
  assert.ok(body.equals(await received))
  await client.endAsync()
}

describe('the MQTT ports', () => {
  it('serve all schemes, but no plain one at the port for TLS', async (t) => {
    const { broker: plain, http: web, spare: tls } = await freePorts()
    const ports = { mqttListenPort: `${plain}`, mqttTlsListenPort: `${tls}`, mqttWebSocketPort: `${web}` }
    await TestSystem.start(t, { settings: { ...ports, ...CERTIFICATE, proxyProtocolAddresses: '127.0.0.1' } })
    for (const port of [plain, web]) for (const scheme of SCHEMES) await echo(t, { scheme, port })
    await echo(t, { scheme: 'mqtts', port: tls })
    await echo(t, { scheme: 'wss', port: tls, ip: '203.0.113.7' })
    for (const scheme of ['mqtt', 'ws'] as const) await assert.rejects(echo(t, { scheme, port: tls }))
  })

  it('refuse a start without a certificate, or with one number twice', async (t) => {
    await assert.rejects(
      TestSystem.start(t, { settings: { mqttTlsListenPort: '0' } }),
      /mqttTlsListenPort requires TLS/,
    )
    const port = `${(await freePorts()).spare}`
    await assert.rejects(
      TestSystem.start(t, { settings: { mqttListenPort: port, mqttWebSocketPort: port } }),
      /mqttListenPort and mqttWebSocketPort are both/,
    )
  })

  it('refuse foreign pages unless they are listed', async (t) => {
    const way = { scheme: 'ws', port: (await freePorts()).spare } as const
    await TestSystem.start(t, {
      settings: { mqttWebSocketPort: `${way.port}`, mqttWebSocketOrigins: 'https://app.example' },
    })
    for (const origin of ['http://localhost:5173', 'https://app.example']) await echo(t, { ...way, origin })
    await assert.rejects(echo(t, { ...way, origin: 'https://other.example' }), /403/)
  })

  it("know a device's address and certificate at each Raft member [sweep]", async (t) => {
    const group = await RaftGroup.startSteady(t, {
      ...{ ...MUTUAL_TLS, tlsServerMode: 'permissive', tlsServerNeedClientAuth: 'optional' },
      ...{ tlsClientCertPath: CERTIFICATE.tlsServerCertPath, tlsClientKeyPath: CERTIFICATE.tlsServerKeyPath },
      ...{ mqttListenPort: '0', mqttCertificateUser: 'CN', mqttAllowAnonymous: 'true' },
      proxyProtocolAddresses: '127.0.0.1',
    })
    const { mock } = t.mock.method(DeviceGate.prototype, 'logIn')
    for (const member of [group.leader, group.follower])
      for (const scheme of SCHEMES) {
        await echo(t, { scheme, port: endpointOf(addressAt(member?.system, 'mqtt')).port, ip: '203.0.113.7' })
        const [source, claim] = mock.calls.at(-1)?.arguments ?? []
        assert.equal(source?.ip, '203.0.113.7')
        assert.equal(
          claim?.certifiedUser ?? '',
          ['mqtts', 'wss'].includes(scheme) ? 'TernMQ test client' : '',
        )
      }
  })
})
