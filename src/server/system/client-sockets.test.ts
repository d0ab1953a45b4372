import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls'
import { readFile } from '../../base/atomic-file.ts'
import { RealClock } from '../../base/host/real/real-clock.ts'
import { keyFiles } from '../../base/host/real/real-key-files.ts'
import { RealNet } from '../../base/host/real/real-net.ts'
import { RealRandom } from '../../base/host/real/real-random.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { SimulatedNetwork } from '../../base/host/simulated/simulated-net.ts'
import { testPem, testPemPath } from '../../base/host/test-kit/test-pem.ts'
import type { Connection, Host, Net } from '../../base/host.ts'
import { Turn } from '../../base/turn.ts'
import type { Management } from '../../modules/contract/management.ts'
import { Port } from '../../modules/contract/port.ts'
import { encodeGrpcProbe } from '../../modules/rocketmq/grpc/codec/grpc-probe.ts'
import { grpc as protocol } from '../../modules/rocketmq/grpc/protocol.ts'
import { TlsFiles } from '../../security/tls-files.ts'
import { ConnectionBudget } from '../../transport/connection-budget.ts'
import { loadConfig } from '../config/load-config.ts'
import { ClientSockets } from './client-sockets.ts'

type Flags = Readonly<Record<string, string>>

const OWN_FILE = '/store/tls/self-signed.pem'
const OPERATOR = { tlsServerCertPath: testPemPath('server.pem'), tlsServerKeyPath: testPemPath('server.key') }

/** An open port whose connections echo their data. */
async function opened(t: TestContext, given: Flags, net?: Net) {
  const logged: string[] = []
  const info = (fields: object, text: string): number => logged.push(`${text} ${JSON.stringify(fields)}`)
  const log = { debug() {}, info, warn: info, error: info }
  const clock = new RealClock()
  const disk = new MemoryDisk({ clock })
  const host: Host = {
    clock,
    disk,
    log,
    net: net ?? new RealNet(log),
    random: new RealRandom(),
    memoryBytes: 0,
  }
  const flags = { storePathRootDir: '/store', ...(!net && { grpcServerPort: '0' }), ...given }
  const { values } = await loadConfig(host, {
    flags,
    file: undefined,
    isInsecureOpen: false,
    environment: {},
  })
  const sockets = new ClientSockets(host, values, new TlsFiles(values, host, keyFiles()).security?.server)
  const parts = {
    host,
    sockets,
    settings: values,
    turn: new Turn(clock),
    budget: new ConnectionBudget(clock),
  }
  const grpc = new Port(protocol, { ...parts, management: {} as Management }, undefined)
  t.after(() => grpc.stopListening())
  if (grpc.values.mode !== 'disabled') await grpc.open()
  const accepted: Connection[] = []
  grpc.router.accept = (connection) => {
    accepted.push(connection)
    connection.start({ data: (chunk) => connection.write(Buffer.from(chunk)), drained() {}, closed() {} })
  }
  return { grpc, disk, logged, accepted, port: grpc.endpoint?.port ?? 0 }
}

function secure(port: number, options: ConnectionOptions = { rejectUnauthorized: false }): TLSSocket {
  return connectTls({ host: '127.0.0.1', port, ...options })
}

/** Sends a word and returns the response; 'closed' if the connection is closed instead. */
function echo(t: TestContext, socket: Socket): Promise<string> {
  t.after(() => socket.destroy())
  return new Promise((resolve) => {
    socket.on('data', (chunk) => resolve(String(chunk)))
    socket.on('error', () => resolve('closed')).on('close', () => resolve('closed'))
    socket.write('word')
  })
}

/** A network in which the default port is free. */
function emptyNet(): Net {
  return new SimulatedNetwork(new RealClock(), new RealRandom()).net('10.0.0.1')
}

describe('the port for gRPC', () => {
  it('is 8081, or a free one if the broker has a free one', async (t) => {
    assert.deepEqual((await opened(t, {}, emptyNet())).grpc.advertised, { host: '127.0.0.1', port: 8081 })
    assert.ok((await opened(t, { listenPort: '0' }, emptyNet())).port > 8081)
    const { grpc, logged } = await opened(t, { grpcServerMode: 'disabled' }, emptyNet())
    assert.deepEqual([grpc.endpoint, grpc.offReason, logged], [undefined, 'grpcServerMode is disabled', []])
  })

  it('is left out if the default is in use, and required if it is set', async (t) => {
    const net = emptyNet()
    await opened(t, {}, net)
    for (const flags of [{}, { grpcServerPort: '8081', grpcServerMode: 'optional' }]) {
      const { grpc, logged } = await opened(t, flags, net)
      assert.equal(grpc.advertised, undefined)
      assert.match(logged.join(), /^gRPC is off.*port 8081 on 127.0.0.1 is in use.*--grpc-server-port/)
    }
    for (const flags of [{ grpcServerPort: '8081' }, { grpcServerMode: 'required' }])
      await assert.rejects(opened(t, flags, net), { kind: 'portTaken' })
  })

  it('notes the mark of a probe, also if that arrives in pieces', async (t) => {
    const { grpc, port } = await opened(t, {})
    const socket = connect(port, '127.0.0.1')
    t.after(() => socket.destroy())
    const probe = encodeGrpcProbe('0123456789abcdef')
    for (const piece of [probe.subarray(0, 45), probe.subarray(45)]) {
      socket.write(piece)
      await once(socket, 'data')
    }
    assert.equal(await echo(t, connect(port, '127.0.0.1')), 'word')
    assert.equal(grpc.service.facts?.().grpcProbeMarks, '0123456789abcdef')
  })

  it('does not take a port that the broker needs later', async (t) => {
    const member = { enableDLegerCommitLog: 'true', dLegerSelfId: 'n0', dLegerPeers: 'n0-127.0.0.1:8081' }
    const ports = ['8080', '8081', '8083'].map((listenPort) => ({ listenPort }))
    for (const flags of [...ports, { haListenPort: '8081' }, member])
      assert.match((await opened(t, flags, emptyNet())).grpc.offReason ?? '', /^port 8081 is the port/)
    await assert.rejects(opened(t, { httpPort: '9000', grpcServerPort: '9000' }), /are both 9000/)
  })
})

describe('TLS at the port for gRPC', () => {
  it('creates a certificate for the first TLS client, which later clients can trust', async (t) => {
    const { disk, grpc, logged, port } = await opened(t, {})
    assert.equal(await echo(t, connect(port, '127.0.0.1')), 'word')
    assert.deepEqual([disk.listSync('/store'), logged], [[], []])
    const first = secure(port, { rejectUnauthorized: false, ALPNProtocols: ['grpc-exp', 'h2'] })
    assert.deepEqual([await echo(t, first), first.alpnProtocol], ['word', 'h2'])
    const ca = first.getPeerX509Certificate()?.toString() ?? ''
    assert.equal(await echo(t, secure(port, { ca })), 'word')
    assert.equal(await echo(t, secure(port, { ca, servername: 'localhost' })), 'word')
    assert.equal(await echo(t, secure(port, {})), 'closed')
    assert.equal(logged.filter((line) => line.includes('clients cannot verify')).length, 1)
    await grpc.stopListening()
    assert.ok(String(readFile(disk, OWN_FILE)).startsWith(ca))
  })

  it('has the certificate and the rules of the operator', async (t) => {
    const rules = { tlsServerMode: 'enforcing', tlsServerNeedClientAuth: 'require' }
    const { disk, port } = await opened(t, {
      ...OPERATOR,
      ...rules,
      tlsServerTrustCertPath: testPemPath('ca.pem'),
    })
    const ca = testPem('ca.pem')
    const client = secure(port, {
      ca,
      cert: testPem('client.pem'),
      key: testPem('client.key'),
      ALPNProtocols: ['h2'],
    })
    assert.deepEqual([await echo(t, client), client.alpnProtocol], ['word', 'h2'])
    assert.equal(await echo(t, secure(port, { ca })), 'closed')
    assert.equal(await echo(t, connect(port, '127.0.0.1')), 'closed')
    assert.equal(readFile(disk, OWN_FILE), undefined)
  })

  it('is off with tlsServerMode=disabled, and the log says why a client was refused', async (t) => {
    const { logged, port } = await opened(t, { ...OPERATOR, tlsServerMode: 'disabled' })
    assert.equal(await echo(t, secure(port)), 'closed')
    assert.match(logged.join(), /tlsServerMode is disabled: turn TLS off in the client/)
    assert.equal(await echo(t, connect(port, '127.0.0.1')), 'word')
  })

  it('follows the header of a load balancer', async (t) => {
    const { accepted, port } = await opened(t, { proxyProtocolAddresses: '127.0.0.1' })
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect')
    await new Promise((resolve) => socket.write('PROXY TCP4 192.0.2.7 192.0.2.1 5000 8081\r\n', resolve))
    assert.equal(await echo(t, connectTls({ socket, rejectUnauthorized: false })), 'word')
    assert.deepEqual(accepted[0]?.remote, { host: '192.0.2.7', port: 5000 })
  })

  it('keeps the data of a plain client in order until the connection is started', async (t) => {
    const { grpc, port } = await opened(t, {})
    const waiting = new Promise<Connection>((resolve) => {
      grpc.router.accept = resolve
    })
    const sent = Array.from({ length: 200_000 }, (_, index) => index).join()
    const socket = connect(port, '127.0.0.1')
    t.after(() => socket.destroy())
    for (let at = 0; at < 50; at++)
      await new Promise((resolve) => socket.write(sent.charAt(at), () => setImmediate(resolve)))
    socket.end(sent.slice(50))
    const connection = await waiting
    let received = ''
    const data = (chunk: Buffer): void => {
      received += String(chunk)
      connection.pause()
      setImmediate(() => connection.resume())
    }
    await new Promise((closed) => connection.start({ data, drained() {}, closed }))
    assert.ok(received === sent)
  })
})
