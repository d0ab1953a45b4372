import assert from 'node:assert/strict'
import { it } from 'node:test'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import type { ConnectionEvents } from '../base/host.ts'
import { HeldConnection } from './held-connection.ts'

it('a held connection passes on the bytes that were under way at its pause, in their order', async () => {
  const [clock, nothing, end] = [new VirtualClock(0), () => undefined, { host: '', port: 0 }]
  const started: ConnectionEvents[] = []
  const inner = {
    ...{ local: end, remote: end, bufferedBytes: 0, write: () => true },
    ...{ pause: nothing, resume: nothing, end: nothing, destroy: nothing },
    start: (events: ConnectionEvents) => started.push(events),
  }
  const held = new HeldConnection(inner, clock)
  const read: string[] = []
  started[0]?.data(Buffer.from('a'))
  held.start({ data: (chunk) => read.push(chunk.toString()), drained: nothing, closed: nothing })
  started[0]?.data(Buffer.from('b'))
  await clock.advance(1)
  started[0]?.data(Buffer.from('c'))
  assert.equal(read.join(''), 'abc')
})
