import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Broker } from '#ternmq/broker/broker.ts'
import { asOlderSettings } from '#ternmq/broker/test-kit/older-settings.ts'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'
import { lagsOf } from '#ternmq/monitoring/consumer-lags.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const QUEUE = { topic: 'events', queueId: 1 }

it('commands count retained records for the groups of Kafka clients', async (t) => {
  const settings = { mappedFileSizeCommitLog: '65536', fileReservedTime: '0' }
  const test = await TestSystem.start(t, { settings })
  const cli = new TestCli(test)
  const broker = (): Broker => test.broker ?? assert.fail()
  const commit = (offset: number): void =>
    broker().feature(kafkaState).kafkaOffsets.commit('kafka', QUEUE, { offset, metadata: '' })
  const put = (value: string): void =>
    void putRecord(broker(), queueOf(broker(), 'events', 1), { key: 'k', value })
  await cli.json('topic', 'create', 'events', '--queues', '2')
  broker().topics.put(topicConfig('filler', {}))
  broker().policies.set('events', new Map([['retention.ms', '-1']]))
  asOlderSettings(broker())
  for (let i = 0; i < 6; i++) put('early')
  // all messages of one turn get one store time, however far the wall clock has advanced
  const earlyMs = broker().store.nextStoreTimestampMs
  await until(() => broker().store.nextStoreTimestampMs > earlyMs + 5)
  const betweenMs = broker().store.nextStoreTimestampMs - 2
  for (let i = 0; i < 4; i++) put('late')
  for (let i = 0; i < 6; i++)
    putRecord(broker(), queueOf(broker(), 'filler'), { key: undefined, value: 'x'.repeat(40_000) })
  for (const group of ['kafka', 'rocket']) await cli.json('group', 'create', group)
  commit(3)
  broker().queries.commit('rocket', QUEUE, 3)
  // a stop writes the checkpoint without which no file is deleted
  await test.stopBroker()
  await test.startBroker()
  await until(
    async () => {
      await broker().store.deleteExpired()
      return broker().queries.min(QUEUE) === 10
    },
    { withinMs: 30_000 },
  )

  await t.test('in the lag', async () => {
    const lags = await lagsOf(broker())
    for (const [group, lag] of [
      ['kafka', 7],
      ['rocket', 0],
    ] as const) {
      const ofMetrics = lags.find((each) => each.group === group)
      assert.deepEqual([ofMetrics?.behind, Boolean(ofMetrics?.latencyMs)], [lag, lag > 0])
      for (const verb of ['queues', 'progress']) {
        const rows = await cli.json<{ queue: number; topic: string; lag: number; lagSeconds: number }[]>(
          'group',
          verb,
          group,
        )
        const row = rows.find(({ queue, topic }) => topic === 'events' && queue === 1)
        assert.equal(row?.lag, lag, `${verb} ${group}`)
        if (verb === 'queues') assert.equal(typeof row?.lagSeconds, 'number')
      }
    }
  })

  await t.test('before a deletion', async () => {
    cli.isTerminal = true
    await cli.run('topic', 'delete', 'events')
    assert.match(cli.question, /Lost: 0 messages, and up to 10 retained records .*Unread: 7 by kafka\./)
    await cli.run('group', 'delete', 'kafka')
    assert.match(cli.question, /Left in its topics: 7 unread messages/)
    cli.isTerminal = false
  })

  await t.test('in a rescue, which would skip them', async () => {
    for (const flags of [['--dry-run'], []]) {
      const { error, exitCode } = await cli.run('group', 'rescue', 'kafka', 'events', ...flags)
      assert.notEqual(exitCode, 0)
      assert.match(error, /has not read the retained records of events in queue 1 .* up to offset 10/)
    }
    assert.equal(broker().offsets.find('kafka', 'events')?.get(1), 3)
    const { error, exitCode } = await cli.run('group', 'rescue', 'rocket', 'events', '--dry-run')
    assert.equal(exitCode, 0)
    assert.match(error, /events-rescue does not get these Kafka settings of events: retention.ms\./)
  })

  await t.test('also for a group that a copy or a reset has moved to them', async () => {
    for (const [group, lag, ...words] of [
      ['copy', 7, 'offset', 'clone', 'kafka', 'copy', 'events'],
      ['new', 10, 'offset', 'reset', 'new', 'events', '--to', 'earliest'],
    ] as const) {
      await cli.json('group', 'create', group)
      await cli.json(...words)
      assert.equal((await lagsOf(broker())).find((each) => each.group === group)?.behind, lag)
      assert.match(
        (await cli.run('group', 'rescue', group, 'events')).error,
        /has not read the retained records/,
      )
      await cli.json('offset', 'reset', group, 'events', '--to', 'latest')
    }
  })

  await t.test('in a reset and its preview', async () => {
    for (const [group, now, ...target] of [
      ['kafka', 0, '--to', 'earliest'],
      ['kafka', 6, '--to', new Date(betweenMs).toISOString()],
      ['kafka', 10, '--to', 'latest'],
      ['kafka', 2, '--queue', '1', '--offset', '2'],
    ] as const)
      for (const flags of [['--preview'], []]) {
        const words = ['offset', 'reset', group, 'events', ...target, ...flags]
        const rows = await cli.json<{ queue: number; now: number }[]>(...words)
        assert.equal(rows.find(({ queue }) => queue === 1)?.now, now, words.join(' '))
      }
  })

  await t.test('but not in a reset of a group with RocketMQ consumers', async () => {
    const consumer = (await test.client()).consumer({ group: 'running', topic: 'events' })
    void consumer.run(() => {})
    await until(() => broker().clients.consumerGroup('running') !== undefined)
    const rows = await cli.json<{ queue: number; now: number }[]>(
      ...['offset', 'reset', 'running', 'events', '--to', 'earliest', '--preview'],
    )
    await consumer.close()
    assert.equal(rows.find(({ queue }) => queue === 1)?.now, 10)
  })

  await t.test('when a topic gets fewer queues', async () => {
    const openAfter = async (queues: string): Promise<number> => {
      await cli.json('topic', 'create', 'events', '--queues', queues)
      return broker().topics.require('events').readQueueNums
    }
    commit(3)
    broker().offsets.reset('rocket', 'events', 1, 3)
    assert.equal(await openAfter('1'), 2)
    await openAfter('2')
    commit(10)
    assert.equal(await openAfter('1'), 1)
    await cli.json('offset', 'reset', 'kafka', 'events', '--to', 'earliest')
    assert.equal(broker().topics.require('events').readQueueNums, 2)
  })
})

it('a reset moves a Kafka group no further back than its partition begins', async (t) => {
  const test = await TestSystem.start(t)
  const cli = new TestCli(test)
  const broker = test.broker ?? assert.fail()
  await cli.json('topic', 'create', 'events', '--queues', '2')
  for (let i = 0; i < 10; i++) putRecord(broker, queueOf(broker, 'events', 1), { key: 'k', value: 'v' })
  await until(() => broker.queries.max(QUEUE) === 10)
  for (const group of ['kafka', 'rocket']) await cli.json('group', 'create', group)
  broker.feature(kafkaState).kafkaOffsets.commit('kafka', QUEUE, { offset: 10, metadata: '' })
  asOlderSettings(broker)
  broker.retained.starts.raise('events', new Map([[1, 4]]))

  for (const [group, now, to] of [
    ['kafka', 4, 'earliest'],
    ['kafka', 4, '2020-01-01T00:00:00Z'],
    ['rocket', 0, 'earliest'],
  ] as const)
    for (const flags of [['--preview'], []]) {
      const words = ['offset', 'reset', group, 'events', '--to', to, ...flags]
      const rows = await cli.json<{ queue: number; now: number }[]>(...words)
      assert.equal(rows.find(({ queue }) => queue === 1)?.now, now, words.join(' '))
    }
  // Kafka clients may take this group over
  assert.equal(broker.feature(kafkaState).kafkaOffsets.committed('rocket', QUEUE)?.offset, 4)
  const { error } = await cli.run('offset', 'reset', 'kafka', 'events', '--queue', '1', '--offset', '3')
  assert.match(error, /offset must be from 4 to 10/)
})
