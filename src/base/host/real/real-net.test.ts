import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer, Server } from 'node:net'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { MqError } from '../../errors.ts'
import type { Connection } from '../../host.ts'
import { RealNet } from './real-net.ts'

/**
 * Program that listens with the shortest queue, prints its port and never accepts a connection. The
 * kernel soon stops answering connection attempts.
 */
const DEAF = `
import { createServer } from 'node:net'
const server = createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
  process.stdout.write(String(server.address().port), () =>
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000),
  )
})
`

/** Program that sends many bytes to a port as fast as it can. */
const FLOOD = `
const [port, bytes] = process.argv.slice(1).map(Number)
require('node:net').connect(port, '127.0.0.1').end(Buffer.alloc(bytes, 'a'))
`
const FLOOD_BYTES = 64 * 1024 * 1024

/** Returns the memory into which `count` connections read, at both ends. */
async function buffersOf(net: RealNet, count: number): Promise<Set<ArrayBufferLike>> {
  const buffers = new Set<ArrayBufferLike>()
  const received: Promise<void>[] = []
  const listen = (connection: Connection): void => {
    const data = (resolve: () => void) => (chunk: Buffer) => {
      buffers.add(chunk.buffer)
      resolve()
    }
    const first = (resolve: () => void) =>
      connection.start({ data: data(resolve), drained() {}, closed() {} })
    received.push(new Promise(first))
  }
  const accepted: Connection[] = []
  const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    accepted.push(connection)
    listen(connection)
    connection.write(Buffer.from('there'))
  })
  const opened = Array.from({ length: count }, () => net.connect(listener.endpoint, 5000))
  const near = await Promise.all(opened)
  for (const connection of near) {
    listen(connection)
    connection.write(Buffer.from('here'))
  }
  while (received.length < 2 * count) await setImmediate()
  await Promise.all(received)
  for (const connection of [...near, ...accepted]) connection.destroy()
  await listener.close()
  return buffers
}

describe('RealNet', () => {
  it('uses one read buffer for all connections', async () => {
    const buffers = await buffersOf(new RealNet({ debug() {}, info() {}, warn() {}, error() {} }), 3)
    assert.equal(buffers.size, 1)
  })

  it('reads once per turn from a connection that always has more [sweep]', async () => {
    const net = new RealNet({ debug() {}, info() {}, warn() {}, error() {} })
    let [received, readsInTurn, mostInTurn] = [0, 0, 0]
    const accepted: Connection[] = []
    const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
      accepted.push(connection)
      const data = (chunk: Buffer): void => {
        received += chunk.length
        mostInTurn = Math.max(mostInTurn, ++readsInTurn)
      }
      connection.start({ data, drained() {}, closed() {} })
    })
    const sender = spawn(process.execPath, ['-e', FLOOD, String(listener.endpoint.port), String(FLOOD_BYTES)])
    while (received < FLOOD_BYTES) {
      await setImmediate()
      readsInTurn = 0
    }
    await once(sender, 'exit')
    for (const connection of accepted) connection.destroy()
    await listener.close()
    assert.equal(mostInTurn, 1)
  })

  it('stops connecting after the timeout, or when its signal aborts [sweep]', {
    skip: process.platform === 'win32',
  }, async (t) => {
    const deaf = spawn(process.execPath, ['--input-type=module', '-e', DEAF])
    t.after(() => deaf.kill('SIGKILL'))
    const [port] = await once(deaf.stdout, 'data')
    const net = new RealNet({ debug() {}, info() {}, warn() {}, error() {} })
    const firstError = async (timeoutMs: number, signal?: AbortSignal): Promise<unknown> => {
      const connects = Array.from({ length: 8 }, () =>
        net.connect({ host: '127.0.0.1', port: Number(port) }, timeoutMs, signal).then(
          (connection) => connection.destroy(),
          (error) => error,
        ),
      )
      return (await Promise.all(connects)).find((result) => result !== undefined)
    }
    assert.deepEqual(
      await firstError(300),
      new MqError('timeout', `could not connect to 127.0.0.1:${port} within 300 ms`),
    )
    assert.deepEqual(
      await firstError(60_000, AbortSignal.timeout(300)),
      new MqError('connectionLost', `stopped connecting to 127.0.0.1:${port}`),
    )
  })
})

describe('a port on Windows and macOS', () => {
  it('is refused while another program serves it, as on Linux', async (t) => {
    const other = createServer((socket) => socket.destroy())
    t.after(() => other.close())
    await once(other.listen({ host: '127.0.0.1', port: 0 }), 'listening')
    const { port } = other.address() as AddressInfo
    // these systems do not report an error here
    t.mock.method(Server.prototype, 'listen', () => assert.fail('the port is not checked'))
    for (const platform of ['win32', 'darwin']) {
      for (const host of ['127.0.0.1', '0.0.0.0']) {
        const net = new RealNet({ debug() {}, info() {}, warn() {}, error() {} }, {}, platform)
        await assert.rejects(
          net.listen({ host, port }, () => undefined),
          { kind: 'portTaken', message: `port ${port} on ${host} is in use` },
        )
      }
    }
  })

  it('is used if it is free', async () => {
    const net = new RealNet({ debug() {}, info() {}, warn() {}, error() {} }, {}, 'win32')
    const first = await net.listen({ host: '127.0.0.1', port: 0 }, () => undefined)
    await first.close()
    const second = await net.listen(first.endpoint, () => undefined)
    assert.deepEqual(second.endpoint, first.endpoint)
    await second.close()
  })
})
