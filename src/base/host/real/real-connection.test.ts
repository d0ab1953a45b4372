import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { SLICES_MS_PER_TURN } from '../../work-slices.ts'
import { RealConnection } from './real-connection.ts'

describe('RealConnection', () => {
  it('reports many closed sockets in order, and over several turns if that takes long', async () => {
    const end = { host: '127.0.0.1', port: 1 }
    const closed: number[] = []
    const sockets = Array.from({ length: 6 }, (_, index) => {
      const socket = new Socket()
      new RealConnection(socket, undefined, { remote: end, local: end }).start({
        data() {},
        drained() {},
        closed() {
          closed.push(index)
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, SLICES_MS_PER_TURN + 1)
        },
      })
      return socket
    })
    for (const socket of sockets) socket.emit('close')
    assert.ok(closed.length <= 2)
    while (closed.length < sockets.length) await setImmediate()
    assert.deepEqual(closed, [0, 1, 2, 3, 4, 5])
  })
})
