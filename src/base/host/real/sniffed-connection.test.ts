import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import type { Connection } from '../../host.ts'
import { testPem } from '../test-kit/test-pem.ts'
import { RealNet } from './real-net.ts'

it('a plain connection that is paused from its start keeps the order of its chunks', async (t) => {
  const credentials = { certificate: testPem('server.pem'), privateKey: testPem('server.key') }
  const log = { debug() {}, info() {}, warn() {}, error() {} }
  const net = new RealNet(log, { server: { mode: 'permissive', clientAuth: 'none', credentials } })
  let accepted: Connection | undefined
  const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    accepted = connection
    connection.start({ data: (chunk) => connection.write(Buffer.from(chunk)), drained() {}, closed() {} })
    connection.pause()
  })
  const socket = connect({ ...listener.endpoint, noDelay: true })
  t.after(() => {
    socket.destroy()
    accepted?.destroy()
    return listener.close()
  })
  await once(socket, 'connect')
  while (!accepted) await nextTurn()
  for (const text of ['one ', 'two ', 'three ']) {
    socket.write(text)
    // lets the server read each chunk by itself
    for (let turn = 0; turn < 5; turn++) await nextTurn()
  }
  accepted.resume()
  socket.end('four')
  assert.equal((await socket.toArray()).join(''), 'one two three four')
})

for (const isTls of [false, true])
  it(`a ${isTls ? 'TLS' : 'plain'} connection can be reset after its bytes were read`, async (t) => {
    if (isTls && process.version.startsWith('v20')) return t.skip('this TLS client takes a reset for an end')
    const credentials = { certificate: testPem('server.pem'), privateKey: testPem('server.key') }
    const log = { debug() {}, info() {}, warn() {}, error() {} }
    const net = new RealNet(log, { server: { mode: 'permissive', clientAuth: 'none', credentials } })
    let onClosed = (): void => undefined
    const closed = new Promise<void>((resolve) => {
      onClosed = resolve
    })
    const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
      const data = () => setImmediate(() => connection.destroy(true))
      connection.start({ data, drained() {}, closed: onClosed })
    })
    t.after(() => listener.close())
    const socket = isTls
      ? connectTls({ ...listener.endpoint, rejectUnauthorized: false })
      : connect(listener.endpoint)
    socket.write('hello')
    await assert.rejects(socket.toArray(), { code: 'ECONNRESET' })
    await closed
  })
