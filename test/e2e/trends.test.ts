import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { callOf } from '#ternmq/admin/calls/call.ts'
import { callVerb } from '#ternmq/admin/calls/call-verb.ts'
import type { ApiVerb } from '#ternmq/admin/calls/offers.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import type { Client } from '#ternmq/client/index.ts'
import { DIALECTS } from '#ternmq/server/dialects.ts'
import { loadModuleTools } from '#ternmq/server/offers.ts'
import { offerNamed } from '#ternmq/server/test-kit/test-requests.ts'
import { eventually } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

async function call(client: Client, words: string, options: Record<string, unknown> = {}) {
  const { signal } = new AbortController()
  const context = {
    client,
    user: undefined,
    dialects: DIALECTS,
    modules: loadModuleTools,
    clock: new RealClock(),
    signal,
  }
  return callVerb(callOf(offerNamed(words) as ApiVerb, options), { ...context, reach: async () => undefined })
}

describe('the history of figures (TERN_GET_TREND, TERN_GET_QUEUE_TREND)', () => {
  it('requires the rights to its subject', async (t) => {
    const system = await TestSystem.start(t, {
      isWatched: true,
      settings: { ...GUARDED, amqpListenPort: '0' },
    })
    const root = await system.client(ROOT)
    for (const topic of ['orders', 'payments']) await call(root, 'topic create', { topic, queues: 1 })
    await untilTopic(root, 'orders')
    await call(root, 'acl create-user', { username: 'shop', password: 'shop-secret' })
    await call(root, 'acl grant', { subject: 'User:shop', resources: 'Topic:orders', actions: 'Get' })
    await call(root, 'queue create', { queue: 'jobs' })
    await call(root, 'queue send', { queue: 'jobs', body: 'four' })
    await call(root, 'message send', { topic: 'orders', body: 'm' })
    const shop = await system.client({ accessKey: 'shop', secretKey: 'shop-secret' })

    const last = (await call(shop, 'topic history', { topic: 'orders' })).rows?.at(-1)
    assert.ok(Number(last?.bytes) > 0 && Number(last?.inPerSecond) > 0)
    assert.equal(last?.diskPercent, undefined)
    const queued = (await call(root, 'queue history', { queue: 'jobs' })).rows?.at(-1)
    assert.deepEqual([queued?.lag, queued?.bytes], [1, 4])
    assert.equal((await call(root, 'broker history')).rows?.at(-1)?.lag, 1)
    const refused = {
      topic: { topic: 'payments' },
      group: { group: 'g' },
      queue: { queue: 'jobs' },
      broker: {},
    }
    for (const [noun, options] of Object.entries(refused))
      await assert.rejects(call(shop, `${noun} history`, options), { kind: 'noPermission' }, noun)
    await assert.rejects(call(root, 'topic history', { topic: 'none' }), /topic none does not exist/)
  })

  it('outlasts a restart', async (t) => {
    const system = await TestSystem.start(t, { isWatched: true })
    const client = await system.client()
    await call(client, 'topic create', { topic: 'orders', queues: 1 })
    await untilTopic(client, 'orders')
    await call(client, 'message send', { topic: 'orders', body: 'm' })
    await call(client, 'broker history')
    await system.stopBroker()
    await system.startBroker()
    const after = await call(await system.client(), 'topic history', { topic: 'orders' })
    assert.ok(after.rows?.some(({ inPerSecond }) => Number(inPerSecond) > 0))
  })

  it('is off with historyBytesMax=0', async (t) => {
    const system = await TestSystem.start(t, { isWatched: true, settings: { historyBytesMax: '0' } })
    await assert.rejects(call(await system.client(), 'broker history'), { kind: 'notSupported' })
  })

  it('has the figures of a former leader, and asks followers without an error [sweep]', async (t) => {
    const group = await RaftGroup.createSteady(t, { amqpListenPort: '0' })
    for (const index of [0, 1, 2]) group.member(index).runs = { ...group.member(index).runs, hasTrends: true }
    await group.startAll()
    const client = await group.topic('orders')
    await call(client, 'message send', { topic: 'orders', body: 'm' })
    await call(client, 'queue create', { queue: 'jobs' })
    await call(client, 'queue send', { queue: 'jobs', body: 'm' })
    const check = async (): Promise<void> => {
      for (const [noun, name] of Object.entries({ topic: 'orders', queue: 'jobs' })) {
        const { rows, warnings } = await call(client, `${noun} history`, { [noun]: name })
        assert.deepEqual(warnings ?? [], [])
        assert.ok(
          rows?.some(({ inPerSecond }) => Number(inPerSecond) > 0),
          noun,
        )
      }
    }
    const checked = () =>
      eventually(() =>
        check().then(
          () => true,
          () => false,
        ),
      )
    await checked()
    await group.transfer(group.follower)
    await group.settled()
    // the former leader registers again
    await checked()
  })
})
