import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import { SessionSocket } from './session-socket.ts'

it('a session gets no bytes within the call in which it has begun to read again', async () => {
  const seen: boolean[] = []
  const socket: SessionSocket = new SessionSocket({
    write: () => undefined,
    resumed: () => void seen.push(socket.isReading),
  })
  seen.push(socket.resume().isReading)
  await once(socket, 'resume')
  seen.push(socket.pause().isReading, socket.resume().isReading)
  await once(socket.pause(), 'resume')
  assert.deepEqual(seen, [false, true, false, false, false])
})
