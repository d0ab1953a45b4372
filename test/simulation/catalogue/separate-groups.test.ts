import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { FIRST_FAILURE_CODE } from '#ternmq/modules/mqtt/gateway/codec/mqtt-error.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { send } from './requests.ts'
import { type Subscriber, TestSite } from './test-site.ts'

/** The single brokers a and b. */
async function started() {
  const test = new TestSite()
  for (const name of ['a', 'b']) test.site.add(name, 'single', { catalogueGroup: '', amqpListenPort: '5672' })
  await test.clock.advance(5000)
  const [a, b] = test.site.machines as [ServerMachine, ServerMachine]
  const ok = async (words: string): Promise<void> => {
    const { error, exitCode } = await test.run(words)
    assert.equal(exitCode, 0, error)
    await test.clock.advance(500)
  }
  return { a, b, ok, test }
}

function isRefused({ packets }: Subscriber): boolean {
  return packets.find(({ type }) => type === 'suback')?.codes[0] === FIRST_FAILURE_CODE
}

describe('groups without a catalogue', () => {
  it('refuse the subscribers of a topic that another group has, until the advice of doctor is followed', async () => {
    const { a, b, ok, test } = await started()
    for (const words of ['orders', 'theirs --broker b', 'ours --broker a']) await ok(`topic create ${words}`)
    for (const filter of ['orders/#', '$share/g/orders/+', 'theirs'])
      assert.ok(isRefused(await test.subscribe(a, filter)), filter)
    // these get no messages of topics, or all of them
    for (const filter of ['#', '+/paid', 'ours/#', 'b/#', 'none'])
      assert.ok(!isRefused(await test.subscribe(a, filter)), filter)
    assert.ok(test.warnings.includes('refused a subscriber that would miss messages'))
    const kafka = await test.kafkaAt(a)
    const described = async () =>
      (await test.done(kafka.ask(Metadata, { topics: [{ name: 'orders' }] }))).topics[0]
    assert.equal((await described())?.errorCode, ErrorCode.INVALID_TOPIC_EXCEPTION)
    const findings = await test.findings(/^topic orders/)
    assert.equal(findings.length, 2)
    for (const finding of findings) assert.match(finding, /^(?!.*delete).*run ternmq cluster upgrade/)

    test.cli.credentials = { accessKey: 'any', secretKey: 'secret' }
    for (const [name, { host }] of Object.entries({ a, b })) {
      test.cli.host = host
      await ok(`cluster upgrade --broker ${name} --yes`)
    }
    await ok('cluster upgrade --yes')
    await test.clock.advance(12_000)
    const { packets } = await test.subscribe(a, 'orders/#')
    await test.clock.advance(500)
    for (const broker of [a, b]) assert.ok(await test.done(test.caller.succeeds(broker, send('orders', 'x'))))
    await test.until(
      () => packets.filter(({ type }) => type === 'publish').length === 2,
      'both messages arrive',
    )
    assert.equal((await described())?.partitions.length, 16)
    assert.deepEqual(await test.findings(/^topic /), [])
  })

  it('disconnect the subscribers of a topic that another group gets later, and name the remedy', async () => {
    const { a, ok, test } = await started()
    await ok('topic create orders --broker a')
    const [spread, created, other] = [
      await test.subscribe(a, 'orders/#'),
      await test.subscribe(a, 'new'),
      await test.subscribe(a, '#'),
    ]
    for (const topic of ['orders', 'new']) await ok(`topic create ${topic} --broker b`)
    await test.until(() => spread.isClosed && created.isClosed, 'the subscribers are disconnected')
    assert.match(spread.packets.at(-1)?.properties.reasonString ?? '', /Run ternmq cluster upgrade/)
    assert.ok(test.warnings.includes('subscribers miss messages of these topics'))
    assert.deepEqual([other.isClosed, isRefused(await test.subscribe(a, 'new'))], [false, true])
  })

  it('accept a filter that only the topic of another cluster matches', async () => {
    const { a, ok, test } = await started()
    test.site.add('c', 'single', { catalogueGroup: '', brokerClusterName: 'Other' })
    await test.clock.advance(5000)
    await ok('topic create devices --broker c')
    assert.ok(!isRefused(await test.subscribe(a, 'devices/#')))
  })

  it('refuse a binding of a topic that only another group has', async () => {
    const { ok, test } = await started()
    await ok('topic create theirs --broker b')
    await ok('queue create jobs --broker a')
    const { error } = await test.run('binding create amq.topic jobs --routing-key theirs.# --broker a')
    assert.match(error, /topic theirs has queues on b.*Run ternmq cluster upgrade/)
  })
})

describe('doctor', () => {
  it('recommends the safe settings to a master and its slave [sweep]', async () => {
    const test = new TestSite()
    test.site.add('loose', 'pair', { cleanFileForciblyEnable: 'true' })
    test.site.add('safe', 'pair', {
      brokerRole: 'SYNC_MASTER',
      inSyncReplicas: '2',
      strictReplication: 'true',
    })
    await test.clock.advance(15_000)
    const common = 'inSyncReplicas=2, strictReplication=true, cleanFileForciblyEnable=false'
    assert.deepEqual(await test.findings(/^settings of/), [
      `Warning: one fault can lose confirmed messages. Set brokerRole=SYNC_MASTER, ${common} at 10.1.0.1:10911; ${common} at 10.1.0.2:10911. With three machines, prefer a Raft group. `,
    ])
  })
})
