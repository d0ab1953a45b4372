import assert from 'node:assert/strict'
import { it } from 'node:test'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

/** Commands that read, with what they must print. */
const readings: readonly (readonly [words: string, wanted: RegExp])[] = [
  ['topic status orders', /broker-a/],
  ['topic list', /orders/],
  ['topic list --groups', /orders +billing/],
  ['message find orders k1', /paid/],
  ['message at orders broker-a 0 0', /paid/],
  ['message print orders', /paid/],
  ['message entries orders', /physicOffset/],
  ['tail orders --from 0 --max 1', /paid/],
  ['group config billing', /broker-a/],
  ['group progress billing', /lag 1/],
  ['group rescue billing orders --dry-run', /broker-a/],
  ['offset reset billing orders --to earliest --preview', /broker-a/],
  ['broker status', /putTps/],
  ['broker config', /brokerRole/],
  ['broker lag', /lag 1/],
  ['broker stats', /orders/],
  ['broker earliest orders', /broker-a/],
  ['cluster configs', /brokerRole/],
  ['cluster metrics', /broker-a/],
  ['top --times 1 --interval-seconds 1', /orders/],
  ['mqadmin topicStatus -t orders', /broker-a/],
  ['mqadmin queryMsgByKey -t orders -k k1', /paid/],
]

it('commands read from the slave while the master is down, and those that change something name the master [sweep]', async (t) => {
  const system = await TestSystem.start(t, { settings: { slaveReadEnable: 'true', brokerName: 'broker-a' } })
  const slave = await system.startSlave()
  const cli = new TestCli(system)
  cli.isTerminal = true
  cli.width = 400
  const client = await system.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
  await cli.run('group', 'create', 'billing')
  const sent = await client.producer().send({ topic: 'orders', body: 'paid', keys: ['k1'] })
  const queue = { topic: 'orders', brokerName: 'broker-a', queueId: 0 }
  system.broker?.feature(rocketmqModel).members.commit(0, 'billing', queue, 0)
  await until(() => slave.broker.offsets.find('billing', 'orders')?.get(0) === 0)
  await until(() => slave.broker.queries.max(queue) === 1)
  await system.stopBroker()

  const ids = [sent.messageId, sent.offsetMessageId].map(
    (id) => [`message get orders ${id}`, /paid/] as const,
  )
  for (const [words, wanted] of [...readings, ...ids]) {
    const { error, exitCode, out } = await cli.run(...words.split(' '))
    assert.match(out, wanted, `${words}: ${error}`)
    assert.equal(exitCode, 0, `${words}: ${error}`)
    assert.match(error, /broker-a has no running master now. Its slave \S+ is read instead/, words)
  }

  const check = await cli.run('check', 'brokers')
  assert.match(check.out, /CRITICAL\S*: broker-a accepts no messages, because it has no running master/)
  assert.equal(check.exitCode, 2)

  for (const words of [
    'topic create more',
    'topic delete orders --yes',
    'group delete billing --yes',
    'offset reset billing orders --to earliest',
    'offset skip billing orders --yes',
    'group rescue billing orders',
    'broker set slaveReadEnable false',
    'message send orders more --broker broker-a',
  ]) {
    const { error, exitCode } = await cli.run(...words.split(' '))
    assert.match(
      error,
      /broker-a has no running master, which this command needs.*ternmq broker promote/s,
      words,
    )
    assert.equal(exitCode, 1, words)
  }

  const address = `127.0.0.1:${slave.port}`
  assert.equal((await cli.run('broker', 'set', 'slaveReadEnable', 'false', '--broker', address)).exitCode, 0)
  for (const words of [
    'message print orders',
    'message at orders broker-a 0 0',
    'tail orders --from 0 --max 1',
  ]) {
    const { error, exitCode } = await cli.run(...words.split(' '))
    assert.match(error, /broker-a has no running master, and its slave \S+ lets nobody read messages/, words)
    assert.doesNotMatch(error, /SYSTEM_BUSY/)
    assert.equal(exitCode, 1, words)
  }
})

it('a change and its preview leave out a broker without a master, and warn also in a pipe', async (t) => {
  const system = await TestSystem.start(t, { settings: { brokerName: 'broker-a' } })
  const slave = await system.startSlave()
  await system.addBroker('broker-b')
  const cli = new TestCli(system)
  await cli.json('topic', 'create', 'orders', '--queues', '1')
  await cli.json('group', 'create', 'billing')
  await cli.json('message', 'send', 'orders', 'hi', '--broker', 'broker-b')
  await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
  await (await system.client()).admin.createTopic({ topic: '%DLQ%billing', queueCount: 1 })
  await until(() => slave.broker.topics.get('%DLQ%billing') !== undefined)
  await system.stopBroker()
  assert.match(
    (await cli.run('dlq', 'redrive', 'billing', '--dry-run')).error,
    /broker-a has no running master/,
  )
  for (const words of [
    'group rescue billing orders --dry-run',
    'offset reset billing orders --to latest --preview',
    'offset reset billing orders --to latest',
  ]) {
    const { error, exitCode, out } = await cli.run(...words.split(' '))
    assert.match(error, /broker-a has no running master now, so /, words)
    assert.deepEqual([exitCode, out.includes('broker-a'), out.includes('broker-b')], [0, false, true], words)
  }
})

it('a message is sent to the chosen broker, and not at all if there is none of that name', async (t) => {
  const system = await TestSystem.start(t, { settings: { brokerName: 'broker-a' } })
  await system.addBroker('broker-b')
  const cli = new TestCli(system)
  await cli.run('topic', 'create', 'orders')
  for (const broker of ['broker-a', 'broker-b', 'broker-b', 'broker-a']) {
    const sent = await cli.json<{ broker: string }>('message', 'send', 'orders', 'hi', '--broker', broker)
    assert.equal(sent.broker, broker)
  }
  const { error, exitCode } = await cli.run('message', 'send', 'orders', 'hi', '--broker', 'nosuch')
  assert.match(error, /There is no broker nosuch. Registered brokers: broker-a/)
  assert.equal(exitCode, 1)
})

it('a message is sent to the master at the chosen address, and the error for another broker has its reason', async (t) => {
  const system = await TestSystem.start(t)
  const slave = await system.startSlave()
  const cli = new TestCli(system)
  const { port } = system.brokerAddress
  await cli.run('topic', 'create', 'orders')
  const send = (broker: string) => cli.run('message', 'send', 'orders', 'hi', '--broker', broker)
  assert.match((await send(`127.0.0.1:${port}`)).out, /SEND_OK/)
  assert.match(
    (await send(`127.0.0.1:${slave.port}`)).error,
    /is a slave of broker-a.*use --broker broker-a/s,
  )
  assert.match((await send('127.0.0.1:1')).error, /No broker is registered with the address 127\.0\.0\.1:1\./)
  await slave.stop()

  await system.addBroker('broker-a')
  const [fault = ''] = system.log.faults.splice(0)
  const [, waiting = ''] = /To let (\S+) copy the other one/.exec(fault) ?? []
  const reason = new RegExp(
    `The broker at ${waiting} is not registered: another broker at 127.0.0.1:${port} is the master of broker-a`,
  )
  const { error } = await send(waiting)
  assert.match(error, reason)
  assert.doesNotMatch(error, /add-write/)
  // also if its name is all that is left
  await system.stopBroker()
  assert.match((await send('broker-a')).error, reason)
  system.log.faults.length = 0
})

it('what is deleted while a NameServer is down is reported as deleted, with a note about it [sweep]', async (t) => {
  const system = await TestSystem.start(t)
  for (const words of ['topic create orders', 'topic create speed', 'group create billing'])
    await new TestCli(system).run(...words.split(' '))
  const stopNamesrv = await system.addNamesrv()
  const silent = system.namesrv.split(';')[1]
  await stopNamesrv()
  const cli = new TestCli(system)
  for (const words of [
    'topic delete orders --yes',
    'group delete billing --yes',
    'bench speed --seconds 1 --warm-seconds 0 --rate 10',
  ]) {
    const { error, exitCode, out } = await cli.run(...words.split(' '))
    assert.deepEqual([exitCode, error.includes('could not connect')], [0, false], `${words}: ${error}`)
    assert.ok(`${out}${error}`.includes(`NameServer ${silent} was left out`), `${words}: ${out}`)
  }
  const { error } = await cli.run('topic', 'delete', 'orders', '--yes')
  assert.match(error, /topic orders does not exist/)
})
