import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { connect as connectTls } from 'node:tls'
import type { Connection, NetSecurity } from '../../host.ts'
import { testPem } from '../test-kit/test-pem.ts'
import { RealNet } from './real-net.ts'

const HEADER = 'PROXY TCP4 203.0.113.7 10.0.0.1 4000 10911\r\n'
const CLIENT = { host: '203.0.113.7', port: 4000 }

const credentials = { certificate: testPem('server.pem'), privateKey: testPem('server.key') }
const enforcing = { mode: 'enforcing', clientAuth: 'none', credentials } as const

/** A server that sends back what it gets. */
async function echoing(t: TestContext, security: NetSecurity, use?: 'clients') {
  const [accepted, warnings]: [Connection[], string[]] = [[], []]
  const log = { debug() {}, info() {}, error() {}, warn: (_: object, text: string) => warnings.push(text) }
  const serve = (connection: Connection): void => {
    accepted.push(connection)
    t.after(() => connection.destroy())
    connection.start({ data: (chunk) => connection.write(Buffer.from(chunk)), drained() {}, closed() {} })
  }
  const listener = await new RealNet(log, security).listen({ host: '127.0.0.1', port: 0 }, serve, use)
  t.after(() => listener.close())
  const open = async (first: string): Promise<Socket> => {
    const socket = connect(listener.endpoint).on('error', () => socket.destroy())
    t.after(() => socket.destroy())
    await once(socket, 'connect')
    socket.write(first)
    return socket
  }
  return { accepted, listener, log, open, warnings }
}

const echoOf = async (socket: Socket): Promise<string> => String(await once(socket, 'data'))
const closed = (socket: Socket): Promise<unknown> =>
  new Promise((done) => socket.resume().once('close', done))

describe('a port behind a load balancer', () => {
  const listed = { isProxy: () => true }

  it('serves connections with a header in pieces, and without one', async (t) => {
    const { accepted, open } = await echoing(t, listed, 'clients')
    const proxied = await open(HEADER.slice(0, 9))
    const direct = await open('plain')
    assert.equal(await echoOf(direct), 'plain')
    proxied.write(`${HEADER.slice(9)}rest`)
    assert.equal(await echoOf(proxied), 'rest')
    assert.deepEqual(
      accepted.map(({ remote }) => remote),
      [{ host: '127.0.0.1', port: direct.localPort }, CLIENT],
    )
  })

  it('reads the header before TLS', async (t) => {
    const { accepted, open } = await echoing(t, { ...listed, server: enforcing }, 'clients')
    const socket = connectTls({ socket: await open(HEADER), host: '127.0.0.1', ca: testPem('ca.pem') })
    socket.write('secret')
    assert.equal(await echoOf(socket), 'secret')
    assert.deepEqual(accepted[0]?.remote, CLIENT)
    await closed(await open(`${HEADER}plain`))
  })

  it('never shows a loopback address, or its own', async (t) => {
    const { accepted, open } = await echoing(t, listed, 'clients')
    const clients = [
      'TCP4 127.0.0.1 127.0.0.1 1 2',
      'TCP6 0::1 ::1 1 2',
      'TCP6 ::ffff:127.0.0.9 ::1 1 2',
      'UNKNOWN',
    ]
    for (const client of clients) await echoOf(await open(`PROXY ${client}\r\nx`))
    assert.deepEqual(
      accepted.map(({ local, remote }) => [remote.host, local.host]),
      clients.map(() => ['0.0.0.0', '']),
    )
  })

  it('does not serve a health check that has ended before it is accepted', async (t) => {
    const { accepted, listener, open } = await echoing(
      t,
      { isProxy: (host) => host === '127.0.0.1' },
      'clients',
    )
    const check = `const socket = net.connect(${listener.endpoint.port}, '127.0.0.1', () =>
      socket.write(${JSON.stringify(HEADER)}, () => socket.resetAndDestroy()))`
    execFileSync(process.execPath, ['-e', check])
    await echoOf(await open('next'))
    assert.deepEqual(
      accepted.filter(({ remote }) => remote.host === ''),
      [],
    )
  })

  it('reads no header from other addresses, or at a port for brokers', async (t) => {
    for (const { open } of [await echoing(t, { isProxy: () => false }, 'clients'), await echoing(t, listed)])
      assert.equal(await echoOf(await open(HEADER)), HEADER)
    const { open, warnings } = await echoing(t, { server: enforcing }, 'clients')
    await closed(await open(HEADER))
    assert.match(warnings.join(), /proxyProtocolAddresses/)
  })

  it('closes connections whose header is wrong or late, and serves silent ones', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { open, warnings } = await echoing(t, listed, 'clients')
    const [late, silent] = [await open('PROXY TCP4'), await open('')]
    await closed(await open('PROXY nothing\r\n'))
    t.mock.timers.tick(5000)
    await closed(late)
    // the second line with the same text within a second is only counted
    assert.equal(warnings.length, 1)
    silent.write('at last')
    assert.equal(await echoOf(silent), 'at last')
  })
})

describe('a port that enforces TLS', () => {
  it('serves plain connections of siblings, and of no process with another secret', async (t) => {
    const { listener, log } = await echoing(t, {
      server: { ...enforcing, siblings: { secret: 'a', ports: [] } },
    })
    const outcomeWith = async (secret: string, port: number): Promise<string> => {
      const net = new RealNet(log, { server: { ...enforcing, siblings: { secret, ports: [port] } } })
      const connection = await net.connect(listener.endpoint, 20_000)
      t.after(() => connection.destroy())
      connection.write(Buffer.from('hello'))
      return new Promise((done) =>
        connection.start({
          data: (chunk) => done(String(chunk)),
          drained() {},
          closed: () => done('closed'),
        }),
      )
    }
    const { port } = listener.endpoint
    assert.equal(await outcomeWith('a', port), 'hello')
    assert.equal(await outcomeWith('b', port), 'closed')
    assert.equal(await outcomeWith('a', port + 1), 'closed')
  })
})
