import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { createConnection } from 'node:net'
import { it } from 'node:test'
import { WebSocket } from 'ws'
import { createTestBroker } from './test-broker.ts'

it('a test broker serves OpenWire and STOMP, and delivers a delayed message when its time advances', async () => {
  await using broker = await createTestBroker({ openwire: true, stomp: true })
  const openwire = createConnection(Number(new URL(broker.openwireUrl).port), '127.0.0.1')
  await once(openwire, 'connect')
  openwire.destroy()
  const socket = new WebSocket(broker.stompUrl)
  const frames = on(socket, 'message')
  const next = async (): Promise<string> => String((await frames.next()).value)
  await once(socket, 'open')
  socket.send('CONNECT\naccept-version:1.2\nheart-beat:30000,0\n\n\0SUBSCRIBE\ndestination:/queue/q\n\n\0')
  socket.send('SEND\ndestination:/queue/q\nAMQ_SCHEDULED_DELAY:3600000\nreceipt:r\n\nlate\0')
  assert.match((await next()) + (await next()), /^CONNECTED.*RECEIPT/s)
  await broker.advance('61m')
  assert.match(await next(), /^MESSAGE.*late/s)
  socket.terminate()
})
