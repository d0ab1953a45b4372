import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { endpointOf } from '../base/written/address.ts'
import { CLIENT_IP, SERVER_ADDRESS, SERVER_IP, TestEnds } from './test-kit/test-ends.ts'

const ECHO = 900

async function echoEnds(): Promise<TestEnds> {
  const ends = new TestEnds()
  ends.dispatcher.add({ [ECHO]: ({ body }) => ({ body }) })
  await ends.listen()
  return ends
}

const NEVER = 910

async function silentEnds(): Promise<TestEnds> {
  const ends = await echoEnds()
  ends.dispatcher.add({ [NEVER]: () => new Promise(() => undefined) })
  return ends
}

async function timesOut(ends: TestEnds, request: Promise<unknown>): Promise<void> {
  await assert.rejects(ends.result(request), { kind: 'timeout' })
  await ends.clock.advance(10)
}

describe('RemotingClient', () => {
  it('opens one connection per address, however many requests need it at once', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    assert.equal(client.connected(SERVER_ADDRESS), undefined)
    const requests = Array.from({ length: 20 }, () => client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    await ends.result(Promise.all(requests))
    assert.equal(ends.server.connections.size, 1)
    assert.equal(client.connected(SERVER_ADDRESS), await client.connection(SERVER_ADDRESS))
  })

  it('connects to many addresses at once without a warning of Node.js', async (t) => {
    const warn = t.mock.method(process, 'emitWarning', () => undefined)
    const ends = await echoEnds()
    const client = ends.client()
    const attempts = Array.from({ length: 20 }, (_, index) => client.connection(`${SERVER_IP}:${index + 1}`))
    await ends.result(Promise.allSettled(attempts))
    assert.deepEqual(
      warn.mock.calls.map((call) => String(call.arguments[0])),
      [],
    )
  })

  it('reconnects after a disconnect, and reports the disconnect once', async () => {
    const ends = await echoEnds()
    const lost: string[] = []
    const client = ends.client({ onClosed: (address) => lost.push(address) })
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    ends.network.reset(CLIENT_IP, SERVER_IP)
    await ends.clock.advance(100)
    assert.deepEqual(lost, [SERVER_ADDRESS])
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    assert.deepEqual(lost, [SERVER_ADDRESS])
  })

  it('uses a new connection for a request that is repeated as soon as the old one is lost', async () => {
    const ends = await silentEnds()
    const client = ends.client()
    const connection = await ends.result(client.connection(SERVER_ADDRESS))
    const body = Buffer.from('again')
    const repeated = new Promise<{ body: Buffer }>((resolve, reject) => {
      const failed = () => resolve(client.invoke(SERVER_ADDRESS, { code: ECHO, body }, 3000))
      connection.request({ code: NEVER }, 3000, { responded: reject, failed })
    })
    ends.network.reset(CLIENT_IP, SERVER_IP)
    assert.deepEqual((await ends.result(repeated)).body, body)
  })

  it('fails with connectionLost if no server listens, and tries again with the next request', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    ends.network.refuse(SERVER_IP, true)
    await assert.rejects(ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000)), {
      kind: 'connectionLost',
    })
    ends.network.refuse(SERVER_IP, false)
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
  })

  it('fails with timeout if the server does not accept the connection', async () => {
    const ends = await echoEnds()
    ends.network.partition(CLIENT_IP, SERVER_IP)
    const request = ends.client().invoke(SERVER_ADDRESS, { code: ECHO }, 60_000)
    await assert.rejects(ends.result(request), { kind: 'timeout' })
  })

  it('replaces a connection after one timeout if nothing was answered meanwhile', async () => {
    const ends = await silentEnds()
    const lost: string[] = []
    const client = ends.client({ onClosed: (address) => lost.push(address) })
    const first = await ends.result(client.connection(SERVER_ADDRESS))
    await timesOut(ends, client.invoke(SERVER_ADDRESS, { code: NEVER }, 3000))
    assert.deepEqual([lost, first.isClosed], [[SERVER_ADDRESS], true])
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
  })

  it('keeps a connection on which other requests are answered, or after a short timeout', async () => {
    const ends = await silentEnds()
    const client = ends.client()
    const first = await ends.result(client.connection(SERVER_ADDRESS))
    const slow = client.invoke(SERVER_ADDRESS, { code: NEVER }, 3000)
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    await timesOut(ends, slow)
    await timesOut(ends, client.invoke(SERVER_ADDRESS, { code: NEVER }, 1000))
    assert.equal(first.isClosed, false)
    await timesOut(ends, client.invoke(SERVER_ADDRESS, { code: NEVER }, 1000))
    assert.equal(first.isClosed, true, 'short timeouts add up')
  })

  it('can keep a replaced connection open for a while', async () => {
    const ends = await silentEnds()
    const events: string[] = []
    const client = ends.client({
      silentKeptMs: 10_000,
      onClosed: () => events.push('replaced'),
      onSilentClosed: () => events.push('closed'),
    })
    await timesOut(ends, client.invoke(SERVER_ADDRESS, { code: NEVER }, 3000))
    const second = await ends.result(client.connection(SERVER_ADDRESS))
    assert.deepEqual(events, ['replaced'])
    await ends.clock.advance(10_000)
    assert.deepEqual(events, ['replaced', 'closed'])
    assert.equal(client.connected(SERVER_ADDRESS), second)
  })

  it('sends one-way requests as soon as there is a connection', async () => {
    const ends = await echoEnds()
    const received: string[] = []
    ends.dispatcher.add({
      [ECHO + 1]: ({ body }) => {
        received.push(body.toString())
        return {}
      },
    })
    await ends.result(ends.client().sendOneway(SERVER_ADDRESS, { code: ECHO + 1, body: Buffer.from('gone') }))
    await ends.clock.advance(100)
    assert.deepEqual(received, ['gone'])
  })

  it('stops connecting when it is closed', async () => {
    const ends = await echoEnds()
    ends.network.partition(CLIENT_IP, SERVER_IP)
    const client = ends.client()
    const request = assert.rejects(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000), {
      kind: 'connectionLost',
      message: `stopped connecting to ${SERVER_ADDRESS}`,
    })
    const startMs = ends.clock.monoMs()
    await ends.result(client.close())
    await request
    assert.equal(ends.clock.monoMs(), startMs)
  })

  it('rejects requests after close, and leaves neither connections nor timers', async () => {
    const ends = await echoEnds()
    const client = ends.client()
    await ends.result(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000))
    await ends.result(client.close())
    await assert.rejects(client.invoke(SERVER_ADDRESS, { code: ECHO }, 3000), { kind: 'connectionLost' })
    await ends.clock.advance(3000)
    assert.equal(ends.server.connections.size, 0)
    void ends.server.close()
    await ends.clock.advance(10_000)
    assert.equal(ends.clock.timerCount, 0)
  })
})

describe('endpointOf', () => {
  it('parses host names, IPv4 and IPv6 addresses', () => {
    assert.deepEqual(endpointOf('broker:10911'), { host: 'broker', port: 10_911 })
    assert.deepEqual(endpointOf('10.0.0.1:1'), { host: '10.0.0.1', port: 1 })
    assert.deepEqual(endpointOf('[fd00::2]:10911'), { host: 'fd00::2', port: 10_911 })
  })

  it('rejects invalid addresses', () => {
    for (const text of [
      '',
      'broker',
      ':1',
      'broker:',
      'broker:x',
      'broker:65536',
      'broker:-1',
      'broker:1.5',
    ]) {
      assert.throws(() => endpointOf(text), { kind: 'invalidParameter' }, text)
    }
  })
})
