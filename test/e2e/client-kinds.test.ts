import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '#ternmq/base/steps.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import type { ConsumerData } from '#ternmq/protocol/body/heartbeat-data.ts'
import { BROKER_VERSION } from '#ternmq/protocol/frame/client-version.ts'
import { Language } from '#ternmq/protocol/frame/language.ts'
import { tagSubscription } from '#ternmq/protocol/model/subscription-data.ts'
import { parseTagExpression } from '#ternmq/protocol/model/tag-expression.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

interface Finding {
  readonly isOk: boolean
  readonly what: string
  readonly finding: string
}

const popper = { stackTrace: async () => '', verify: async () => true }
const channel = { protocol: 'grpc', popper, groupChanged() {}, checkTransaction() {}, close() {} }

/** Registers a 5.x client as the gateway does: as a producer of `orders`, and as a member of `g`. */
function join(broker: Broker | undefined, number: number, given: Partial<ConsumerData> = {}): void {
  assert.ok(broker)
  const clientId = `node-${number}`
  const kind = { language: Language.NODE_JS, version: BROKER_VERSION, versionText: '1.0.4' }
  const client = { clientId, connectionId: 1000 + number, address: `127.0.0.1:${number}`, ...kind, channel }
  const consumer: ConsumerData = {
    ...{ groupName: 'g', consumeType: 'CONSUME_PASSIVELY', messageModel: 'CLUSTERING', unitMode: false },
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: [tagSubscription('orders', parseTagExpression('*'), 1n)],
    ...given,
  }
  const data = { clientID: clientId, producerGroups: ['orders'], consumers: [consumer] }
  runToEnd(
    broker
      .feature(rocketmqModel)
      .members.takingHeartbeat(client, { ...data, heartbeatFingerprint: 0, withoutSub: false }),
  )
}

async function setUp(t: TestContext, settings: Readonly<Record<string, string>> = { grpcServerPort: '0' }) {
  const system = await TestSystem.start(t, { settings })
  const cli = new TestCli(system)
  await cli.run('topic', 'create', 'orders', '--queues', '2')
  await untilTopic(await system.client(), 'orders')
  const findings = async (what: RegExp): Promise<string[]> =>
    (JSON.parse((await cli.run('doctor', '--json', '--read-only')).out) as Finding[])
      .filter((row) => what.test(row.what))
      .map(({ finding, isOk }) => `${isOk ? 'ok' : 'NO'}: ${finding}`)
  return { cli, findings, system }
}

describe('protocol and language of clients', () => {
  it('are shown by the lists of clients, top, doctor and the metrics', async (t) => {
    const { cli, findings, system } = await setUp(t)
    void (await system.client()).consumer({ group: 'g', topic: 'orders' }).run(() => undefined)
    await until(() => system.broker?.clients.consumerGroup('g') !== undefined)
    for (const number of [1, 2]) join(system.broker, number)
    const { out } = await cli.run('group', 'clients', 'g')
    assert.match(out, /:\d+ +\d+ +remoting\n.*node-1 +127.0.0.1:1 +Node\.js +1.0.4 +grpc\n/)
    const [first] = await cli.json<unknown[]>('group', 'producers', 'orders')
    assert.deepEqual(first, {
      ...{ broker: 'broker-a', group: 'orders', clientId: 'node-1', clientAddr: '127.0.0.1:1' },
      ...{ language: 'NODE_JS', version: BROKER_VERSION, versionText: '1.0.4', protocol: 'grpc' },
    })
    assert.match((await cli.run('group', 'producers')).out, /orders +node-2 .* Node\.js +1.0.4 +grpc\n/)
    const counts = '2 grpc (Node.js), 1 remoting'
    assert.deepEqual(await findings(/^clients of/), [`ok: ${counts}`])
    assert.ok(
      (await cli.run('top', '--interval-seconds', '1', '--times', '1')).out.includes(`clients: ${counts}`),
    )
    assert.match(
      (await metricsPage(system.broker)).text,
      /^rocketmq_producer_connections\{.*language="node_js",version="v1_0_4",protocol_type="grpc".*\} 2$/m,
    )
  })
})

describe('doctor with 5.x clients', () => {
  it('accepts any number and kind of them in a group, but not different filters', async (t) => {
    const { findings, system } = await setUp(t)
    const subscribed = (topic: string, tags: string): Partial<ConsumerData> => ({
      subscriptionDataSet: [tagSubscription(topic, parseTagExpression(tags), 2n)],
    })
    join(system.broker, 1)
    join(system.broker, 2, subscribed('payments', '*'))
    join(system.broker, 3, { consumeType: 'CONSUME_ACTIVELY', consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET' })
    assert.deepEqual(await findings(/group g$/), [])
    join(system.broker, 4, subscribed('orders', 'A'))
    assert.match((await findings(/group g$/)).join(), /^NO: contradict each other: node-1 .* filters orders/)
  })

  it('shows the address for gRPC, and fails if it is required and cannot be reached', async (t) => {
    const { cli, findings } = await setUp(t)
    assert.match(
      (await findings(/^gRPC/)).join(),
      /^ok: 5.x clients get 127.0.0.1:\d+, .* leads to this broker$/,
    )
    cli.isReaching = false
    assert.match((await findings(/^gRPC/)).join(), /^NO: .*could not connect/)
    const optional = await setUp(t, { grpcServerPort: '0', grpcServerMode: 'optional' })
    optional.cli.isReaching = false
    assert.match(
      (await optional.findings(/^gRPC/)).join(),
      /^ok: .*could not connect.* Only 5.x clients need it/,
    )
  })

  it('says why gRPC is off, which is a failure only if 5.x clients are connected', async (t) => {
    const { findings, system } = await setUp(t, { grpcServerPort: '0', grpcServerMode: 'disabled' })
    assert.deepEqual(await findings(/^gRPC|5\.x/), [
      'ok: is off, so 5.x clients cannot connect: grpcServerMode is disabled',
    ])
    join(system.broker, 1)
    assert.match((await findings(/5\.x/)).join(), /^NO: gRPC is missing at broker-a/)
  })
})
