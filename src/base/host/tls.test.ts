import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect as connectPlain } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { MqError } from '../errors.ts'
import type { ClientTls, Connection, Listener, ServerTls, TlsCredentials } from '../host.ts'
import { RealNet } from './real/real-net.ts'
import { testPem } from './test-kit/test-pem.ts'

const ca = testPem('ca.pem')

const SERVER: TlsCredentials = {
  certificate: testPem('server.pem'),
  privateKey: testPem('server.key'),
  trusted: ca,
}

const CLIENT: ClientTls = { verifiesServer: true, credentials: { trusted: ca } }

function clientTls(name: string): ClientTls {
  const credentials = { trusted: ca, certificate: testPem(`${name}.pem`), privateKey: testPem(`${name}.key`) }
  return { verifiesServer: true, credentials }
}

/** A server that echoes data and records its log messages. */
class EchoServer {
  readonly logged: string[] = []
  readonly net: RealNet
  open = 0
  port = 0
  /** The last connection. */
  accepted: Connection | undefined

  constructor(tls: Partial<ServerTls> = {}) {
    const info = (_: object, text: string): number => this.logged.push(text)
    const log = { debug() {}, info, warn: info, error: info }
    const server = tls as { -readonly [Name in keyof ServerTls]: ServerTls[Name] }
    server.mode ??= 'permissive'
    server.clientAuth ??= 'none'
    server.credentials ??= SERVER
    this.net = new RealNet(log, { server })
  }

  async listen(t: TestContext): Promise<Listener> {
    const listener = await this.net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
      this.open++
      this.accepted = connection
      t.after(() => connection.destroy())
      connection.start({
        data: (chunk) => connection.write(Buffer.from(chunk)),
        drained: () => undefined,
        closed: () => this.open--,
      })
    })
    t.after(() => listener.close())
    this.port = listener.endpoint.port
    return listener
  }

  /** Sends a word and returns the response; 'closed' if the connection is closed instead. */
  async echo(t: TestContext, client: ClientTls | undefined, host = '127.0.0.1'): Promise<string> {
    const net = new RealNet({ debug() {}, info() {}, warn() {}, error() {} }, { client })
    const connection = await net.connect({ host, port: this.port }, 5000)
    t.after(() => connection.destroy())
    return responseOf(connection)
  }
}

function responseOf(connection: Connection): Promise<string> {
  return new Promise((resolve) => {
    connection.start({
      data: (chunk) => resolve(chunk.toString()),
      drained: () => undefined,
      closed: () => resolve('closed'),
    })
    connection.write(Buffer.from('word'))
  })
}

async function echoServer(t: TestContext, tls: Partial<ServerTls> = {}): Promise<EchoServer> {
  const server = new EchoServer(tls)
  await server.listen(t)
  return server
}

describe('isVerified', () => {
  it('is true if the other side has sent a certificate that was verified', async (t) => {
    /** What both sides see: the server first. */
    const seen = async (
      clientAuth: ServerTls['clientAuth'],
      client: ClientTls | undefined,
    ): Promise<readonly unknown[]> => {
      const server = new EchoServer({ clientAuth })
      await server.listen(t)
      const net = new RealNet({ debug() {}, info() {}, warn() {}, error() {} }, { client })
      const connection = await net.connect({ host: '127.0.0.1', port: server.port }, 5000)
      t.after(() => connection.destroy())
      assert.equal(await responseOf(connection), 'word')
      return [server.accepted?.isVerified, connection.isVerified]
    }
    assert.deepEqual(await seen('require', clientTls('client')), [true, true])
    assert.deepEqual(await seen('optional', clientTls('client')), [true, true])
    assert.deepEqual(await seen('optional', CLIENT), [false, true])
    assert.deepEqual(await seen('none', clientTls('client')), [false, true])
    const trusting = { ...clientTls('client'), verifiesServer: false, credentials: {} }
    assert.deepEqual(await seen('optional', trusting), [false, false])
    assert.deepEqual(await seen('optional', undefined), [false, false])
  })
})

describe('TLS on the port of plain connections', () => {
  it('serves TLS and plain connections in permissive mode', async (t) => {
    const server = await echoServer(t)
    assert.equal(await server.echo(t, CLIENT), 'word')
    assert.equal(await server.echo(t, undefined), 'word')
  })

  it('closes plain connections in enforcing mode', async (t) => {
    const server = await echoServer(t, { mode: 'enforcing' })
    assert.equal(await server.echo(t, CLIENT), 'word')
    assert.equal(await server.echo(t, undefined), 'closed')
  })

  it('rejects clients without a trusted certificate if one is required', async (t) => {
    const server = await echoServer(t, { clientAuth: 'require' })
    assert.equal(await server.echo(t, clientTls('client')), 'word')
    for (const client of [CLIENT, clientTls('stranger')]) {
      // under TLS 1.3 the client sees the rejection only after its side of the handshake is
      // complete
      const outcome = await server.echo(t, client).catch((error: unknown) => error)
      assert.ok(outcome === 'closed' || outcome instanceof MqError, String(outcome))
    }
  })

  it('verifies an optional certificate', async (t) => {
    const server = await echoServer(t, { clientAuth: 'optional' })
    assert.equal(await server.echo(t, clientTls('client')), 'word')
    assert.equal(await server.echo(t, CLIENT), 'word')
    assert.equal(await server.echo(t, clientTls('stranger')), 'closed')
  })

  it('does not take a resumed session without a certificate as verified', async (t) => {
    const server = await echoServer(t, { clientAuth: 'optional' })
    const open = (session?: Buffer) => {
      const socket = connectTls({ host: '127.0.0.1', port: server.port, ca, ...(session && { session }) })
      t.after(() => socket.destroy())
      socket.write('word')
      return socket
    }
    const [session] = await once(open().resume(), 'session')
    const resumed = open(session)
    await once(resumed, 'data')
    assert.deepEqual([resumed.isSessionReused(), server.accepted?.isVerified], [true, false])
  })

  it('rejects versions before TLS 1.2', async (t) => {
    const server = await echoServer(t)
    const socket = connectTls({
      host: '127.0.0.1',
      port: server.port,
      ca,
      ciphers: 'DEFAULT:@SECLEVEL=0',
      minVersion: 'TLSv1',
      maxVersion: 'TLSv1.1',
    })
    t.after(() => socket.destroy())
    const [error] = await once(socket, 'error')
    assert.match(String(error), /version|protocol/i)
  })

  it('closes a connection with an invalid handshake', async (t) => {
    const server = await echoServer(t)
    const socket = connectPlain(server.port, '127.0.0.1')
    await once(socket, 'connect')
    socket.on('error', () => undefined)
    socket.write(Buffer.from([0x16, 0x03, 0x01, 0xff, 0xff, ...Buffer.from('x'.repeat(600))]))
    socket.resume()
    await once(socket, 'close')
    assert.deepEqual(server.logged, ['connection closed: TLS handshake failed'])
    // the server still accepts connections, and `closed` was called for the first one
    assert.equal(await server.echo(t, CLIENT), 'word')
    assert.equal(server.open, 1)
  })

  it('uses changed credentials for new connections', async (t) => {
    const tls = { credentials: SERVER }
    const server = await echoServer(t, tls)
    const nameOf = async (): Promise<unknown> => {
      const socket = connectTls({ host: '127.0.0.1', port: server.port, ca })
      t.after(() => socket.destroy())
      await once(socket, 'secureConnect')
      return socket.getPeerCertificate().subject.CN
    }
    assert.equal(await nameOf(), 'TernMQ test server')
    tls.credentials = {
      ...SERVER,
      certificate: testPem('server-2.pem'),
      privateKey: testPem('server-2.key'),
    }
    assert.equal(await nameOf(), 'TernMQ second test server')
  })
})

describe('TLS of outgoing connections', () => {
  it('rejects a server without a trusted certificate, unless verification is off', async (t) => {
    const server = await echoServer(t)
    const doubting: ClientTls = { verifiesServer: true, credentials: { trusted: testPem('other-ca.pem') } }
    await assert.rejects(server.echo(t, doubting), { kind: 'connectionLost' })
    assert.equal(await server.echo(t, { ...doubting, verifiesServer: false }), 'word')
  })

  it('rejects a server whose certificate has another name', async (t) => {
    const server = await echoServer(t)
    assert.equal(await server.echo(t, CLIENT, 'localhost'), 'word')
    await assert.rejects(server.echo(t, { ...CLIENT, serverName: 'broker.example' }), {
      kind: 'connectionLost',
    })
    assert.equal(await server.echo(t, { ...CLIENT, serverName: 'localhost' }), 'word')
  })

  it('accept the own certificate of the process on this machine under every name, and no other one', async (t) => {
    const certificate = testPem('broker.pem')
    const server = await echoServer(t, { credentials: { certificate, privateKey: testPem('broker.key') } })
    const client = { verifiesServer: true, credentials: { trusted: certificate } }
    assert.equal(await server.echo(t, { ...client, ownCertificate: certificate }), 'word')
    for (const ownCertificate of [undefined, testPem('server.pem')])
      await assert.rejects(server.echo(t, { ...client, ownCertificate }), /ERR_TLS_CERT_ALTNAME_INVALID/)
    // the name is not everything: the certificate must be trusted too
    const doubting = { ...client, credentials: { trusted: ca } }
    await assert.rejects(server.echo(t, { ...doubting, ownCertificate: certificate }), {
      kind: 'connectionLost',
    })
  })

  it('decrypts an encrypted key, and reports when it cannot', () => {
    const credentials = {
      certificate: testPem('server.pem'),
      privateKey: testPem('server-encrypted.key'),
      passphrase: 'test-only',
    }
    assert.ok(new EchoServer({ credentials }))
    assert.throws(() => new EchoServer({ credentials: { ...credentials, passphrase: 'wrong' } }), {
      kind: 'badSetting',
    })
    assert.throws(
      () => new EchoServer({ credentials: { ...SERVER, privateKey: testPem('client.key') } }),
      /key values mismatch/,
    )
  })
})
