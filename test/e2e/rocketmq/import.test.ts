import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { Cluster } from '#ternmq/admin/cluster/cluster.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { decodeGroupReports } from '#ternmq/protocol/body/reports.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { IMPORTED } from '#ternmq/protocol/message/import-mark.ts'
import type { MessageExt } from '#ternmq/protocol/message/message-codec.ts'
import { until } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { FastClock } from '../fast-clock.ts'
import { GUARDED, ROOT } from '../guarded.ts'
import { notTakenText, numbered, Side, startPair } from '../import-pair.ts'

const HOUR_MS = 3_600_000

/** A clock whose pauses between rounds and attempts are short. */
class HastyClock extends FastClock {
  override after(ms: number, callback: () => void): ReturnType<FastClock['after']> {
    return super.after(Math.min(ms, 20), callback)
  }
}

/** All that a copy has in common with its message. */
function kept({
  body,
  bornHost,
  bornTimestamp,
  flag,
  properties,
  reconsumeTimes,
  sysFlag,
}: MessageExt): object {
  const own = [...properties].filter(([name]) => name !== IMPORTED)
  return { body, bornHost, bornTimestamp, flag, own, reconsumeTimes, sysFlag }
}

/** Calls back before a request with this code, when `before` of them have passed. */
function onNth(cli: TestCli, code: number, before: number, act: () => void): void {
  let count = 0
  cli.onRequest = (request) => {
    if (request.code === code && count++ === before) act()
  }
}

/** Lets each request with this code wait for something. */
function beforeRequests(t: TestContext, code: number, act: () => Promise<void>): void {
  const ask = Cluster.prototype.broker
  t.mock.method(
    Cluster.prototype,
    'broker',
    async function (this: Cluster, ...given: Parameters<typeof ask>) {
      if (given[1] === code) await act()
      return ask.apply(this, given)
    },
  )
}

/** Gives `orders` other messages at the same offsets. */
async function replaceOrders(side: Side, count: number): Promise<void> {
  await side.cli.json('topic', 'delete', 'orders', '--yes')
  await side.client.admin.createTopic({ topic: 'orders', queueCount: 1 })
  await side.send(numbered(count))
}

/** With the properties that client and broker add, a message has no room for the mark. */
const FULL_PROPERTY_BYTES = 32_650

/**
 * Lets the first log file of a broker with `fileReservedTime=0` expire.
 * @returns the first offset that is left in the first queue of `orders`
 */
async function expireOldest({ client, system }: Side): Promise<number> {
  // files are deleted only after a checkpoint
  await system.stopBroker()
  await system.startBroker()
  const queue = { topic: 'orders', brokerName: 'broker-a', queueId: 0 }
  await until(async () => {
    await system.broker?.store.deleteExpired()
    return (await client.admin.minOffset(queue)) > 0
  })
  return client.admin.minOffset(queue)
}

describe('ternmq import (TERN_GET_IMPORT_PROGRESS, TERN_IMPORT_DELAYS, TERN_IMPORT_OFFSETS)', () => {
  it('moves three brokers to one: each queue keeps its place, its messages and its groups', async (t) => {
    const { source, target } = await startPair(t, { target: { settings: { brokerName: 'tern' } } })
    const stopC = await source.system.addBroker('broker-c')
    await source.system.addBroker('broker-b')
    await source.cli.json('topic', 'create', 'orders', '--queues', '2', '--order', 'true')
    await source.cli.json('group', 'create', 'billing', '--retry-max', '5')
    await source.cli.json('group', 'mode', 'billing', 'orders', 'POP')
    await until(async () => (await source.client.admin.queues('orders')).length === 6)
    const producer = source.client.producer()
    for (const queue of await source.client.admin.queues('orders'))
      for (const body of ['small', 'large'.repeat(2000)])
        await producer.send(
          { topic: 'orders', body, tag: 'A', keys: 'k', properties: { für: 'ü' } },
          { queue },
        )
    await source.commit('billing', 1, { brokerName: 'broker-b', queueId: 1 })
    await source.commit('billing', 2, { brokerName: 'broker-c' })

    const counts = { topics: 1, groups: 1, messages: 12, offsets: 2 }
    for (const flags of [['--dry-run'], []]) {
      assert.equal(target.system.broker?.topics.get('orders'), undefined)
      const { topics, groups, messages, offsets, notTaken, exitCode } = await target.import(source, flags)
      assert.deepEqual(
        { topics, groups, messages, offsets, notTaken, exitCode },
        { ...counts, notTaken: [], exitCode: 0 },
      )
    }
    const [before, after] = [await source.messages(), await target.messages()]
    assert.deepEqual(
      after.map((queue) => queue.map(kept)),
      before.map((queue) => queue.map(kept)),
    )
    assert.match(
      after[3]?.[1]?.properties.get(IMPORTED) ?? '',
      new RegExp(`^broker-b 1 1 ${before[3]?.[1]?.storeTimestamp} `),
    )
    assert.deepEqual(target.offsets('billing'), [-1, -1, -1, 1, 2])
    assert.match((await target.cli.run('export')).out, /retryMax: 5[\s\S]*mode: POP/)
    assert.match((await target.cli.run('namesrv', 'get', 'ORDER_TOPIC_CONFIG', 'orders')).out, /tern:6/)
    assert.equal((await target.import(source)).messages, 0)

    await stopC()
    await until(async () => (await source.client.admin.clusterInfo()).brokerAddrTable.size === 2)
    assert.match(
      (await target.cli.run('import', source.system.namesrv)).error,
      /broker-c of the source has no running master/,
    )
  })

  it('claims no more than was chosen, and refuses a choice of nothing [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    const run = (...flags: string[]): ReturnType<TestCli['run']> =>
      target.cli.run('import', source.system.namesrv, ...flags)
    for (const option of ['--topics', '--groups'])
      for (const list of ['', ' , ']) {
        const { exitCode, error, out } = await run(option, list)
        assert.deepEqual([exitCode, out], [2, ''])
        assert.match(error, new RegExp(`${option} has no name`))
      }
    assert.match((await run('--topics', 'orders')).out, /has all messages of the chosen topics and groups/)
    assert.match((await run('--groups', 'billing')).out, /has all messages of the chosen topics and groups/)
    assert.match((await run()).out, /has all messages of the source/)
  })

  it('translates the offsets of a queue that does not begin at 0, and never moves a group back [sweep]', async (t) => {
    const settings = { mappedFileSizeCommitLog: '65536', fileReservedTime: '0' }
    const { source, target } = await startPair(t, { source: { settings } })
    const filler = numbered(40).map((name) => name.padEnd(3000))
    await source.send(filler)
    const first = await expireOldest(source)
    await source.commit('billing', 39)
    assert.equal((await target.import(source)).messages, 40 - first)
    assert.deepEqual(target.offsets('billing'), [39 - first])

    await target.commit('billing', 40 - first)
    await source.send(['late'])
    assert.match(notTakenText(await target.import(source)), /^offset billing in orders: The group is further/)
    assert.deepEqual(target.offsets('billing'), [40 - first])
    assert.deepEqual(await target.texts(), [[...filler.slice(first), 'late']])
  })

  it('reports in every later run that a message had no room for the mark [sweep]', async (t) => {
    const { source, target } = await startPair(t, { queueCount: 2 })
    const sendFull = (queueId: number): Promise<unknown> =>
      source.client
        .producer()
        .send(
          { topic: 'orders', body: 'full', properties: { filler: 'x'.repeat(FULL_PROPERTY_BYTES) } },
          { queue: { topic: 'orders', brokerName: 'broker-a', queueId } },
        )
    await source.send(['first'])
    await sendFull(0)
    await source.send(['after'])
    await sendFull(1)
    const first = await target.import(source)
    assert.deepEqual([first.state, first.messages, first.exitCode], ['partial', 2, 1])

    // the queue that ends with it is read again, in other requests than the next message
    await source.send(['late'])
    await source.send(['late'], { queueId: 1 })
    assert.equal((await target.import(source, ['--rate', '10'])).messages, 2)
    const last = await target.import(source)
    assert.deepEqual(
      [last.state, last.exitCode, last.notTaken.map(({ name }) => name)],
      ['partial', 0, ['orders broker-a/0@1', 'orders broker-a/1@0']],
    )
    assert.deepEqual(await target.texts(), [['first', 'after', 'late'], ['late']])
  })

  it('reports in every later run that messages have expired before their import [sweep]', async (t) => {
    const settings = { mappedFileSizeCommitLog: '65536', fileReservedTime: '0' }
    const { source, target } = await startPair(t, { source: { settings } })
    await source.send(['first'])
    await target.import(source)
    await source.send(numbered(40).map((name) => name.padEnd(3000)))
    await expireOldest(source)
    assert.match(
      notTakenText(await target.import(source)),
      /^messages orders broker-a\/0@1-\d+: The source no/,
    )
    const later = await target.import(source)
    assert.equal(later.state, 'partial')
    assert.match(notTakenText(later), /^messages orders broker-a\/0@1: The import has left out/)
  })

  it('continues after an interruption, a lost response, restarts and another import [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    await source.send(numbered(12))
    const [one, other] = [new TestCli(target.system), new TestCli(target.system)]
    for (const cli of [one, other, target.cli]) cli.clock = new HastyClock()
    const slowly = ['--rate', '20']

    onNth(one, RequestCode.TERN_IMPORT_MESSAGES, 1, () => one.interruption.abort())
    const interrupted = await target.import(source, slowly, one)
    assert.deepEqual([interrupted.state, interrupted.messages, interrupted.exitCode], ['interrupted', 4, 1])

    let restarted: Promise<void> | undefined
    onNth(other, RequestCode.TERN_IMPORT_MESSAGES, 1, () => {
      restarted = (async () => {
        for (const { system } of [target, source]) await system.stopBroker()
        for (const { system } of [target, source]) await system.startBroker()
      })()
    })
    assert.equal((await target.import(source, slowly, other)).state, 'complete')
    await restarted
    assert.deepEqual(await target.texts(), [numbered(12)])

    await source.send(numbered(60, 12))
    let second: ReturnType<Side['import']> | undefined
    onNth(other, RequestCode.TERN_IMPORT_MESSAGES, 1, () => {
      onNth(target.cli, RequestCode.TERN_IMPORT_MESSAGES, 0, () => {
        throw new ClientError('timeout', 'no response in time')
      })
      second = target.import(source)
    })
    const first = await target.import(source, ['--rate', '10'], other)
    assert.match(`${first.state} ${(await second)?.state}`, /^(replaced|complete) complete$/)
    assert.deepEqual(await target.texts(), [numbered(72)])
  })

  it('follows the source, with its new topics, and shows when it has caught up', async (t) => {
    const { source, target } = await startPair(t)
    target.cli.clock = new HastyClock()
    const following = target.cli.run('import', source.system.namesrv, '--follow')
    await source.send(['a', 'b'])
    await source.commit('billing', 1)
    await source.client.admin.createTopic({ topic: 'later', queueCount: 1 })
    await source.send(['c'], { topic: 'later' })
    await until(
      async () => (await target.texts('later')).flat().length === 1 && target.offsets('billing')?.[0] === 1,
    )
    onNth(target.cli, RequestCode.GET_ALL_CONSUMER_OFFSET, 2, () => target.cli.interruption.abort())
    const { out, exitCode } = await following
    assert.match(
      out,
      /Caught up; the source gets no messages[\s\S]*Imported 2 topics, 1 group, .* 3 messages/,
    )
    assert.equal(exitCode, 0)
  })

  it('fails if --follow is ended while a server does not respond', async (t) => {
    const { source, target } = await startPair(t)
    target.cli.clock = new HastyClock()
    let rounds = 0
    beforeRequests(t, RequestCode.GET_ALL_CONSUMER_OFFSET, async () => {
      if (++rounds === 8) target.cli.interruption.abort()
      if (rounds > 5) throw new ClientError('timeout', 'no response in time')
    })
    const { out, error, exitCode } = await target.cli.run('import', source.system.namesrv, '--follow')
    assert.match(out, /Caught up/)
    assert.match(error, /Interrupted\. The same command continues/)
    assert.equal(exitCode, 1)
  })

  it('takes retries, dead letters and delays, which arrive once although the source delivers them too [sweep]', async (t) => {
    const [sourceClock, targetClock] = [new FastClock(), new FastClock()]
    const settings = {
      messageDelayLevel: '1h 1h 1h',
      recallMessageEnable: 'true',
      timerRollWindowSlot: '2400',
    }
    const { source, target } = await startPair(t, {
      source: { clock: sourceClock, settings },
      target: { clock: targetClock },
    })
    const producer = source.client.producer()
    await source.send(['again', 'dead'])
    await producer.send({ topic: 'orders', body: 'level', delayLevel: 1 })
    await producer.send({ topic: 'orders', body: 'span', delayMs: HOUR_MS })
    const recalled = []
    for (const body of ['recalled', 'recalled later'])
      recalled.push(await producer.send({ topic: 'orders', body, delayMs: HOUR_MS }))
    await producer.recall('orders', recalled[0]?.recallHandle ?? '')
    const { broker } = source.system
    for (const [index, { commitLogOffset }] of (await source.messages()).flat().entries()) {
      const back = {
        group: 'billing',
        physicalOffset: commitLogOffset,
        reconsumeTimesMax: 5,
        isUnitMode: false,
      }
      await broker?.feature(rocketmqModel).retry.sendBack({ ...back, delayLevel: index === 0 ? 0 : -1 })
    }
    await source.commit('billing', 2)

    const consumer = source.client.consumer({ group: 'billing', topic: 'orders' })
    void consumer.run(() => undefined)
    await until(() => broker?.clients.consumerGroup('billing')?.isEmpty === false)
    const early = await target.import(source)
    assert.match(notTakenText(early), /^delays 4 messages on broker-a: They stay .* consumers \(billing\)/)
    assert.deepEqual([early.state, early.delays], ['moving', 0])
    await consumer.close()
    assert.equal((await target.import(source)).delays, 4)
    assert.equal((await target.cli.json<unknown[]>('delay', 'list')).length, 4)

    await producer.recall('orders', recalled[1]?.recallHandle ?? '')
    const timerEnd = (): number => broker?.queries.max({ topic: 'rmq_sys_wheel_timer', queueId: 0 }) ?? 0
    const unrolled = timerEnd()
    sourceClock.aheadMs = 0.7 * HOUR_MS
    await until(() => timerEnd() >= 2 * unrolled)
    assert.equal((await target.import(source)).delays, 1, 'only the recall is new')

    sourceClock.aheadMs = targetClock.aheadMs = 1.1 * HOUR_MS
    for (const side of [source, target])
      await until(
        async () =>
          (await side.texts()).flat().length >= 4 && (await side.texts('%RETRY%billing')).flat().length > 0,
      )
    const last = await target.import(source)
    assert.deepEqual([last.messages, last.delays, last.state], [0, 0, 'complete'])
    assert.deepEqual((await target.texts()).flat().sort(), ['again', 'dead', 'level', 'span'])
    assert.deepEqual(
      (await target.messages('%RETRY%billing')).flat().map(({ reconsumeTimes }) => reconsumeTimes),
      [1],
    )
    assert.deepEqual(await target.texts('%DLQ%billing'), [['dead']])
  })

  it('brings the delays back that were deleted with their topic at the target, and no others [sweep]', async (t) => {
    const clock = new FastClock()
    const { source, target } = await startPair(t, { source: { clock }, target: { clock } })
    for (const [index, body] of ['deleted', 'next', 'waiting'].entries())
      await source.client.producer().send({ topic: 'orders', body, delayMs: (index + 1) * HOUR_MS })
    assert.equal((await target.import(source)).delays, 3)
    const pass = async (hours: number, atTarget?: number): Promise<void> => {
      clock.aheadMs = (hours + 0.1) * HOUR_MS
      const queue = { topic: 'orders', queueId: 0 }
      await until(() => source.system.broker?.queries.max(queue) === hours)
      await until(() => target.system.broker?.store.queues.existing('orders', 0)?.maxOffset === atTarget)
    }
    await pass(1, 1)
    await target.cli.json('topic', 'delete', 'orders', '--yes')
    await pass(2)
    const again = await target.import(source)
    assert.deepEqual([again.messages, again.delays], [2, 1])
    await pass(3, 3)
    assert.equal((await target.import(source)).messages, 0)
    assert.deepEqual(await target.texts(), [['deleted', 'next', 'waiting']])

    await target.cli.json('topic', 'delete', 'orders', '--yes')
    assert.equal((await target.import(source)).messages, 3)
  })

  it('is complete while the source delivers delays that were taken [sweep]', async (t) => {
    const clock = new FastClock()
    const { source, target } = await startPair(t, { source: { clock } })
    for (let hours = 1; hours <= 8; hours++)
      await source.client.producer().send({ topic: 'orders', body: `m${hours}`, delayMs: hours * HOUR_MS })
    assert.equal((await target.import(source)).delays, 8)
    let due = 0
    beforeRequests(t, RequestCode.GET_TOPIC_STATS_INFO, async () => {
      clock.aheadMs = (++due + 0.1) * HOUR_MS
      await until(() => source.system.broker?.queries.max({ topic: 'orders', queueId: 0 }) === due)
    })
    const { state, messages } = await target.import(source)
    assert.deepEqual([state, messages], ['complete', 0])
  })

  for (const count of [1, 3])
    it(`refuses a queue of 2 that the source has replaced by ${count} between two rounds [sweep]`, async (t) => {
      const { source, target } = await startPair(t)
      await source.send(['a', 'b'])
      target.cli.clock = new HastyClock()
      let reads = 0
      beforeRequests(t, RequestCode.GET_ALL_CONSUMER_OFFSET, async () => {
        // the session reads once before its first round
        if (++reads === 3) await replaceOrders(source, count)
        if (reads === 4) target.cli.interruption.abort()
      })
      const { out, exitCode } = await target.cli.run('import', source.system.namesrv, '--follow')
      assert.match(out, /ms\. Not taken: topic orders\.[\s\S]*Its imported messages are not those/)
      assert.deepEqual([exitCode, await target.texts()], [1, [['a', 'b']]])
    })

  it('refuses a queue that the source has replaced by as many messages [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    await source.send(['a', 'b'])
    await target.import(source)
    await source.cli.json('topic', 'perm', 'orders', '2')
    assert.equal((await target.import(source)).state, 'complete', 'a closed queue is not compared')
    await replaceOrders(source, 2)
    assert.match(notTakenText(await target.import(source)), /^topic orders: Its imported messages are not/)
  })

  it('forgets after a failure of the source what is no longer so', async (t) => {
    const { source, target } = await startPair(t)
    await source.send(['a'])
    await source.cli.json('topic', 'perm', 'orders', '2')
    target.cli.clock = new HastyClock()
    let reads = 0
    beforeRequests(t, RequestCode.GET_ALL_CONSUMER_OFFSET, async () => {
      if (++reads !== 3) return
      await source.cli.json('topic', 'perm', 'orders', '6')
      throw new ClientError('timeout', 'no response in time')
    })
    const { state, notTaken, messages } = await target.import(source)
    assert.deepEqual([state, notTaken, messages], ['complete', [], 1])
  })

  it('reports queues on another broker of the target, which move the keys [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    await target.system.addBroker('broker-b')
    await target.cli.json('topic', 'create', 'orders', '--queues', '1')
    assert.match(notTakenText(await target.import(source)), /^topic orders on broker-b: .* keys move/)
    await target.cli.json('topic', 'perm', 'orders', '4', '--broker', 'broker-b')
    assert.doesNotMatch(notTakenText(await target.import(source)), /topic orders/)
  })

  it('does not redrive what an earlier cluster has redriven [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    const third = await Side.start(t)
    const kill = async (
      { system }: Side,
      { commitLogOffset: physicalOffset }: MessageExt,
    ): Promise<unknown> =>
      system.broker?.feature(rocketmqModel).retry.sendBack({
        group: 'billing',
        physicalOffset,
        reconsumeTimesMax: 5,
        isUnitMode: false,
        delayLevel: -1,
      })
    const redrive = async ({ cli }: Side, ...flags: string[]): Promise<string> =>
      (await cli.run('dlq', 'redrive', 'billing', ...flags)).out.replaceAll(/\s+/g, ' ')
    const open = async ({ client }: Side): Promise<number | undefined> => {
      const cluster = new Cluster(client)
      const fields = { group: 'billing', detail: 'ages' }
      const { body } = await cluster.broker(
        (await cluster.firstMaster({})).address,
        RequestCode.TERN_REPORT_GROUPS,
        fields,
      )
      return decodeGroupReports(body)[0]?.deadLettersOpen
    }
    await source.send(numbered(3))
    for (const message of (await source.messages()).flat()) await kill(source, message)
    await source.messages('%DLQ%billing')
    await target.import(source)
    await until(async () => (await open(target)) === 3)
    assert.match(await redrive(source, '--max', '1'), /redriven 1/)
    await target.import(source)
    await until(async () => (await open(target)) === 2)
    await target.messages('%DLQ%billing')
    assert.match(await redrive(target, '--max', '1'), /redriven 1 skipped 1/)

    // this letter inherits the ids of one that was redriven
    await kill(target, (await target.messages('%RETRY%billing')).flat()[1] as MessageExt)
    await third.import(target)
    await third.messages('%DLQ%billing')
    assert.match(await redrive(third), /redriven 2 skipped 2/)
  })

  it('reports popped messages and transactions only while they are open, and only the chosen ones [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    await source.client.admin.createTopic({ topic: 'payments', queueCount: 1 })
    await source.send(numbered(3))
    const workers = source.client.pop({ group: 'billing', topic: 'orders', invisibleMs: HOUR_MS })
    const popped = await workers.pull({ max: 3 })
    for (const message of popped.slice(1)) await workers.ack(message)
    assert.match(
      notTakenText(await target.import(source)),
      /^messages popped by billing on broker-a \(1 message\)/,
    )
    assert.deepEqual((await target.import(source, ['--topics', 'payments'])).notTaken, [])
    for (const message of popped.slice(0, 1)) await workers.ack(message)
    await workers.close()
    assert.equal((await target.import(source)).state, 'complete')

    const producer = source.client.transactionProducer({ group: 'shop', check: () => 'unknown' })
    await producer.send({ topic: 'payments', body: 'open' }, () => 'unknown')
    assert.match(notTakenText(await target.import(source)), /^transactions up to 1/)
    assert.equal((await target.import(source, ['--topics', 'orders'])).state, 'complete')
  })

  it('refuses a topic with other messages, and moves no group past one [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    await source.send(['a', 'b'])
    await target.client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    await target.send(['own'])
    const refused = await target.import(source)
    assert.match(notTakenText(refused), /^topic orders: It has other messages at the target/)
    assert.deepEqual([refused.exitCode, await target.texts()], [1, [['own']]])

    await target.cli.json('topic', 'delete', 'orders', '--yes')
    await target.import(source)
    await until(async () => (await target.texts()).flat().length === 2)
    await target.send(['own'])
    await source.send(['c', 'd'])
    await source.commit('billing', 3)
    assert.match(
      notTakenText(await target.import(source)),
      /^offset billing in orders: The target has messages of its own/,
    )
    assert.deepEqual([await target.texts(), target.offsets('billing')], [[['a', 'b', 'own', 'c', 'd']], [2]])
    await target.commit('billing', 3)
    assert.match(notTakenText(await target.import(source)), /The target has messages of its own/)

    await source.cli.json('topic', 'delete', 'orders', '--yes')
    await source.client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    await source.send(numbered(6))
    assert.match(
      notTakenText(await target.import(source)),
      /^topic orders: Its imported messages are not those/,
    )
  })

  it('takes the chosen topics with their groups, and refuses wrong names and its own cluster', async (t) => {
    const { source, target } = await startPair(t)
    await source.cli.json('group', 'create', 'other')
    await source.client.admin.createTopic({ topic: 'payments', queueCount: 1 })
    await source.cli.json('topic', 'static', 'ordered', '--queues', '1', '--brokers', 'broker-a')
    await source.commit('billing', 0)
    const errorOf = async (...words: string[]): Promise<string> =>
      (await target.cli.run('import', ...words)).error
    assert.match(await errorOf(target.system.namesrv), /Source and target are the same/)
    assert.match(await errorOf(source.system.namesrv, '--topics', 'odrers'), /nothing that matches odrers/)
    assert.match(
      await errorOf(source.system.namesrv, '--topics', 'shop.e*'),
      /nothing that matches shop\.e\*/,
    )
    assert.match(await errorOf(source.system.namesrv, '--groups', 'g.mid'), /nothing that matches g\.mid/)
    assert.match(await errorOf('old'), /There is no context old/)
    assert.match(await errorOf('127.0.0.1:1'), /Cannot read the source 127.0.0.1:1: .*ECONNREFUSED/)
    await target.cli.run('context', 'add', 'old', source.system.namesrv)
    const { out } = await target.cli.run('import', 'old', '--topics', 'ord*', '-n', target.system.namesrv)
    assert.match(out, /Imported 1 topic, 1 group,.*\nNot taken:\n {2}messages ordered: It is a static topic/)
    assert.deepEqual(
      [target.system.broker?.groups.get('other'), target.system.broker?.topics.get('payments')],
      [undefined, undefined],
    )
  })

  it('copies users with the credentials of each side, and lets only those import who may change the cluster', async (t) => {
    const admin = { accessKey: 'admin', secretKey: 'admin-secret' }
    const initAuthenticationUser = '{"username":"admin","password":"admin-secret"}'
    const source = await TestSystem.start(t, { settings: { ...GUARDED, superUsersReadSecrets: 'true' } })
    const target = await TestSystem.start(t, { settings: { ...GUARDED, initAuthenticationUser } })
    const [old, cli] = [new TestCli(source), new TestCli(target)]
    old.credentials = ROOT
    await old.json('topic', 'create', 'orders')
    await old.json('acl', 'create-user', 'shop', '--password', 'shop-secret', '--with-namesrv')
    await old.json('acl', 'grant', 'User:shop', 'Topic:orders', 'Pub', '--with-namesrv')
    await old.json('acl', 'grant', 'User:shop', 'Cluster:DefaultCluster', 'Get', '--with-namesrv')
    cli.credentials = admin
    assert.match((await cli.run('import', source.namesrv)).error, /TERNMQ_SOURCE_ACCESS_KEY/)
    cli.sourceCredentials = ROOT
    const { out, exitCode } = await cli.run('import', source.namesrv)
    assert.deepEqual(
      [exitCode, /\d users, 2 permissions/.test(out), out.includes('-secret')],
      [0, true, false],
      out,
    )
    const shop = await target.client({ accessKey: 'shop', secretKey: 'shop-secret' })
    await until(() =>
      shop
        .producer()
        .send({ topic: 'orders', body: 'm' })
        .then(Boolean, () => false),
    )
    const { host, port } = target.brokerAddress
    await assert.rejects(shop.admin.ask(`${host}:${port}`, { code: RequestCode.TERN_BEGIN_IMPORT }), {
      code: 'noPermission',
    })
  })

  it('gives accounts of ACL 1.0 to the replicas too, and reports one that fails [sweep]', async (t) => {
    const { source, target } = await startPair(t)
    await target.system.startSlave()
    const servers = new Cluster(target.client)
    await until(async () => (await servers.brokers()).length === 2)
    const addresses = (await servers.brokers()).map(({ address }) => address)
    const written: string[] = []
    let down: string | undefined
    // only RocketMQ returns secrets, so the requests about accounts are answered here
    const ask = Cluster.prototype.broker
    t.mock.method(
      Cluster.prototype,
      'broker',
      async function (this: Cluster, ...given: Parameters<typeof ask>) {
        const [address, code] = given
        if (code === RequestCode.UPDATE_AND_CREATE_ACL_CONFIG) written.push(address)
        else if (code !== RequestCode.GET_BROKER_CLUSTER_ACL_CONFIG) return ask.apply(this, given)
        if (address === down) throw new ClientError('timeout', 'no response')
        const plainAccessConfigs = addresses.includes(address)
          ? []
          : [{ accessKey: 'shop', secretKey: 'secret' }]
        const body = Buffer.from(JSON.stringify({ globalWhiteAddrs: [], plainAccessConfigs }))
        return { ...(await ask.call(this, address, RequestCode.GET_BROKER_CONFIG)), body }
      },
    )
    assert.equal((await target.import(source)).users, 1)
    assert.deepEqual(written, addresses)

    down = addresses[1]
    assert.match(notTakenText(await target.import(source)), /^user accounts at .+ Give this replica/)
  })

  it('continues at the next leader of a Raft group [sweep]', async (t) => {
    const source = await Side.start(t)
    await source.client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    await source.cli.json('group', 'create', 'billing')
    await source.send(numbered(12))
    await source.commit('billing', 7)
    const group = await RaftGroup.start(t)
    const target = new Side(group.test, await group.test.client())
    target.cli.clock = new HastyClock()
    await until(
      async () => (await target.cli.run('import', source.system.namesrv, '--dry-run')).exitCode === 0,
    )
    let crashed: Promise<unknown> | undefined
    onNth(target.cli, RequestCode.TERN_IMPORT_MESSAGES, 2, () => {
      crashed = group.crashLeader()
    })
    assert.equal((await target.import(source, ['--rate', '20'])).state, 'complete')
    await crashed
    await group.expectTexts(numbered(12))
    const [queue] = await target.client.admin.queues('orders')
    assert.equal(queue && (await target.client.admin.committedOffset('billing', queue)), 7)
  })

  it('reaches the slave of the target, which refuses imports itself', async (t) => {
    const { source, target } = await startPair(t, {
      target: { settings: { brokerRole: 'SYNC_MASTER', inSyncReplicas: '2' } },
    })
    const slave = await target.system.startSlave()
    await source.send(numbered(3))
    target.cli.clock = new HastyClock()
    assert.equal((await target.import(source)).state, 'complete')
    await until(() => slave.broker.queries.max({ topic: 'orders', queueId: 0 }) === 3)
    const begin = { code: RequestCode.TERN_BEGIN_IMPORT }
    await assert.rejects(target.client.admin.ask(`127.0.0.1:${slave.port}`, begin), { code: 'notMaster' })
  })
})
