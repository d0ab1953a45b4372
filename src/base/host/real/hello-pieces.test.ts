import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect as openSocket, Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { connect, TLSSocket } from 'node:tls'
import { testPem } from '../test-kit/test-pem.ts'
import { RealNet } from './real-net.ts'

const credentials = { certificate: testPem('server.pem'), privateKey: testPem('server.key') }

/** Starts an echo server. @returns its address, and the sizes of the pieces that Node.js passes to its TLS sockets */
async function echoServer(t: TestContext) {
  const probe = new TLSSocket(new Socket())
  const handles: { receive(piece: Buffer): void } = Object.getPrototypeOf(Reflect.get(probe, '_handle'))
  probe.destroy()
  const { mock } = t.mock.method(handles, 'receive')
  const net = new RealNet(
    { debug() {}, info() {}, warn() {}, error() {} },
    { server: { mode: 'enforcing', clientAuth: 'none', credentials } },
  )
  const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    connection.start({ data: (chunk) => connection.write(Buffer.from(chunk)), drained() {}, closed() {} })
    t.after(() => connection.destroy())
  })
  t.after(() => listener.close())
  return { ...listener.endpoint, pieces: () => mock.calls.map((call) => call.arguments[0].length) }
}

describe('a large TLS hello', () => {
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const)
    it(`of ${maxVersion} never fills the first input buffer of Node.js`, async (t) => {
      const { host, port, pieces } = await echoServer(t)
      const ALPNProtocols = Array.from({ length: 10 }, (_, index) => String(index).repeat(250))
      const socket = connect({ host, port, maxVersion, ALPNProtocols, ca: testPem('ca.pem') })
      t.after(() => socket.destroy())
      const sent = Buffer.alloc(100_000, 'word')
      socket.write(sent)
      let received = Buffer.alloc(0)
      for await (const chunk of socket) {
        received = Buffer.concat([received, chunk])
        if (received.length >= sent.length) break
      }
      assert.ok(received.equals(sent))
      assert.ok(pieces().length >= 3 && Math.max(...pieces()) < 1024, `pieces: ${pieces()}`)
    })

  it('closes only its connection if the first piece is invalid', async (t) => {
    const { host, port, pieces } = await echoServer(t)
    const socket = openSocket({ host, port }).resume()
    socket.write(Buffer.alloc(5000, 0x16))
    await once(socket, 'close')
    assert.equal(pieces()[0], 1023)
  })
})
