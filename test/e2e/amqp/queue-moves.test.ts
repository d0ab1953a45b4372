import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { type ConfirmChannel, connect, type GetMessage } from 'amqplib'
import { connectAsync } from 'mqtt'
import { Caller } from '#ternmq/access/caller.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import type { Timer } from '#ternmq/base/host.ts'
import { QueueEngine } from '#ternmq/broker/queues/queue-engine.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { amqpCalls } from '#ternmq/modules/amqp/admin/calls.ts'
import { vhostMasterOf } from '#ternmq/modules/amqp/admin/commands/vhost-location.ts'
import { VhostPermit } from '#ternmq/modules/amqp/model/access/vhost-permit.ts'
import { BrokerProcess } from '../../harness/broker-process.ts'
import { eventually } from '../../harness/eventually.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { GUARDED, ROOT } from '../guarded.ts'
import { Operator } from '../operator.ts'

/** Skips the pauses of a command. */
class HastyClock extends RealClock {
  override after(_delayMs: number, callback: () => void): Timer {
    return super.after(0, callback)
  }
}

async function channelAt(address: string, login = 'guest:guest'): Promise<ConfirmChannel> {
  const connection = await connect(`amqp://${login}@${address}`)
  return connection.on('error', () => undefined).createConfirmChannel()
}

async function start(t: TestContext, given = {}, login?: string) {
  const system = await TestSystem.start(t, { settings: { amqpListenPort: '0', ...given } })
  return { system, cli: new Operator(system), channel: await channelAt(system.addressOf('amqp'), login) }
}

async function fill(channel: ConfirmChannel, queue: string, bodies: Iterable<string>): Promise<void> {
  await channel.assertQueue(queue)
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), { persistent: true })
  await channel.waitForConfirms()
}

async function drain(channel: ConfirmChannel, queue: string): Promise<GetMessage[]> {
  const message = await channel.get(queue, { noAck: true })
  return message ? [message, ...(await drain(channel, queue))] : []
}

const bodiesOf = async (channel: ConfirmChannel, queue: string): Promise<string> =>
  (await drain(channel, queue)).map(({ content }) => content).join('')

/** Publishes each body through the exchange `shop` to a queue, whose consumer rejects it into the queue `dead`. */
async function reject(channel: ConfirmChannel, queue: string, bodies: Iterable<string>): Promise<void> {
  await channel.assertExchange('shop', 'topic')
  await channel.assertQueue('dead')
  await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'dead' })
  await channel.bindQueue(queue, 'shop', `${queue}.*`)
  for (const body of bodies) {
    const { messageCount } = await channel.checkQueue('dead')
    channel.publish('shop', `${queue}.${body}`, Buffer.from(body))
    await channel.waitForConfirms()
    channel.reject((await channel.get(queue)) || assert.fail('no message'), false)
    await eventually(async () => (await channel.checkQueue('dead')).messageCount > messageCount)
  }
}

describe('a move that loses a response', () => {
  /** Moves from a queue of four messages, one at a time, and loses the connection at the second. */
  async function interruptedMove(t: TestContext, flags: string, searchError?: Error) {
    const { channel, cli } = await start(t)
    await cli.does('queue create b', 'topic create orders --queues 1')
    await fill(channel, 'a', 'abcd')
    const seen = { batches: 0, searches: 0 }
    cli.clock = new HastyClock()
    cli.onRequest = ({ code, extFields }) => {
      if (
        code === amqpCalls.TERN_LOCATE_VHOST.code &&
        seen.batches === 2 &&
        ++seen.searches === 1 &&
        searchError
      )
        throw searchError
      if (extFields?.queue !== 'a' || ++seen.batches !== 2) return
      // Publishers go on, so that a move without a fixed range finds more than it has counted.
      for (const body of 'efgh') channel.sendToQueue('a', Buffer.from(body))
      throw new ClientError('connectionLost', 'the connection is closed')
    }
    const { error, exitCode } = await cli.run(...`queue move a ${flags} --rate 1 --yes`.split(' '))
    return { ...seen, error, exitCode }
  }

  it('stops if it goes into a topic and has a --max, because no range limits the lost batch', async (t) => {
    const { batches, error, exitCode } = await interruptedMove(t, '--topic orders --max 5')
    assert.deepEqual([batches, exitCode], [2, 1])
    assert.match(error, /rest stays in the queue/)
  })

  it('continues in its range if the search finds no master at first, also for its virtual host', async (t) => {
    const withoutBrokers = Object.create({ brokers: async () => [] })
    const ofVhost: Error = await vhostMasterOf(withoutBrokers, 'shop', 'b').catch((error) => error)
    for (const error of [new ClientError('notFound', 'no master'), ofVhost]) {
      const { batches, exitCode } = await interruptedMove(t, '--to-queue b --max 5', error)
      assert.deepEqual([batches, exitCode], [5, 0], error.message)
    }
  })

  it('stops at once if that search is refused', async (t) => {
    const refusal = new ClientError('noPermission', 'the user is disabled')
    const { error, exitCode, searches } = await interruptedMove(t, '--to-queue b', refusal)
    assert.match(error, /the user is disabled/)
    assert.deepEqual([searches, exitCode], [1, 1])
  })
})

describe('queue move', () => {
  it('moves a count of messages with their properties and routing keys', async (t) => {
    const { channel, cli } = await start(t)
    await cli.does('queue create a', 'queue create b', 'binding create amq.direct a --routing-key k')
    const properties = { priority: 3, messageId: 'm', expiration: '600000', headers: { n: 1, list: [true] } }
    for (const body of 'wxyz') channel.publish('amq.direct', 'k', Buffer.from(body), properties)
    await channel.waitForConfirms()
    assert.deepEqual(await cli.sees('queue move a --to-queue b --max 3 --yes', 'moved', 'left'), ['3 1'])
    const [[stayed], moved] = [await drain(channel, 'a'), await drain(channel, 'b')]
    assert.equal(moved.map(({ content }) => content).join(''), 'wxy')
    assert.equal(stayed?.fields.redelivered, false)
    for (const { fields, properties } of moved)
      assert.deepEqual(
        [fields.exchange, fields.routingKey, properties],
        ['amq.direct', 'k', stayed?.properties],
      )
    await cli.fails('queue move a --yes', /Give one of/)
    await cli.fails('queue move a --to-queue a --yes', /same queue/)
    await cli.fails('queue move a --to-queue c --yes', /no queue 'c'/)
    await cli.fails('queue move a --to-queue b --routing-key k --yes', /requires --to-exchange/)
  })

  it('begins a new cycle of dead letters, which ends as the first would', async (t) => {
    const { channel, cli, system } = await start(t)
    const to = (queue: string) => ({ messageTtl: 0, deadLetterExchange: '', deadLetterRoutingKey: queue })
    await channel.assertQueue('archive')
    for (const [queue, next] of ['delay work', 'work archive', 'ping pong', 'pong ping'].map((each) =>
      each.split(' '),
    ))
      await channel.assertQueue(String(queue), to(String(next)))
    await cli.does('queue send delay m')
    for (const [deaths, command] of [
      [1, 'queue move archive --to-queue delay --yes'],
      [2, 'queue move archive --to-exchange amq.default --routing-key delay --yes'],
      [3, 'dlq redrive Queue:archive'],
      [4, 'queue move archive --to-queue ping --yes'],
    ] as const) {
      await eventually(async () =>
        assert.deepEqual(await cli.sees('dlq list Queue:archive', 'origin', 'deaths'), [`work ${deaths}`]),
      )
      await cli.does(command)
    }
    const dropped = (count: number): Promise<void> =>
      eventually(() => assert.equal(system.broker?.queues.totals.unroutable, count))
    await dropped(1)
    for (const forged of ['1e15', -5, 'x', 1])
      channel.sendToQueue('ping', Buffer.from('m'), { headers: { 'x-moved-deaths': forged } })
    await dropped(5)
  })

  it('keeps what a full queue refuses or would displace, and what has no route', async (t) => {
    const { channel, cli } = await start(t)
    for (const overflow of ['drop-head', 'reject-publish', 'reject-publish-dlx']) {
      await fill(channel, 'a', 'wxyz')
      const toSource = { deadLetterExchange: '', deadLetterRoutingKey: 'a' }
      await channel.assertQueue(overflow, {
        maxLength: 2,
        ...toSource,
        arguments: { 'x-overflow': overflow },
      })
      await cli.fails(`queue move a --to-queue ${overflow} --yes`, /rest stays.*is full/)
      assert.deepEqual([await bodiesOf(channel, overflow), await bodiesOf(channel, 'a')], ['wx', 'yz'])
    }
    await cli.does(
      'queue create b',
      'binding create amq.fanout a',
      'binding create amq.direct b --routing-key y',
    )
    for (const body of 'xyz') await cli.does(`exchange send amq.fanout ${body} --routing-key ${body}`)
    await cli.fails('queue move a --to-exchange amq.direct --yes', /2 messages cannot be sent.*no binding/)
    assert.equal(await bodiesOf(channel, 'b'), 'y')
    await cli.does('binding create amq.fanout b')
    await cli.fails('queue move a --to-exchange amq.fanout --yes', /back to queue 'a'/)
    await channel.assertQueue('brief', { durable: false })
    await cli.fails('queue move a --to-queue brief --yes', /is durable, but the target is not/)
    await cli.does('queue move a --to-exchange amq.direct --routing-key y --yes')
    assert.deepEqual([await bodiesOf(channel, 'a'), await bodiesOf(channel, 'b')], ['', 'xz'])
  })

  it('takes a topic as a durable target, but no MQTT subscriber', async (t) => {
    const { channel, cli, system } = await start(t, { mqttListenPort: '0' })
    const device = await connectAsync(`mqtt://${system.addressOf('mqtt')}`, { reconnectPeriod: 0 })
    t.after(() => device.end(true))
    await device.subscribeAsync('lamps/#')
    await fill(channel, 'a', 'x')
    const command = 'queue move a --to-exchange amq.topic --routing-key lamps.on --yes'
    await cli.fails(command, /is durable, but the target is not/)
    await cli.does('topic create lamps')
    const { error, exitCode } = await cli.run(...command.split(' '))
    assert.equal(exitCode, 0)
    assert.match(error, /a Deny .* does not follow the messages: .* only the rights to the new topic apply/)
    assert.deepEqual(await cli.sees('message list lamps', 'body'), ['x'])
  })

  it('reaches another virtual host, with the rights for that one [sweep]', async (t) => {
    const { channel, cli } = await start(t, GUARDED, 'root:root-secret')
    cli.credentials = ROOT
    await cli.does(
      'vhost create shop',
      'queue create a',
      'queue create a --vhost shop',
      'binding create amq.fanout a --vhost shop',
      'binding create amq.direct a --routing-key k',
      'acl create-user bob --password bob-secret',
      'acl grant User:bob Queue:a Pub,Sub',
      'acl grant User:bob Cluster:* Get',
    )
    for (const body of 'xyz') channel.publish('amq.direct', 'k', Buffer.from(body))
    await channel.waitForConfirms()
    const move = 'queue move a --yes --to-vhost'
    await cli.fails(`${move} none --to-queue a`, /vhost.*none/)
    await cli.fails(`${move} / --to-queue a`, /same queue/)
    await cli.fails(`${move} shop --topic t`, /does not apply/)
    const { error } = await cli.run(...`${move} shop --to-exchange amq.fanout --max 1`.split(' '))
    assert.match(error, /^ternmq: a Deny of vhost \/ does not follow the messages[^\n]*\n$/)
    const bob = { accessKey: 'bob', secretKey: 'bob-secret' }
    for (const [refusal, grant] of [
      [/access to vhost 'shop' refused/, 'Sub'],
      [/write access to queue 'a' in vhost 'shop'/, 'Pub'],
    ] as const) {
      cli.credentials = bob
      await cli.fails(`${move} shop --to-queue a`, refusal)
      cli.credentials = ROOT
      await cli.does(`acl grant User:bob Queue:shop/a ${grant}`)
    }
    cli.credentials = bob
    assert.deepEqual(await cli.sees(`${move} shop --to-queue a`, 'moved', 'left'), ['2 0'])
    cli.credentials = ROOT
    assert.deepEqual(await cli.sees('queue browse a --vhost shop', 'exchange', 'routingKey', 'body'), [
      'amq.fanout k x',
      'amq.default a y',
      'amq.default a z',
    ])
  })

  it('shows no BCC key, and keeps those that a Deny can depend on', async (t) => {
    const { channel, cli } = await start(t)
    await cli.does('queue create a', 'queue create b', 'binding create amq.fanout b')
    for (const exchange of ['amq.direct', 'amq.topic']) {
      await channel.bindQueue('a', exchange, 'k')
      channel.publish(exchange, 'k', Buffer.from(exchange), { CC: 'open', BCC: 'blind' })
    }
    await channel.waitForConfirms()
    await cli.fails('queue move a --to-exchange amq.fanout --yes', /1 message cannot be sent.*BCC/)
    await cli.does('queue move a --to-queue b --yes')
    assert.deepEqual(
      (await drain(channel, 'b')).map(({ properties }) => properties.headers?.['x-moved-from']),
      ['amq.direct k\namq.direct open', undefined],
    )
  })

  it('reports a defect after the first message, and keeps the rest if the target is deleted', async (t) => {
    const { channel, cli, system } = await start(t)
    await fill(channel, 'a', 'wxyz')
    await channel.assertQueue('b')
    const { mock } = t.mock.method(VhostPermit.prototype, 'checkSend')
    mock.mockImplementationOnce(() => assert.fail('defect'), 2)
    assert.notEqual((await cli.run(...'queue move a --to-queue b --yes'.split(' '))).exitCode, 0)
    assert.match(system.log.faults.splice(0).join(), /defect/)
    assert.equal(await bodiesOf(channel, 'b'), 'w')
    mock.mockImplementationOnce(function (this: VhostPermit) {
      t.mock.method(this.host.queues, 'find', () => undefined, { times: 1 })
    }, mock.callCount() + 1)
    await cli.fails('queue move a --to-queue b --yes', /no queue 'b'/)
    assert.equal(await bodiesOf(channel, 'a'), 'x')
  })

  it('checks user_id and the route in x-death, and keeps the replaced route [sweep]', async (t) => {
    const { channel, cli } = await start(t, GUARDED, 'root:root-secret')
    cli.credentials = ROOT
    await cli.does(
      ...['own', 'work', 'signed'].map((name) => `queue create ${name}`),
      'binding create amq.fanout own',
      'acl create-user bob --password bob-secret',
      'acl grant User:bob Queue:own,Queue:work,Queue:signed Pub,Sub',
      'acl grant User:bob Cluster:* Get',
    )
    const death = { queue: 'work', reason: 'rejected', exchange: 'amq.direct', 'routing-keys': ['pay'] }
    channel.publish('amq.fanout', 'k', Buffer.from('m'), { headers: { 'x-death': [death] } })
    channel.sendToQueue('signed', Buffer.from('s'), { userId: 'root' })
    await channel.waitForConfirms()
    const bob = { accessKey: 'bob', secretKey: 'bob-secret' }
    cli.credentials = bob
    await cli.fails('queue move signed --to-queue work --yes', /user_id property set to 'root'/)
    const { mock } = t.mock.method(Caller.prototype, 'logRefusal')
    assert.deepEqual(await cli.sees('dlq redrive Queue:own --dry-run', 'wouldSend', 'failed'), ['0 1'])
    assert.equal(mock.callCount(), 0)
    await cli.fails('dlq redrive Queue:own', /write access to exchange 'amq.direct'/)
    assert.equal(mock.callCount(), 1)
    cli.credentials = ROOT
    await cli.does(
      'dlq redrive Queue:own',
      'queue move signed --to-queue work --yes',
      'acl grant User:bob Exchange:amq.fanout Sub --decision Deny',
    )
    assert.deepEqual(await cli.sees('queue browse work', 'body'), ['m', 's'])
    cli.credentials = bob
    assert.deepEqual(await cli.sees('queue browse work', 'body'), ['s'])
  })

  it('sends one batch per second at a rate, and stops when it is interrupted', async (t) => {
    const { channel, cli } = await start(t)
    await fill(channel, 'a', 'vwxyz')
    await channel.assertQueue('b')
    const [pauses, { clock }] = [[] as number[], cli]
    const after = clock.after.bind(clock)
    t.mock.method(clock, 'monoMs', () => 0)
    t.mock.method(clock, 'after', (ms: number, callback: () => void) => {
      if (ms !== 1000) return after(ms, callback)
      if (pauses.push(ms) === 2) after(0, () => cli.interruption.abort())
      return after(pauses.length === 2 ? ms : 0, callback)
    })
    await cli.run(...'queue move a --to-queue b --rate 2 --yes'.split(' '))
    assert.deepEqual(
      [pauses.length, await bodiesOf(channel, 'b'), await bodiesOf(channel, 'a')],
      [2, 'vwxy', 'z'],
    )
  })

  it('needs the rights of a consumer and a publisher, lets a Deny follow, and is audited [sweep]', async (t) => {
    const { channel, cli } = await start(t, GUARDED, 'root:root-secret')
    cli.credentials = ROOT
    await reject(channel, 'pay', 's')
    await cli.does(
      ...['a', 'b', 'c'].map((name) => `queue create ${name}`),
      'binding create shop a --routing-key salary',
      'binding create amq.fanout c',
      'exchange send shop secret --routing-key salary',
      'queue send a open',
      'acl create-user intern --password intern-secret',
      'acl grant User:intern Queue:a,Queue:c,Queue:dead Sub',
      'acl grant User:intern Queue:b Pub,Sub',
      'acl grant User:intern Cluster:* Get',
    )
    const intern = { accessKey: 'intern', secretKey: 'intern-secret' }
    cli.credentials = intern
    await cli.fails('queue move pay --to-queue b --yes', /read access to queue 'pay'/)
    await cli.fails('queue move a --to-queue c --yes', /write access to queue 'c'/)
    await cli.fails('queue move a --to-exchange amq.fanout --yes', /write access to exchange/)
    await cli.fails('dlq redrive Queue:dead', /write access to queue 'pay'/)
    await cli.fails('tail Queue:pay', /read access to queue 'pay'/)
    cli.credentials = ROOT
    await cli.does('acl grant User:intern Exchange:shop Sub --decision Deny')
    cli.credentials = intern
    assert.deepEqual(await cli.sees('queue move a --to-queue b --yes', 'moved', 'left'), ['1 1'])
    assert.deepEqual(await cli.sees('dlq list Queue:dead'), [])
    assert.deepEqual(await cli.sees('dlq delete Queue:dead --yes', 'messages'), ['0'])
    for (const [move, queue] of [
      ['a --to-queue b', 'b'],
      ['b --to-exchange amq.fanout --routing-key other', 'c'],
    ]) {
      cli.credentials = ROOT
      await cli.does(`queue move ${move} --yes`)
      assert.deepEqual(await cli.sees(`queue browse ${queue}`, 'body'), ['open', 'secret'])
      cli.credentials = intern
      assert.deepEqual(await cli.sees(`queue browse ${queue}`, 'body'), ['open'])
    }
    cli.credentials = ROOT
    await cli.does('dlq delete Queue:dead --yes')
    const log = (
      await cli.sees('broker audit --max 100', 'user', 'request', 'subject', 'outcome', 'details')
    ).join('\n')
    assert.match(log, /intern TERN_TRANSFER_QUEUE Vhost:\/ Queue:a ok toQueue=b/)
    assert.match(log, /intern TERN_TRANSFER_QUEUE Vhost:\/ Queue:a refused/)
    assert.match(log, /root TERN_DELETE_DEAD_LETTERS Vhost:\/ Queue:dead ok .*=1/)
  })

  it('loses and repeats nothing if the broker is killed [sweep]', async (t) => {
    const broker = await BrokerProcess.create(t, { settings: { amqpListenPort: 0 } })
    const cli = new Operator(broker)
    const open = async (): Promise<ConfirmChannel> => {
      const { amqpAddresses } = await broker.start()
      return eventually(() => channelAt(String(amqpAddresses)))
    }
    const all = Array.from({ length: 30_000 }, (_, at) => String(at))
    let channel = await open()
    await fill(channel, 'a', all)
    await channel.assertQueue('b')
    const countOf = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount
    for (let kill = 0; kill < 2; kill++) {
      const before = await countOf('b')
      await eventually(() => cli.does('queue show a'))
      const move = cli.run(...'queue move a --to-queue b --rate 4000 --max 12000 --yes'.split(' '))
      while ((await countOf('b')) === before);
      await broker.kill()
      assert.notEqual((await move).exitCode, 0)
      channel = await open()
      assert.equal((await countOf('a')) + (await countOf('b')), all.length)
    }
    await eventually(() => cli.does('queue move a --to-queue b --yes'))
    const got: string[] = []
    assert.deepEqual([await countOf('a'), await countOf('b')], [0, all.length])
    await channel.consume('b', (message) => got.push(String(message?.content)), { noAck: true })
    await eventually(() => got.length === all.length)
    assert.deepEqual(got, all)
  })
})

describe('the dead letters of queues', () => {
  it('are found, redriven to where each died, and deleted', async (t) => {
    const { channel, cli } = await start(t)
    await reject(channel, 'mail', 'abc')
    await reject(channel, 'pay', 'def')
    await fill(channel, 'dead', ['no letter'])
    await cli.does('queue create audit', 'binding create shop audit --routing-key #')
    assert.deepEqual(await cli.sees('dlq summary', 'queueName', 'vhost', 'deadLetters'), ['dead / 7'])
    assert.deepEqual(
      await cli.sees('dlq list Queue:dead --origin pay --max 2', 'routingKey', 'cause', 'body'),
      ['pay.d rejected d', 'pay.e rejected e'],
    )
    for (const search of [
      '--cause expired',
      '--to now-1h',
      '--key dead',
      '--grep letter',
      '--origin ',
      '--key ',
    ])
      assert.deepEqual(await cli.sees(`dlq list Queue:dead ${search}`), [], search)
    assert.deepEqual(await cli.sees('dlq redrive Queue:dead --dry-run', 'wouldSend', 'origins'), [
      '6 mail (3), pay (3)',
    ])
    const [id] = await cli.sees('dlq list Queue:/dead --grep pay.e', 'id')
    await cli.does(`dlq redrive Queue:dead --id ${id}`)
    assert.deepEqual(await cli.sees('dlq summary', 'queueName'), ['dead'])
    const [again] = await drain(channel, 'pay')
    assert.deepEqual([again?.fields.exchange, again?.fields.routingKey], ['shop', 'pay.e'])
    for (const command of ['delete Queue:dead --yes', 'redrive Queue:dead'])
      await cli.fails(`dlq ${command} --grep `, /--grep must not be empty/)
    await cli.fails('dlq delete Queue:dead --key mail.b', /--yes/)
    await cli.fails('dlq delete Queue:dead --cause exhausted --yes', /must be one of rejected, expired/)
    assert.deepEqual(await cli.sees('dlq delete Queue:dead --key mail.b --yes', 'messages'), ['1'])
    await channel.deleteQueue('mail')
    await cli.fails('dlq redrive Queue:dead', /2 messages cannot be sent.*no queue 'mail'/)
    assert.deepEqual([await bodiesOf(channel, 'pay'), await bodiesOf(channel, 'audit')], ['df', ''])
    assert.deepEqual(await cli.sees('dlq delete Queue:dead --yes', 'messages'), ['2'])
    assert.equal(await bodiesOf(channel, 'dead'), 'no letter')
    assert.deepEqual(await cli.sees('dlq summary'), [])
    await cli.fails('dlq list Queue:dead --id x', /--id must be/)
    await cli.fails('dlq redrive Queue:dead --again', /--again does not apply/)
    await cli.fails('dlq list Mqtt:a', /takes no name/)
  })

  it('count their deaths across a redrive from a dead-letter exchange', async (t) => {
    const { channel, cli } = await start(t)
    await cli.does('queue create dead', 'binding create amq.fanout dead')
    await channel.assertQueue('work', { deadLetterExchange: 'amq.fanout' })
    await cli.does('queue send work m')
    for (const deaths of ['1', '2']) {
      channel.reject((await channel.get('work')) || assert.fail('no message'), false)
      await eventually(async () =>
        assert.deepEqual(await cli.sees('dlq list Queue:dead', 'deaths'), [deaths]),
      )
      await cli.does('dlq redrive Queue:dead')
    }
  })

  it('are not seen in the work queues of an exchange that has them under another key', async (t) => {
    const { channel, cli } = await start(t)
    for (const [type, pattern] of [
      ['direct', 'dead.jobs'],
      ['topic', 'dead.#'],
    ] as const) {
      const exchange = `amq.${type}`
      await channel.assertQueue(`${type}-jobs`, {
        deadLetterExchange: exchange,
        deadLetterRoutingKey: 'dead.jobs',
      })
      await channel.bindQueue(`${type}-jobs`, exchange, 'work.*')
      await fill(channel, `${type}-dead`, 'm')
      await channel.bindQueue(`${type}-dead`, exchange, pattern)
      await cli.does(`queue send ${type}-jobs m`)
    }
    assert.deepEqual(await cli.sees('dlq summary', 'queueName'), ['direct-dead', 'topic-dead'])
  })

  it('return from ActiveMQ.DLQ to a STOMP consumer', async (t) => {
    const { cli, system } = await start(t, { stompListenPort: '0' })
    const socket = connectTcp(Number(system.addressOf('stomp').split(':').at(-1)), '127.0.0.1')
    t.after(() => socket.destroy())
    let text = ''
    socket.on('error', () => undefined).on('data', (part) => (text += part))
    socket.write('CONNECT\naccept-version:1.2\n\n\0')
    await once(socket, 'data')
    socket.write('SEND\ndestination:/queue/jobs\npersistent:true\ncolor:red\n\nkite\0')
    socket.write('SUBSCRIBE\ndestination:/queue/jobs\nid:s\nack:client-individual\n\n\0')
    await eventually(() => text.includes('kite'))
    socket.write(`NACK\nrequeue:false\nid:${/\nack:(.*)/.exec(text)?.[1]}\n\n\0`)
    text = ''
    await eventually(async () =>
      assert.deepEqual(await cli.sees('dlq summary', 'queueName'), ['ActiveMQ.DLQ']),
    )
    assert.deepEqual(await cli.sees('dlq list Queue:ActiveMQ.DLQ', 'origin', 'reason', 'body'), [
      'jobs a consumer has rejected the message kite',
    ])
    await cli.does('dlq redrive Queue:ActiveMQ.DLQ')
    await eventually(() => text.includes('kite'))
    for (const header of ['destination:/queue/jobs', 'color:red']) assert(text.includes(header), text)
  })
})

describe('tail and message send', () => {
  it('cannot read the history of a queue', async (t) => {
    const { channel, system } = await start(t)
    await fill(channel, 'jobs', 'ab')
    await channel.get('jobs', { noAck: true })
    const { admin } = await system.client()
    const scan = async (): Promise<string> => {
      const extFields = { vhost: '/', queue: 'jobs', scope: 'arrivals', next: '0' }
      const request = { code: amqpCalls.TERN_SCAN_QUEUE.code, extFields }
      const { body } = await admin.ask(`127.0.0.1:${system.brokerAddress.port}`, request)
      const { items }: { items: { bodyBase64: string }[] } = JSON.parse(String(body))
      return items.map(({ bodyBase64 }) => atob(bodyBase64)).join('')
    }
    assert.equal(await scan(), 'ab')
    const later = Date.now() + 61_000
    t.mock.getter(QueueEngine.prototype, 'nowMs', () => later)
    assert.equal(await scan(), 'b')
  })

  it('show only later messages, say which are taken, and report those that are missed', async (t) => {
    const { channel, cli } = await start(t)
    await fill(channel, 'jobs', ['consumed before', 'waiting before'])
    await channel.get('jobs', { noAck: true })
    const after = cli.clock.after.bind(cli.clock)
    const steps = [
      async () => {
        await fill(channel, 'jobs', 'ab')
        for (let count = 0; count < 2; count++) await channel.get('jobs', { noAck: true })
      },
      async () => {
        await fill(channel, 'jobs', 'cd')
        for (let count = 0; count < 2; count++) await channel.get('jobs', { noAck: true })
        const later = Date.now() + 61_000
        t.mock.getter(QueueEngine.prototype, 'nowMs', () => later)
      },
    ]
    // Each step runs while the tail pauses.
    t.mock.method(cli.clock, 'after', (ms: number, callback: () => void) => {
      const step = ms === 200 && steps.shift()
      return after(step ? 0 : ms, step ? () => void step().then(callback) : callback)
    })
    const { error, out } = await cli.run('tail', 'Queue:jobs', '--max', '3')
    assert.match(out, /^\S+( \S+)? taken +jobs a\n.* waiting jobs b\n.* waiting jobs d\n$/)
    assert.match(error, /1 message left the queue too long ago/)
  })

  for (const [tail, send] of [
    ['Queue:jobs', 'Queue:jobs'],
    ['Mqtt:home/#', 'Mqtt:home/lamp'],
  ] as const)
    it(`take ${tail}`, async (t) => {
      const { channel, cli } = await start(t, { mqttListenPort: '0', kafkaListenPort: '0' })
      const consumed: string[] = []
      await fill(channel, 'jobs', ['old'])
      await fill(channel, 'other', [])
      await channel.bindQueue('jobs', 'amq.topic', 'home.#')
      await channel.consume('jobs', (message) => consumed.push(String(message?.content)), { noAck: true })
      let [isDone, sent] = [false, 0]
      const tailing = cli.run('tail', tail, '--max', '2').finally(() => {
        isDone = true
      })
      await eventually(async () => {
        await cli.does('message send Queue:other wrong', `message send ${send} new`)
        sent++
        return isDone
      })
      assert.match((await tailing).out, /^(.* (jobs|home\/lamp) new\n){2}$/)
      await eventually(() => consumed.length === 1 + sent)
      await cli.fails(`message send ${send} m --tag a`, /--tag does not apply/)
      await cli.fails('tail orders --vhost shop', /--vhost requires/)
    })
})
