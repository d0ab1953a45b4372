import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeFramed } from './codec/codec.ts'
import { QueryRouteRequest } from './codec/generated/service.ts'
import { callFrames, FrameType, forStreams, opening, RawClient } from './test-kit/raw-frames.ts'
import { assertStatus, TestGrpc } from './test-kit/test-grpc.ts'

const endpoints = { addresses: [{ host: 'mq.test', port: 8081 }] }

describe('the connection of a lookup at a Raft member', () => {
  for (const code of ['OK', 'TOPIC_NOT_FOUND'] as const)
    it(`is closed after the status ${code}`, async (t) => {
      const grpc = await TestGrpc.open(t, { settings: { isRaftMember: true, autoCreateTopicEnable: false } })
      if (code === 'OK') grpc.topic('orders')
      assertStatus((await grpc.ask('QueryRoute', { topic: { name: 'orders' }, endpoints })).status, code)
      await grpc.pass(1000)
      assert.equal(grpc.gateway.connectionCount, 0)
    })
})

describe('the lookups of one client', () => {
  const request = { topic: { name: 'orders' } }

  /** Begins calls on a new connection of the client `raw`. */
  async function lookUp(grpc: TestGrpc, count: number, windowBytes?: number): Promise<RawClient> {
    const calls = forStreams(count, (id) =>
      callFrames(id, 'QueryRoute', encodeFramed(QueryRouteRequest, request)),
    )
    const client = new RawClient(await grpc.connectPlain()).send(opening(windowBytes), calls)
    await grpc.pass(1)
    return client
  }

  function delayRoutes(grpc: TestGrpc): void {
    grpc.routesLoaded = new Promise((resolve) => void grpc.test.clock.after(2000, resolve))
  }

  it('all succeed if it has thousands of topics, and its NameServer is slow [sweep]', async (t) => {
    const grpc = await TestGrpc.open(t)
    const names = Array.from({ length: 5000 }, (_, index) => `topic${index}`)
    for (const name of names) grpc.topic(name)
    await grpc.pass(1)
    delayRoutes(grpc)
    const calls = names.map((name) => grpc.client.ask('QueryRoute', { topic: { name } }))
    for (const { status } of await grpc.settled(Promise.all(calls))) assertStatus(status, 'OK')
  })

  it('are refused while 4,096 wait on all its connections [sweep]', async (t) => {
    const grpc = await TestGrpc.open(t)
    grpc.topic('orders')
    delayRoutes(grpc)
    for (let left = 4; left > 0; left--) await lookUp(grpc, 1024)
    const statusFor = async (id: string) =>
      (await grpc.ask('QueryRoute', request, { 'x-mq-client-id': id })).status
    assertStatus(await statusFor('raw'), 'TOO_MANY_REQUESTS', /at most 4096 routes/)
    assertStatus(await statusFor('other'), 'OK')
    assertStatus(await statusFor('raw'), 'OK')
  })

  it('get large routes only as fast as it reads them [sweep]', async (t) => {
    const grpc = await TestGrpc.open(t)
    grpc.topic('orders', 'MIXED', 15_000)
    delayRoutes(grpc)
    const deaf = await lookUp(grpc, 100, 0)
    await grpc.pass(2000)
    const begun = deaf.frames.filter(({ type }) => type === FrameType.HEADERS).length
    assert.ok(begun > 0 && begun < 30, `${begun} responses`)
    assert.equal((await grpc.ask('QueryRoute', request)).messageQueues.length, 15_000)
    deaf.connection.destroy()
    await grpc.until(() => grpc.budget.memory.usedBytes === 0)
  })
})
