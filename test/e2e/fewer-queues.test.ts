import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

describe('a topic with fewer queues than before', () => {
  it('reports which messages new groups do not receive; an offset reset delivers them to one group', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    await cli.run('topic', 'create', 'grow', '--queues', '4')
    const client = await system.client()
    const producer = client.producer()
    for (let i = 0; i < 8; i++) await producer.send({ topic: 'grow', body: `${i}` })
    const bodies = new Map<string, Set<string>>()
    /** Consumes with a group until it has received this number of different messages. */
    const read = async (group: string, count: number): Promise<void> => {
      const got = bodies.get(group) ?? new Set()
      bodies.set(group, got)
      const consumer = client.consumer({ group, topic: 'grow', from: 'earliest' })
      void consumer.run(({ body }) => {
        got.add(body.toString())
      })
      await until(() => got.size === count)
      await consumer.close()
    }
    await read('first', 8)

    const { out } = await cli.run('topic', 'create', 'grow', '--queues', '2')
    assert.match(
      out,
      /queues 2 to 3 on broker-a have 4 messages, which all groups have read\. .*--read-queues 4/,
    )
    await read('late', 4)
    const reset = ['offset', 'reset', 'late', 'grow', '--to', 'earliest'] as const
    const rows = [2, 2, 2, 2].map((messages, queue) => ({ queue, now: 0, messages }))
    for (const words of [[...reset, '--preview'], reset]) {
      const moved = await cli.json<{ queue: number; now: number; messages: number }[]>(...words)
      assert.deepEqual(
        moved.map(({ queue, now, messages }) => ({ queue, now, messages })),
        rows,
      )
    }
    await read('late', 8)
  })

  it('is reported by every command that removes queues, unless they are empty', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const topics = (count: number): string =>
      JSON.stringify(
        ['grow', 'empty'].map((topicName) => ({
          topicName,
          perm: 6,
          readQueueNums: count,
          writeQueueNums: count,
        })),
      )
    cli.files.set('6.json', topics(6))
    cli.files.set('4.json', topics(4))
    cli.files.set(
      '2.yaml',
      'topics: { grow: { readQueues: 2, writeQueues: 2 }, empty: { readQueues: 2, writeQueues: 2 } }',
    )
    assert.doesNotMatch((await cli.run('topic', 'create-many', '6.json')).out, /messages/)
    const producer = (await system.client()).producer()
    for (let i = 0; i < 6; i++) await producer.send({ topic: 'grow', body: `${i}` })
    const many = await cli.run('topic', 'create-many', '4.json')
    assert.match(
      many.out,
      /\ngrow: queues 4 to 5 on broker-a still have 2 unread messages, which consumers can read/,
    )
    const applied = await cli.run('apply', '2.yaml')
    assert.match(applied.out + applied.error, /grow: queues 2 to 5 on broker-a still have 4 unread messages/)
    assert.doesNotMatch(many.out + applied.out, /empty: /)
  })
})
