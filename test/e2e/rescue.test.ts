import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { callOf } from '#ternmq/admin/calls/call.ts'
import { callVerb } from '#ternmq/admin/calls/call-verb.ts'
import { DIALECTS } from '#ternmq/server/dialects.ts'
import { loadModuleTools } from '#ternmq/server/offers.ts'
import { offerNamed } from '#ternmq/server/test-kit/test-requests.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

/** Without delays, so that the tests do not have to wait. */
const NO_DELAY = { messageDelayLevel: '0s 0s 0s 0s 0s' }

interface Redriven {
  readonly matched: number
  readonly redriven: number
  readonly skipped: number
  readonly failed: number
}

/** A system with dead letters `m0` to `m4` of the group `billing`, with the keys `k0` to `k4`. */
async function withDeadLetters(
  t: Parameters<typeof TestSystem.start>[0],
): Promise<{ system: TestSystem; cli: TestCli }> {
  const system = await TestSystem.start(t, { settings: NO_DELAY })
  const client = await system.client()
  const producer = client.producer()
  for (let i = 0; i < 5; i++) await producer.send({ topic: 'orders', body: `m${i}`, keys: `k${i}`, tag: 'A' })
  const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest', retriesMax: 1 })
  void consumer.run(() => {
    throw new Error('it cannot be handled')
  })
  await until(() => (system.broker?.topics.get('%DLQ%billing')?.queues.queues[0]?.maxOffset ?? 0) === 5)
  await consumer.close()
  await untilTopic(client, '%DLQ%billing')
  return { system, cli: new TestCli(system) }
}

describe('a redrive and a rescue', () => {
  it('report their progress, end when they are interrupted, and continue in the next run', async (t) => {
    const { system, cli } = await withDeadLetters(t)
    const client = await system.client()
    await cli.json('group', 'create', 'audit')
    const runs = [
      ['dlq redrive', { group: 'billing' }, '%RETRY%billing'],
      ['group rescue', { group: 'audit', topic: 'orders', queues: 2 }, 'orders-rescue'],
    ] as const
    for (const [words, options, target] of runs) {
      const stored = (): number =>
        (system.broker?.topics.get(target)?.queues.queues ?? []).reduce(
          (sum, queue) => sum + (queue?.maxOffset ?? 0),
          0,
        )
      const before = stored()
      const run = async (more: object, stopAt: number): Promise<string[]> => {
        const [stop, steps] = [new AbortController(), [] as string[]]
        await callVerb(callOf(offerNamed(words) ?? assert.fail(), { ...options, ...more }), {
          ...{
            client,
            user: undefined,
            dialects: DIALECTS,
            modules: loadModuleTools,
            clock: cli.clock,
            signal: stop.signal,
            reach: async () => undefined,
          },
          onEvent: (event) => {
            if (event.type === 'progress') steps.push(`${event.done}/${event.total}`)
            if (event.type === 'progress' && event.done === stopAt) stop.abort()
          },
        })
        return steps
      }
      assert.deepEqual(await run({ rate: 10 }, 2), ['0/5', '1/5', '2/5'], words)
      assert.equal(stored() - before, 2)
      assert.match((await run({}, -1)).at(-1) ?? '', /^(\d)\/\1$/)
      assert.equal(stored() - before, 5)
    }
  })
})

describe('dead letters', () => {
  it('are sent to their group again, once each and only those that match [sweep]', async (t) => {
    const { system, cli } = await withDeadLetters(t)
    const listed = await cli.json<{ origin: string; keys: string }[]>('dlq', 'list', 'billing')
    assert.deepEqual(listed.map(({ origin, keys }) => `${origin} ${keys}`).sort(), [
      'orders k0',
      'orders k1',
      'orders k2',
      'orders k3',
      'orders k4',
    ])
    const run = (...words: string[]): Promise<Redriven> => cli.json('dlq', 'redrive', 'billing', ...words)
    const dry = await cli.run('dlq', 'redrive', 'billing', '--dry-run')
    assert.match(dry.out, /matched +5/)
    assert.deepEqual(await run('--key', 'k2'), { matched: 1, redriven: 1, skipped: 0, failed: 0 })
    assert.deepEqual(await run('--key', 'k2'), { matched: 1, redriven: 0, skipped: 1, failed: 0 })
    const again = await cli.run('dlq', 'redrive', 'billing', '--dry-run')
    assert.match(again.out, /\(redriven\) \[A k2\].*matched +5\s+wouldSend +4\s+redriven +0\s+skipped +1/s)
    type Letter = { keys: string; offset: number; isRedriven: boolean }
    const letters = await cli.json<Letter[]>('dlq', 'list', 'billing', '--newest-first')
    assert.deepEqual(
      letters.map(({ offset }) => offset),
      [4, 3, 2, 1, 0],
    )
    assert.deepEqual(
      letters.filter(({ isRedriven }) => isRedriven).map(({ keys }) => keys),
      ['k2'],
    )
    assert.deepEqual(await run('--to', 'now-1h'), { matched: 0, redriven: 0, skipped: 0, failed: 0 })
    // like a run that was interrupted: the second one sends the rest
    const [some, rest] = [await run('--max', '3'), await run('--rate', '1000')]
    assert.equal(some.redriven, 3)
    assert.equal(rest.matched, 5)
    assert.equal(1 + some.redriven + rest.redriven, 5)
    const got: string[] = []
    const client = await system.client()
    const consumer = client.consumer({ group: 'billing', topic: 'orders' })
    void consumer.run(({ topic, body, tag, properties, reconsumeTimes }) => {
      got.push([topic, body, tag, properties.get('COPIED_TIMES'), reconsumeTimes].join(' '))
    })
    await until(() => got.length === 5)
    assert.deepEqual(
      got.sort(),
      ['m0', 'm1', 'm2', 'm3', 'm4'].map((body) => `orders ${body} A 1 0`),
    )
  })

  it('are sent to their original topic, or by id', async (t) => {
    const { system, cli } = await withDeadLetters(t)
    const [first] = await cli.json<{ id: string; body: string }[]>('dlq', 'list', 'billing')
    const words = ['dlq', 'redrive', 'billing', '--target', 'origin', '--id', first?.id ?? '']
    assert.equal((await cli.json<Redriven>(...words)).redriven, 1)
    const orders = system.broker?.topics.get('orders')
    assert.equal(
      orders?.queues.queues.reduce((sum, queue) => sum + (queue?.maxOffset ?? 0), 0),
      6,
    )
    assert.equal((await cli.json<Redriven>(...words, '--again')).redriven, 1, 'sends them again if requested')
  })

  it('are listed and sent although one has no origin, which is named', async (t) => {
    const { system, cli } = await withDeadLetters(t)
    const producer = (await system.client()).producer()
    const properties = { large: 'x'.repeat(32_620) }
    const { messageId } = await producer.send({ topic: '%DLQ%billing', body: 'large', properties })
    const listed = await cli.json<{ origin: string }[]>('dlq', 'list', 'billing')
    assert.deepEqual(
      listed.map(({ origin }) => origin),
      [...Array(5).fill('orders'), '(unknown)'],
    )
    const { out, error } = await cli.run('dlq', 'redrive', 'billing', '--target', 'origin')
    assert.ok(out.includes(`Could not send ${messageId} to its first topic`), out)
    assert.match(out, /redriven +5/)
    assert.match(error, /1 dead letter could not be sent. Another run cannot help 1 of them/)
    assert.doesNotMatch(error, /Run the command again/)
  })

  it('are counted as failed if their topic does not exist', async (t) => {
    const { system, cli } = await withDeadLetters(t)
    system.broker?.deletions.deleteTopic('orders')
    const { out } = await cli.run('dlq', 'redrive', 'billing', '--target', 'origin')
    assert.match(out, /Could not send \S+ to orders/)
    assert.match(out, /failed +5/)
  })
})

describe('a backlog', () => {
  it('is moved to a topic with more queues, and the offset of the group is updated [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const client = await system.client()
    await cli.run('topic', 'create', 'orders', '--queues', '1')
    await untilTopic(client, 'orders')
    const producer = client.producer()
    await Promise.all(
      Array.from({ length: 300 }, (_, i) => producer.send({ topic: 'orders', body: `m${i}` })),
    )
    system.broker?.groups.getOrCreate('billing')
    const offsets = system.broker?.offsets.of('billing', 'orders')
    offsets?.commit(0, 50)
    const rescue = (
      ...words: string[]
    ): Promise<{ from: number; to: number; moved: number; skipped: number }[]> =>
      cli.json('group', 'rescue', 'billing', 'orders', '--queues', '8', ...words)
    assert.equal(
      (await cli.json<{ messages: number }[]>('group', 'rescue', 'billing', 'orders', '--dry-run'))[0]
        ?.messages,
      250,
    )
    const [row] = await rescue()
    assert.deepEqual([row?.from, row?.to, row?.moved, row?.skipped], [50, 300, 250, 0])
    assert.equal(offsets?.get(0), 300)
    const wide = system.broker?.topics.get('orders-rescue')
    const counts = wide?.queues.queues.map((queue) => queue?.maxOffset ?? 0) ?? []
    assert.equal(counts.length, 8)
    assert.equal(
      counts.reduce((sum, count) => sum + count),
      250,
    )
    assert.ok(Math.min(...counts) >= 31, counts.join())
    // like a run that was interrupted before its last commit: no message is moved again
    offsets?.commit(0, 290)
    const inTarget = system.broker?.offsets.of('billing', 'orders-rescue')
    inTarget?.commit(7, 3)
    const [again] = await rescue()
    // a consumer that starts at the end must not skip the moved messages
    assert.deepEqual(
      counts.map((_, queueId) => inTarget?.get(queueId)),
      [0, 0, 0, 0, 0, 0, 0, 3],
    )
    assert.deepEqual([again?.moved, again?.skipped], [0, 10])
  })

  it('is moved once after an offset reset that the group has not received yet [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const client = await system.client()
    await cli.run('topic', 'create', 'jobs', '--queues', '1')
    await untilTopic(client, 'jobs')
    for (let i = 0; i < 100; i++) await client.producer().send({ topic: 'jobs', body: `job-${i}` })
    await cli.run('group', 'create', 'workers')
    await cli.run('offset', 'reset', 'workers', 'jobs', '--to', 'earliest')
    const rescue = (): Promise<{ moved: number }[]> => cli.json('group', 'rescue', 'workers', 'jobs')
    assert.equal((await rescue())[0]?.moved, 100)
    assert.equal(system.broker?.offsets.find('workers', 'jobs')?.get(0), 100)
    assert.equal((await rescue())[0]?.moved, 0)
    await untilTopic(client, 'jobs-rescue')
    await cli.run('offset', 'reset', 'workers', 'jobs', '--to', 'earliest')
    assert.equal((await rescue())[0]?.moved, 0, 'messages are not moved twice')
  })

  it('is reported as consumed if it was moved before, until the offset of the new topic is reset too [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const client = await system.client()
    await cli.run('topic', 'create', 'jobs', '--queues', '2')
    await untilTopic(client, 'jobs')
    for (let i = 0; i < 20; i++) await client.producer().send({ topic: 'jobs', body: `job-${i}` })
    await cli.run('group', 'create', 'workers')
    const rescue = async (): Promise<string> =>
      (await cli.run('group', 'rescue', 'workers', 'jobs', '--queues', '8')).out
    assert.match(await rescue(), /Moved 20 messages to jobs-rescue\. Subscribe workers to that topic as well/)
    await untilTopic(client, 'jobs-rescue')
    const consume = async (): Promise<void> => {
      let count = 0
      const consumer = client.consumer({ group: 'workers', topic: 'jobs-rescue', from: 'earliest' })
      void consumer.run(() => {
        count++
      })
      await until(() => count === 20)
      await consumer.close()
    }
    await consume()
    await cli.run('offset', 'reset', 'workers', 'jobs', '--to', 'earliest')
    const again = 'ternmq offset reset workers jobs-rescue --to earliest'
    const output = await rescue()
    assert.ok(
      output.includes('has already consumed 20 of these messages in jobs-rescue') && output.includes(again),
      output,
    )
    await cli.run(...again.split(' ').slice(1))
    await cli.run('offset', 'reset', 'workers', 'jobs', '--to', 'earliest')
    assert.match(await rescue(), /All messages are already in jobs-rescue\. Subscribe workers/)
    await consume()
  })

  it('is not moved to the target of another group, nor to one with an unusable name [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    await cli.json('topic', 'create', 'orders')
    await cli.json('message', 'send', 'orders', 'm')
    for (const group of ['billing', 'audit']) await cli.json('group', 'create', group)
    const run = async (group: string, ...more: string[]) => {
      const { error, exitCode } = await cli.run('group', 'rescue', group, 'orders', ...more)
      return `${exitCode} ${error}`
    }
    for (let count = 0; count < 2; count++) assert.match(await run('billing'), /^0/)
    for (const more of [[], ['--dry-run']]) {
      assert.match(
        await run('audit', ...more),
        /^2.*billing reads orders-rescue too.*--into orders-rescue-audit/s,
      )
      assert.match(await run('audit', '--into', 'x'.repeat(250), ...more), /^2.*too long/s)
      assert.match(await run('audit', '--into', 'orders', ...more), /^2.*another topic/s)
    }
    assert.match(await run('audit', '--into', 'orders-rescue', '--dry-run'), /^0.*billing reads/s)
    assert.doesNotMatch(await run('audit', '--into', 'orders-rescue-audit'), /^[12]|billing/)
  })

  it('is not moved while the group has clients', async (t) => {
    const system = await TestSystem.start(t)
    const client = await system.client()
    await client.producer().send({ topic: 'orders', body: 'm' })
    const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' })
    void consumer.run(() => undefined)
    await until(() => (system.broker?.offsets.find('billing', 'orders')?.offsets.length ?? 0) > 0)
    const { error, exitCode } = await new TestCli(system).run('group', 'rescue', 'billing', 'orders')
    assert.equal(exitCode, 2)
    assert.match(error, /1 client of billing is connected/)
  })
})
