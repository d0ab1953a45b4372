import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ClientError } from '#ternmq/client/client-error.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

/** Names of 127 characters, in alphabetical order. */
function names(length: number): string[] {
  return Array.from({ length }, (_, index) => `n${String(index).padStart(126, '0')}`)
}

/** Lets the broker refuse requests, as one of RocketMQ does that lacks them. */
function lacking(...codes: readonly number[]): TestCli['onRequest'] {
  const responseCode = ResponseCode.REQUEST_CODE_NOT_SUPPORTED
  return ({ code }) => {
    if (codes.includes(code)) throw new ClientError('notSupported', 'unknown request', { responseCode })
  }
}

/** Runs a command, and returns the codes of its requests. */
async function requestsOf(cli: TestCli, ...words: readonly string[]): Promise<number[]> {
  const codes: number[] = []
  cli.onRequest = ({ code }) => void codes.push(code)
  const { error, exitCode } = await cli.run(...words)
  assert.equal(exitCode, 0, error)
  return codes
}

describe('tables with many entries', () => {
  it('are written in parts and read in pages', async (t) => {
    const system = await TestSystem.start(t)
    const [cli, other] = [new TestCli(system), new TestCli(await TestSystem.start(t))]
    // each list has more than the 1 MiB that a broker accepts
    const [topics, groups] = [names(4100), names(2100)]
    system.broker?.topics.putAll(topics.map((name) => topicConfig(name)))
    for (const name of groups) system.broker?.groups.put(subscriptionGroupConfig(name))
    const { out } = await cli.run('export')
    assert.ok(out.match(/n\d{126}/g)?.join() === [...topics, ...groups].join())
    other.files.set('all.yaml', out)
    assert.ok((await requestsOf(other, 'apply', 'all.yaml')).length < 50)
    const sizesOf = async (each: TestCli): Promise<number[]> => {
      const [row] = await each.json<{ topicSize: number; groupSize: number }[]>('cluster', 'metrics')
      return [row?.topicSize ?? 0, row?.groupSize ?? 0]
    }
    assert.deepEqual(await sizesOf(other), await sizesOf(cli))
    assert.ok((await sizesOf(other)).every((size) => size > 2100))
  })

  it('are created from lists in parts', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    const kinds = [
      ['topic', RequestCode.UPDATE_AND_CREATE_TOPIC_LIST],
      ['group', RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST],
    ] as const
    for (const [noun, listCode] of kinds) {
      cli.files.set('list.json', JSON.stringify(names(251).map((name) => ({ [`${noun}Name`]: name }))))
      const codes = await requestsOf(cli, noun, 'create-many', 'list.json')
      assert.equal(codes.filter((code) => code === listCode).length, 2)
      assert.equal((await cli.run('export')).out.split(`${noun}s:`)[1]?.match(/n\d{126}/g)?.length, 251)
    }
  })

  it('are not changed by a list whose last entry is invalid, also if the broker cannot check parts', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    const kinds = [
      ['topic', RequestCode.TERN_CHECK_TOPIC_LIST, { perm: 9 }, /perm must be/],
      ['topic', RequestCode.TERN_CHECK_TOPIC_LIST, { topicName: 'TBW102' }, /system topic/],
      ['group', RequestCode.TERN_CHECK_GROUP_LIST, { retryMaxTimes: -2 }, /retryMaxTimes must be/],
    ] as const
    for (const [noun, checkCode, invalid, reason] of kinds)
      for (const missing of [[], [checkCode]]) {
        const entries = names(251).map((name, index) => ({
          [`${noun}Name`]: name,
          ...(index === 250 && invalid),
        }))
        cli.files.set('list.json', JSON.stringify(entries))
        cli.onRequest = lacking(...missing)
        assert.match((await cli.run(noun, 'create-many', 'list.json')).error, reason)
        assert.doesNotMatch((await cli.run('export')).out, /n\d{126}/)
      }
  })

  it('are read whole although they change between all pages', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const topics = names(2100)
    system.broker?.topics.putAll(topics.map((name) => topicConfig(name)))
    let added = 0
    cli.onRequest = () => system.broker?.topics.put(topicConfig(`added-${added++}`))
    const exported = Object.keys((await cli.json<{ topics: object }>('export')).topics)
    assert.deepEqual(exported.slice(-topics.length), topics)
  })

  it('are listed from the brokers if the list of the NameServer does not fit into a frame', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    system.broker?.topics.put(topicConfig('orders'))
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER)
        throw new ClientError('refused', 'the response has 17000000 bytes', { responseCode: 1 })
    }
    assert.deepEqual(await cli.json('topic', 'list'), [{ topic: 'orders' }])
  })

  it('are not read for one entry, unless the broker has no other way', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    await cli.json('group', 'create', 'billing')
    for (const command of ['topic create a --queues 3', 'topic perm a 4', 'check dlq billing'])
      assert.ok(!(await requestsOf(cli, ...command.split(' '))).includes(RequestCode.GET_ALL_TOPIC_CONFIG))
    cli.onRequest = lacking(RequestCode.GET_TOPIC_CONFIG)
    assert.match((await cli.run('topic', 'create', 'a', '--perm', '6')).out, /^Changed/)
    assert.equal(system.broker?.topics.get('a')?.config.writeQueueNums, 3)
    assert.match((await cli.run('topic', 'create', 'b')).out, /^Created/)
  })

  it('give each offset once to broker lag and doctor, in pages', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const topics = names(3)
    system.broker?.topics.putAll(
      topics.map((name) => topicConfig(name, { readQueueNums: 1200, writeQueueNums: 1200 })),
    )
    for (const group of ['billing', 'shipping']) {
      system.broker?.groups.put(subscriptionGroupConfig(group))
      for (const topic of topics) system.broker?.offsets.of(group, topic).commit(0, 0)
    }
    const pageCountOf = async (...words: readonly string[]): Promise<number> =>
      (await requestsOf(cli, ...words)).filter((code) => code === RequestCode.GET_BROKER_CONSUME_STATS).length
    assert.equal(await pageCountOf('broker', 'lag', '--min', '1'), 3)
    const rows = await cli.json<{ group: string; topic: string; queue: number }[]>('broker', 'lag')
    const keys = rows.map(({ group, queue, topic }) => `${group} ${topic} ${queue}`)
    assert.deepEqual([keys.length, new Set(keys).size], [7200, 7200])
    assert.match((await cli.run('doctor')).out, /no problem with members or backlogs in 2 groups/)
  })

  it('are not read by doctor to find static topics', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    system.broker?.topics.putAll(names(2100).map((name) => topicConfig(name)))
    let count = 0
    cli.onRequest = ({ code }) => void (code === RequestCode.GET_ALL_TOPIC_CONFIG && count++)
    await cli.run('doctor')
    assert.equal(count, 1)
  })

  it('give top the same figures in pages as with one request for each topic', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    system.broker?.topics.putAll(
      names(2010).map((name) => topicConfig(name, { readQueueNums: 1, writeQueueNums: 1 })),
    )
    const producer = (await system.client()).producer()
    for (let count = 0; count < 5; count++) await producer.send({ topic: 'orders', body: 'x' })
    const words = ['top', '--times', '1', '--interval-seconds', '1', '--topics', '3']
    const codes = await requestsOf(cli, ...words)
    assert.ok(codes.includes(RequestCode.TERN_GET_TOPIC_ENDS) && codes.length < 12)
    const other = new TestCli(system)
    other.onRequest = lacking(RequestCode.TERN_GET_TOPIC_ENDS)
    for (const { out } of await Promise.all([cli.run(...words), other.run(...words)]))
      assert.match(out, /^topic.*\norders +0 +5\nn\d+ +0 +0\nn\d+ +0 +0\nbroker/)
  })
})

describe('many dead letters', () => {
  const bodies = Array.from({ length: 300 }, (_, index) => `m${index}`)

  async function withLetters(t: TestContext): Promise<{ cli: TestCli; copies: () => Promise<string[]> }> {
    const system = await TestSystem.start(t)
    system.broker?.groups.put(subscriptionGroupConfig('billing'))
    system.broker?.topics.put(topicConfig('%DLQ%billing', { readQueueNums: 1, writeQueueNums: 1, perm: 6 }))
    const client = await system.client()
    await untilTopic(client, '%DLQ%billing')
    await client.producer().sendBatch(bodies.map((body) => ({ topic: '%DLQ%billing', body })))
    const copies = async (): Promise<string[]> => {
      await untilTopic(client, '%RETRY%billing')
      const { out } = await new TestCli(system).run('message', 'print', '%RETRY%billing', '--max', '1000')
      return out.match(/\bm\d+$/gm) ?? []
    }
    return { cli: new TestCli(system), copies }
  }

  it('are sent once each and in order, also by two runs of which the first is interrupted', async (t) => {
    const { cli, copies } = await withLetters(t)
    let sends = 0
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.SEND_MESSAGE && ++sends === 45) cli.interruption.abort()
    }
    assert.deepEqual(await cli.json('dlq', 'redrive', 'billing'), {
      matched: 45,
      redriven: 45,
      skipped: 0,
      failed: 0,
    })
    cli.interruption = new AbortController()
    assert.deepEqual(await cli.json('dlq', 'redrive', 'billing'), {
      matched: 300,
      redriven: 255,
      skipped: 45,
      failed: 0,
    })
    assert.deepEqual(await copies(), bodies)
  })

  it('are sent one by one to a broker that may reorder them', async (t) => {
    const { cli, copies } = await withLetters(t)
    const refuse = lacking(RequestCode.TERN_GET_REPLICATION)
    let [sendsOfTurn, most] = [0, 0]
    cli.onRequest = (request) => {
      refuse?.(request)
      if (request.code !== RequestCode.SEND_MESSAGE) return
      most = Math.max(most, ++sendsOfTurn)
      process.nextTick(() => sendsOfTurn--)
    }
    await cli.json('dlq', 'redrive', 'billing', '--max', '40')
    assert.deepEqual([most, await copies()], [1, bodies.slice(0, 40)])
  })
})
