import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Connection } from '../../base/host.ts'
import { TestGroup } from '../test-kit/test-group.ts'

const MASTER = { host: '10.0.0.1', port: 10_912 }

interface Stranger {
  readonly connection: Connection
  isClosed: boolean
}

/** Connects from other machines, and notes which connections are closed. */
async function connect(group: TestGroup, hosts: readonly string[]): Promise<Stranger[]> {
  const connecting = hosts.map((host) => group.network.net(host).connect(MASTER, 1000))
  await group.clock.advance(500)
  return (await Promise.all(connecting)).map((connection) => {
    const stranger = { connection, isClosed: false }
    connection.start({
      data: () => undefined,
      drained: () => undefined,
      closed: () => {
        stranger.isClosed = true
      },
    })
    return stranger
  })
}

describe('a master, when a stranger connects', () => {
  it('closes the connection at once after bytes that no slave sends', async () => {
    const group = new TestGroup()
    const { master } = await group.master()
    for (const bytes of ['GET / HTTP/1.1\r\n\r\n', 'TERNMQ01\x7f\xff\xff\xff', '\x80'.repeat(1000)]) {
      const [stranger] = await connect(group, ['10.0.0.66'])
      stranger?.connection.write(Buffer.from(bytes, 'latin1'))
      await group.clock.advance(500)
      assert.ok(stranger?.isClosed, JSON.stringify(bytes.slice(0, 20)))
    }
    assert.deepEqual(master.refused, [])
  })

  it('accepts slaves during a flood of idle connections, which it closes after 10 s', async () => {
    const group = new TestGroup()
    const { test } = await group.master({ isRocketmqAllowed: () => false })
    const strangers = await connect(group, Array(300).fill('10.0.0.66'))
    await group.clock.advance(500)
    assert.equal(strangers.filter(({ isClosed }) => !isClosed).length, 100)
    const { slave, test: copy } = group.slave()
    await group.clock.advance(1000)
    assert.equal(slave.status, 'copying')
    await group.clock.advance(11_000)
    assert.ok(strangers.every(({ isClosed }) => isClosed))
    await test.send({ topic: 'orders' })
    await group.clock.advance(1000)
    assert.equal(copy.store.log.end, test.store.log.end)
  })

  it('remembers few of the slaves that it has refused, for a minute', async () => {
    const group = new TestGroup()
    const { master } = await group.master({ isRocketmqAllowed: () => false })
    const hosts = Array.from({ length: 150 }, (_, index) => `10.0.1.${index}`)
    for (const part of [hosts.slice(0, 75), hosts.slice(75)]) {
      for (const { connection } of await connect(group, part)) connection.write(Buffer.alloc(8))
      await group.clock.advance(500)
    }
    await group.clock.advance(500)
    assert.equal(master.refused.length, 100)
    assert.match(master.refused.at(-1)?.reason ?? '', /haRocketmqPeers/)
    await group.clock.advance(61_000)
    assert.deepEqual(master.refused, [])
  })
})

describe('two brokers without a secret', () => {
  it('replicate only if their connection is authenticated', async () => {
    for (const isTrusted of [false, true]) {
      const group = new TestGroup()
      await group.master({ secret: '', isTrusted: () => isTrusted })
      const { slave } = group.slave(1, { secret: '', isTrusted: () => isTrusted })
      await group.clock.advance(3000)
      assert.equal(slave.status, isTrusted ? 'copying' : 'refused')
      if (!isTrusted) assert.match(slave.refusal?.reason ?? '', /haSecret is not set/)
    }
  })
})

describe('a master that stops while it opens its port', () => {
  it('leaves the port closed', async () => {
    const group = new TestGroup()
    const { master } = await group.master()
    const port = MASTER.port + 1
    const listening = master.listen({ ...MASTER, port })
    await master.stop()
    await listening
    const stranger = group.network.net('10.0.0.66').connect({ ...MASTER, port }, 1000)
    await Promise.all([assert.rejects(stranger, /ECONNREFUSED/), group.clock.advance(1000)])
  })
})
