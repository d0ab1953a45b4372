import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { USED_LABELS } from '#ternmq/monitoring/metrics-settings.ts'
import { protocols } from '#ternmq/server/protocols.ts'
import { until } from '../harness/eventually.ts'
import type { TestCli } from '../harness/test-cli.ts'
import { CLOSED, type Client, type Driver, Refused } from './drivers/driver.ts'
import { drivers } from './drivers/drivers.ts'
import { connectLine } from './line-client.ts'
import { lineProtocol } from './line-protocol.ts'
import { addressAt, clientAt, raftGroupOf, type Site, sites } from './sites.ts'

const ALL = [...protocols, lineProtocol]

/** Runs before a failover, and returns what must hold after it. All cases of a site share one failover. */
type Case = (t: TestContext, site: Site) => Promise<() => Promise<void>>

const cases: Readonly<Record<string, Case>> = {
  ...Object.fromEntries(
    drivers.map((each) => [`${each.protocol} continues after its acknowledgement`, continues(each)]),
  ),

  'a protocol from outside has its table, its setting and its clients': async (t, site) => {
    const lineAt = async () => {
      const line = await connectLine(addressAt(site.leader(), 'line'))
      t.after(() => line.close())
      return line
    }
    await createTopic(site.cli, 'bound')
    assert.equal(await (await lineAt()).ask('bind', 'billing', 'bound', 'alias'), 'bound')
    return async () => {
      const line = await lineAt()
      assert.equal(await line.ask('bindings', 'billing', 'bound'), 'bindings alias')
      assert.equal(await line.ask('send', 'bound', '"four"'), 'sent 0 0')
      await site.cli.json('broker', 'set', 'lineBodyBytesMax', '3', '--broker', 'group')
      assert.match(await line.ask('send', 'bound', '"four"'), /^error .* lineBodyBytesMax/)
      assert.match((await site.cli.run('client', 'list')).out, /^line-\d+ +producer .* line\b/m)
    }
  },

  'metricsLabel cannot replace the label of a protocol': async (_, site) => async () => {
    const labels = site.leader().broker?.gatewayMetrics.flatMap((metric) => metric.labels) ?? []
    assert.ok(labels.length > 0 && labels.every((label) => USED_LABELS.has(label)), labels.join())
  },
}

describe('each gateway', () => {
  it('has a driver', () => {
    assert.deepEqual(
      drivers.filter(({ port }) => !port).map(({ protocol }) => protocol),
      // an API for operators, without consumers
      ALL.map(({ name }) => name).filter((name) => name !== 'amqpManagement'),
    )
  })

  for (const [event, start] of Object.entries(sites))
    it(`works before and after ${event}`, async (t) => {
      const site = await start(t)
      const checks = new Map<string, () => Promise<void>>()
      for (const [name, prepare] of Object.entries(cases)) checks.set(name, await prepare(t, site))
      await site.failOver()
      for (const [name, check] of checks) await t.test(name, check)
    })

  it('does at a Raft follower what its protocol declares, also after a hand-over', async (t) => {
    const group = await raftGroupOf(t)
    await createTopic(group.cli, 'orders')
    const [first, next] = [group.leader, group.follower]
    const sent: string[] = []
    for (const follower of [next, first]) {
      for (const driver of drivers) {
        const text = `${driver.protocol} at ${follower?.name}`
        const sending = (await clientAt(t, follower?.system, driver)).send('orders', text)
        if (ALL.find(({ name }) => name === driver.protocol)?.atFollower === 'serve')
          await assert.rejects(sending, (error) => error instanceof Refused && error.code !== CLOSED)
        else await sending.then(() => sent.push(text))
      }
      await group.transfer(next)
      await group.expectTexts(sent)
    }
  })
})

function continues(driver: Driver): Case {
  const [topic, group] = [`of-${driver.protocol}`, `by-${driver.protocol}`]
  const consume = async (client: Client, expected: string): Promise<void> => {
    const { ack, text } = await client.receive(group, topic)
    assert.equal(text, expected)
    await ack()
  }
  return async (t, site) => {
    await createTopic(site.cli, topic)
    const old = await clientAt(t, site.leader(), driver)
    await old.send(topic, 'acknowledged')
    const consumer = await clientAt(t, site.leader(), driver)
    await consume(consumer, 'acknowledged')
    await consumer.close()
    // a queue lock would survive the crash for a minute
    await until(
      () =>
        !site.leader().broker?.feature(rocketmqModel).locks.holder(group, { topic, queueId: 0 }, Date.now()),
    )
    await old.send(topic, 'unread')
    return async () => {
      await assert.rejects(old.send(topic, 'at the former leader'), Refused)
      const client = await clientAt(t, site.leader(), driver)
      await client.send(topic, 'new')
      for (const text of ['unread', 'new']) await consume(client, text)
    }
  }
}

async function createTopic(cli: TestCli, topic: string): Promise<void> {
  await cli.json('topic', 'create', topic, '--queues', '1')
}
