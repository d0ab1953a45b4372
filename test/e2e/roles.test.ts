import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { Disk } from '#ternmq/base/host.ts'
import type { Replication } from '#ternmq/broker/topics/replication/replication.ts'
import { type Client, connect } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { exclusionOf } from '#ternmq/replication/exclusion.ts'
import { GroupBroker, groupOf, pairOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const SEND_FIELDS = {
  ...{ producerGroup: 'p', defaultTopic: 'TBW102', defaultTopicQueueNums: '4', sysFlag: '0' },
  ...{ bornTimestamp: '0', flag: '0', properties: '', reconsumeTimes: '0', unitMode: 'false' },
}

interface Group {
  readonly client: Client
  readonly cli: TestCli
  readonly master: GroupBroker
  readonly slave: GroupBroker
  send(body: string): Promise<number>
}

/** A master and a slave that has copied a message. */
async function start(t: TestContext): Promise<Group> {
  const test = await TestSystem.start(t)
  const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
  await master.start()
  await slave.start()
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  // a new client has no old routes
  const send = async (body: string): Promise<number> =>
    Number((await (await test.client()).producer().send({ topic: 'orders', body })).queueOffset)
  return { client, cli: new TestCli(test), master, slave, send }
}

function hasAll(master: GroupBroker, slave: GroupBroker): Promise<void> {
  return until(() => {
    const end = master.status?.self.logEnd
    return end !== undefined && end > 0 && slave.status?.self.logEnd === end
  })
}

describe('a slave becomes the master', () => {
  it('when its settings and then those of the old master are changed, with no message in between [sweep]', async (t) => {
    const { master, send, slave } = await start(t)
    for (const [old, next] of [
      [master, slave],
      [slave, master],
    ] as const) {
      await send('one')
      await hasAll(old, next)
      await next.stop()
      await next.start({ brokerRole: 'ASYNC_MASTER' })
      assert.match(next.system?.refusal ?? '', /another broker at .* is the master of group/)
      await old.stop()
      await old.start({ brokerRole: 'SLAVE', brokerId: '1' })
      await until(() => next.system?.isReady === true && next.system.refusal === undefined, {
        withinMs: LOOK_MS_MAX,
      })
      assert.equal(next.status?.role, 'ASYNC_MASTER')
      await hasAll(next, old)
    }
    assert.equal(await send('last'), 2)
  })

  it('only by a decision if the old master has got messages in between [sweep]', async (t) => {
    const { cli, master, send, slave } = await start(t)
    await send('one')
    await hasAll(master, slave)
    await slave.stop()
    await slave.start({ brokerRole: 'ASYNC_MASTER' })
    await send('two')
    await master.stop()
    await master.start({ brokerRole: 'SLAVE', brokerId: '1' })
    await until(() => /has messages of group that are missing here/.test(slave.system?.refusal ?? ''), {
      withinMs: LOOK_MS_MAX,
    })
    await cli.run('broker', 'promote', master.address)
    const late = await cli.run('broker', 'promote', slave.address, '--force')
    assert.match(late.error, /another broker at .* is the master of group/)
    await until(() => /another broker at .* is the master of group/.test(slave.system?.refusal ?? ''), {
      withinMs: LOOK_MS_MAX,
    })
    assert.equal(await send('three'), 2)
  })

  it('by one command while it runs, and keeps queue offsets; the old master accepts nothing until it is a slave', async (t) => {
    const { cli, client, master, send, slave } = await start(t)
    assert.equal(await send('one'), 0)
    await hasAll(master, slave)

    const early = await cli.run('broker', 'promote', slave.address)
    assert.equal(early.exitCode, 1)
    assert.match(early.error, /the master .* is running. For a planned change, add --force/)

    await master.stop()
    const { out, error } = await cli.run('broker', 'promote', 'group')
    assert.match(out, /is the master now/, error)
    assert.match(out, /set brokerRole=SLAVE/)
    assert.match(out, /is an ASYNC_MASTER.*set brokerRole=SYNC_MASTER and inSyncReplicas=2/)
    assert.equal(await send('two'), 1)

    await master.start()
    assert.equal(master.status?.role, 'SLAVE')
    assert.match(master.system?.refusal ?? '', /another broker at .* is the master of group/)
    assert.ok(master.system?.refusal?.includes(`run: ternmq broker promote ${master.address} --force`))
    const shown = (await cli.run('broker', 'replication')).out
    assert.ok(shown.includes(master.address) && shown.includes(slave.address), shown)
    // as a client with an old route does
    const { broker } = master.system ?? {}
    const end = broker?.store.log.end
    await assert.rejects(
      client.admin.ask(master.address, {
        code: RequestCode.SEND_MESSAGE,
        extFields: { ...SEND_FIELDS, topic: 'orders', queueId: '0' },
        body: Buffer.from('late'),
      }),
      { code: 'busy' },
    )
    assert.equal(broker?.store.log.end, end)
    assert.equal(await send('three'), 2)
    await master.stop()

    await master.start({ brokerRole: 'SLAVE', brokerId: '2' })
    await hasAll(slave, master)

    // the role is stored, although the settings still say SLAVE
    await slave.stop()
    await slave.start()
    assert.equal(slave.status?.role, 'ASYNC_MASTER')
    assert.ok(slave.log.some((line) => line.includes('although the settings still say SLAVE')))
    assert.equal(await send('four'), 3)
  })

  it('and the old master continues without its messages if it is stopped first [sweep]', async (t) => {
    const { cli, master, send, slave } = await start(t)
    await send('one')
    await hasAll(master, slave)
    await master.stop()
    await cli.run('broker', 'promote', slave.address)
    await send('lost')
    await master.start()
    const resume = ['broker', 'promote', master.address, '--force']
    const early = await cli.run(...resume)
    assert.match(early.error, /stop that one first. Then run: ternmq broker promote/)
    await slave.stop()
    const { error, out } = await cli.run(...resume)
    assert.match(out, /are missing here/, error)
    // the decision counts until there are new messages, and then they do
    for (let count = 0; count < 2; count++) {
      await slave.start()
      assert.equal(slave.status?.role, 'SLAVE')
      await master.stop()
      await master.start()
      assert.equal(master.system?.refusal, undefined)
      await slave.stop()
      assert.equal(await send('new'), 1 + count)
    }
  })

  it('again after the settings of all shards were changed because of another one [sweep]', async (t) => {
    const { cli, master, send, slave } = await start(t)
    const storePathRootDir = '/store/shard-1'
    await send('one')
    await hasAll(master, slave)
    await master.stop()
    await cli.run('broker', 'promote', slave.address)
    await master.start({ storePathRootDir })
    assert.match(
      master.system?.refusal ?? '',
      /makes all shards with these settings slaves: run ternmq broker/,
    )

    // what happens to a healthy shard then
    await slave.stop()
    await slave.start({ brokerRole: 'SLAVE', brokerId: '3' })
    await master.stop()
    await master.start({ brokerRole: 'SLAVE', brokerId: '2' })
    const { error } = await cli.run('broker', 'promote', slave.address)
    assert.equal(error, '')
    assert.equal(await send('two'), 1)
    await hasAll(slave, master)
  })

  it('only one of two that are promoted at the same time [sweep]', async (t) => {
    for (const delayMs of [0, 0, 100, 400]) {
      const test = await TestSystem.start(t)
      const [master, ...slaves] = await groupOf(t, test, 3)
      for (const broker of [master, ...slaves]) await broker?.start()
      const client = await test.client()
      await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
      await (await test.client()).producer().send({ topic: 'orders', body: 'one' })
      for (const slave of slaves) await hasAll(master as GroupBroker, slave)
      await master?.stop()
      const cli = new TestCli(test)
      const results = await Promise.all(
        slaves.map(async ({ address }, index) => {
          await pause(index * delayMs)
          return cli.run('broker', 'promote', address)
        }),
      )
      const errors = results.map(({ error }) => error).filter((error) => error !== '')
      assert.match(
        errors.join(),
        /is becoming the master at the same time|the master \S+ is running|does not respond|is the master now/,
      )
      assert.equal(errors.length, 1)
      const roles = slaves.map(({ status }) => status?.role).toSorted()
      assert.deepEqual(roles, ['ASYNC_MASTER', 'SLAVE'])
      await until(() => slaves.some(({ status }) => status?.role === 'SLAVE' && status.self.isInSync))
    }
  })

  it('with all messages, although another one is promoted during a planned change [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    const brokers = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
    const [master, second, third] = brokers
    for (const broker of brokers) await broker.start()
    await (await test.client()).admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
    const producer = (await test.client()).producer()
    const cli = new TestCli(test)
    for (const [count, delayMs] of [50, 150, 300].entries()) {
      await producer.send({ topic: 'orders', body: 'm' })
      const present = brokers.find(({ status }) => status?.role !== 'SLAVE') ?? master
      const others = brokers.filter((broker) => broker !== present) as [GroupBroker, GroupBroker]
      await Promise.all(others.map((other) => hasAll(present, other)))
      const first = cli.run('broker', 'promote', others[0].address, '--force')
      await pause(delayMs)
      await cli.run('broker', 'promote', others[1].address, '--force')
      await first
      const isMaster = ({ status }: GroupBroker): boolean => status !== undefined && status.role !== 'SLAVE'
      await until(() => brokers.filter(isMaster).length === 1)
      const end = brokers.find(isMaster)?.system?.broker?.store.queues.existing('orders', 0)?.maxOffset
      assert.equal(end, count + 1)
      await until(() => [second, third, master].filter(({ status }) => status?.self.isInSync).length === 3)
    }
  })

  it('if it has the messages of the last master, although an older one has a longer log [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    const [old, next, third] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
    for (const broker of [old, next, third]) await broker.start()
    const client = await test.client()
    await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
    const send = async (body: string | Buffer) =>
      (await test.client()).producer().send({ topic: 'orders', body })
    await send('on all')
    await Promise.all([hasAll(old, next), hasAll(old, third)])
    await Promise.all([next.stop(), third.stop()])
    await send(randomBytes(10_000))
    await old.stop()
    await next.start()
    await third.start()
    await promote(client, next)
    await send('newer')
    await hasAll(next, third)
    await next.stop()
    await old.start({ brokerRole: 'SLAVE', brokerId: '7' })
    const cli = new TestCli(test)
    const wrong = await cli.run('broker', 'promote', old.address, '--force')
    assert.match(wrong.error, /the slave .* has messages of a later master, which are missing here. Promote/)
    const { error } = await cli.run('broker', 'promote', third.address, '--force')
    assert.equal(error, '')
    assert.equal(third.system?.broker?.store.queues.existing('orders', 0)?.maxOffset, 2)
  })

  it('with the offsets that consumers have committed at another slave [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    const [old, next, third] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
    for (const broker of [old, next]) await broker.start()
    // it never reaches the new master
    await third.start({ haMasterAddress: `127.0.0.1:${Number(old.settings.listenPort) + 1}` })
    const client = await test.client()
    await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
    await (await test.client()).producer().send({ topic: 'orders', body: 'one' })
    await Promise.all([hasAll(old, next), hasAll(old, third)])
    await old.stop()
    third.system?.broker?.groups.getOrCreate('billing')
    const extFields = { consumerGroup: 'billing', topic: 'orders', queueId: '0', commitOffset: '1' }
    await client.admin.ask(third.address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, extFields })
    await promote(client, next)
    assert.equal(next.system?.broker?.offsets.find('billing', 'orders')?.get(0), 1)
  })

  it('not if its master had refused it, unless an operator accepts the loss [sweep]', async (t) => {
    const { cli, master, send, slave } = await start(t)
    await send('on both')
    await hasAll(master, slave)
    await diverge({ master, send, slave })
    await master.start()
    await slave.start()
    await until(() => slave.status?.self.isDiverged === true)
    assert.match((await cli.run('broker', 'replication')).error, /has diverged/)
    assert.match(exclusionOf(slave.disk, '/store') ?? '', /broker rebuild/)
    await master.stop()
    const { out } = await cli.run('doctor')
    assert.match(out, /start the master, which has messages that are missing at/)
    const early = await cli.run('broker', 'promote', slave.address)
    assert.match(early.error, /had refused this slave.*To lose these messages, add --force/)
    const { error } = await cli.run('broker', 'promote', slave.address, '--force')
    assert.equal(error, '')
    assert.equal(exclusionOf(slave.disk, '/store'), undefined)
  })

  it('not in a planned change that would confirm messages with fewer copies [sweep]', async (t) => {
    const { cli, master, slave } = await start(t)
    await master.stop()
    await master.start({ brokerRole: 'SYNC_MASTER', inSyncReplicas: '2' })
    await until(() => slave.status?.self.isInSync === true)
    const early = await cli.run('broker', 'promote', slave.address, '--force')
    assert.match(early.error, /has inSyncReplicas=2, and this slave 1.*Set inSyncReplicas=2 in its settings/)
    assert.equal(master.status?.role, 'SYNC_MASTER')
  })

  it('in exchange with the running master, which becomes a slave, and back again [sweep]', async (t) => {
    const { cli, client, master, send, slave } = await start(t)
    const producer = client.producer()
    for (let i = 0; i < 50; i++) await producer.send({ topic: 'orders', body: `m${i}` })
    await hasAll(master, slave)
    const there = await cli.run('broker', 'promote', slave.address, '--force')
    assert.match(there.out, /is a slave now/, there.error)
    assert.deepEqual([master.status?.role, slave.status?.role], ['SLAVE', 'ASYNC_MASTER'])
    assert.equal(await send('next'), 50)
    await hasAll(slave, master)
    const back = await cli.run('broker', 'promote', master.address, '--force')
    assert.match(back.out, /is a slave now/, back.error)
    assert.deepEqual([master.status?.role, slave.status?.role], ['ASYNC_MASTER', 'SLAVE'])
    assert.equal(await send('last'), 51)
    await hasAll(master, slave)
  })
})

it('a producer that sends all the time notices a planned change only by a pause [sweep]', async (t) => {
  const { cli, client, master, slave } = await start(t)
  const producer = client.producer()
  await producer.send({ topic: 'orders', body: 'first' })
  await hasAll(master, slave)
  for (const next of [slave, master]) {
    const sends: Promise<unknown>[] = []
    const change = cli.run('broker', 'promote', next.address, '--force')
    let isChanged = false
    void change.then(() => {
      isChanged = true
    })
    while (!isChanged) {
      sends.push(producer.send({ topic: 'orders', body: 'm' }))
      await pause(10)
    }
    assert.match((await change).out, /is a slave now/)
    await Promise.all(sends)
    await producer.send({ topic: 'orders', body: 'after it' })
    await until(() => (next === slave ? master : slave).status?.self.isInSync === true)
  }
})

/** A broker that stands by looks at the other one every 5 s. */
const LOOK_MS_MAX = 15_000

/** How long NameServers may name the wrong master after a change. */
const ROUTE_MS_MAX = 15_000

describe('with a NameServer on each machine', () => {
  it('all of them name the new master, whether the old one returns as a master or as a slave [sweep]', async (t) => {
    const { clientOf, first, isMaster, second } = await startPair(t)
    await first.stop()
    await promote(await clientOf(1), second)
    // which of both registers first with the NameServer that was down is a matter of luck
    for (let round = 0; round < 3; round++) {
      await first.start()
      assert.match(first.system?.refusal ?? '', /another broker at .* is the master of group/)
      await isMaster(second)
      await first.stop()
    }
    await first.start({ brokerRole: 'SLAVE', brokerId: '1' })
    await isMaster(second)
    await hasAll(second, first)

    // the new master has been registered everywhere for a while, and its next heartbeat is far
    await pause(3000)
    await first.stop()
    await first.start({ brokerRole: 'SLAVE', brokerId: '1' })
    await isMaster(second)

    // its settings still say SLAVE, and nobody else needs its name
    await second.stop()
    await second.start()
    assert.equal(second.system?.registrationProblem, undefined)
    await isMaster(second)
  })

  it('a former master follows its successor if its settings say SLAVE [sweep]', async (t) => {
    const { clientOf, first, isMaster, second } = await startPair(t)
    await first.stop()
    await promote(await clientOf(1), second)
    await first.start({ brokerRole: 'SLAVE', brokerId: '2' })
    await hasAll(second, first)
    await second.stop()
    await promote(await clientOf(0), first)
    await second.start()
    assert.equal(second.system?.refusal, undefined)
    assert.equal(second.status?.role, 'SLAVE')
    await isMaster(first)
    await hasAll(first, second)
  })

  it('a former master does not follow a broker of RocketMQ that has never copied it', async (t) => {
    const { clientOf, first, second } = await startPair(t)
    await first.stop()
    await promote(await clientOf(1), second)
    await second.stop()
    await first.start()
    // such a broker tells its settings, but not its state
    t.mock.method(first.system?.broker?.replication as Replication, 'status', () => {
      throw new Error('not supported')
    })
    await second.start()
    assert.match(second.system?.refusal ?? '', /^a RocketMQ broker at .* started by mistake, stop it/)
    assert.equal(second.status?.self.brokerId, 0)
  })

  it('a master that was cut off while a slave replaced it accepts no more messages when it is back [sweep]', async (t) => {
    const { first, isMaster, second } = await startPair(t)
    await second.stop()
    // the first one tries to register there each second: now is the time for the other one to be
    // the first
    await pause(1200)
    // it does not learn that its master runs
    await second.start({ brokerRole: 'ASYNC_MASTER', namesrvAddr: '' })
    await until(() => first.system?.refusal !== undefined)
    assert.equal(second.system?.refusal, undefined)
    await second.stop()
    await second.start({ brokerRole: 'ASYNC_MASTER' })
    await isMaster(second)
  })

  it('a master that was refused registers when the other one has become a slave [sweep]', async (t) => {
    const { clientOf, first, isMaster, second } = await startPair(t)
    await first.stop()
    await promote(await clientOf(1), second)
    // nobody tells the old master about the new one, so both accept messages for a while
    for (const suffix of ['', '.bak', '.twin']) {
      const path = `/store/ternmq/group.json${suffix}`
      if (first.disk.statSync(path)) first.disk.unlinkSync(path)
    }
    await first.start({ namesrvAddr: '' })
    const isRefused = (): boolean => second.log.some((line) => /not registered with NameServer/.test(line))
    await until(() => isRefused() || first.system?.refusal !== undefined)
    await first.stop()
    await first.start({ brokerRole: 'SLAVE', brokerId: '2' })
    await isMaster(second)
  })
})

async function startPair(t: TestContext) {
  const { brokers, namesrvs } = await pairOf(t)
  const [first, second] = brokers
  await first.start()
  await second.start()
  const clientOf = async (at: 0 | 1): Promise<Client> => {
    const client = await connect({ namesrv: namesrvs[at] })
    t.after(() => client.close())
    return client
  }
  const client = await clientOf(0)
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  await client.producer().send({ topic: 'orders', body: 'one' })
  await hasAll(first, second)
  const masterAt = async (at: 0 | 1): Promise<string | undefined> =>
    (await (await clientOf(at)).admin.clusterInfo()).brokerAddrTable.get('group')?.brokerAddrs.get(0)
  const isMaster = ({ address }: GroupBroker): Promise<void> =>
    until(async () => (await masterAt(0)) === address && (await masterAt(1)) === address, {
      withinMs: ROUTE_MS_MAX,
    })
  return { clientOf, first, isMaster, second }
}

async function promote({ admin }: Client, slave: GroupBroker): Promise<void> {
  await admin.ask(slave.address, { code: RequestCode.TERN_PROMOTE_SLAVE, extFields: { isForced: 'false' } })
  await until(() => slave.status?.role === 'ASYNC_MASTER' && slave.system?.isReady === true)
}

it('a slave with the brokerId of another one reports this, and follows when it has its own', async (t) => {
  const test = await TestSystem.start(t)
  const [master, first, second] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  await master.start()
  await first.start()
  await second.start({ brokerId: '1' })
  assert.match(second.status?.self.problem ?? '', /the same brokerId 1. Set a different brokerId/)
  const { out } = await new TestCli(test).run('doctor')
  assert.match(out, /set another brokerId for the broker at/)
  await second.stop()
  await second.start()
  await until(() => second.status?.self.isInSync === true)
})

it('a slave that is behind another one is not promoted while the master runs, and the reason is the master [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [master, first, second] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  await master.start()
  await first.start()
  await (await test.client()).admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  await (await test.client()).producer().send({ topic: 'orders', body: 'one' })
  await hasAll(master, first)
  // it cannot copy anything
  await second.start({ haMasterAddress: `127.0.0.1:${(await freePorts()).broker}` })
  const cli = new TestCli(test)
  const planned = await cli.run('broker', 'promote', second.address)
  assert.match(planned.error, /the master .* is running. For a planned change, add --force/)
  await master.stop()
  for (const force of [[], ['--force']]) {
    const late = await cli.run('broker', 'promote', second.address, ...force)
    assert.match(late.error, /the slave .* more bytes of messages. Promote it instead/)
  }
  // a refusal changes nothing for the others
  await master.start()
  await until(() => first.status?.self.isInSync === true, { withinMs: 10_000 })
})

it('a slave that was behind another one needs --force also after that one has ended [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [master, first, second] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  for (const broker of [master, first, second]) await broker.start()
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  const producer = client.producer()
  await producer.send({ topic: 'orders', body: 'one' })
  await hasAll(master, second)
  await second.stop()
  await producer.send({ topic: 'orders', body: 'two' })
  await hasAll(master, first)
  await master.stop()
  await second.start()
  const promote = (...flags: string[]) => new TestCli(test).run('broker', 'promote', second.address, ...flags)
  assert.match((await promote()).error, /more bytes of messages/)
  await first.stop()
  assert.match((await promote()).error, /does not respond, and may have messages that are missing here/)
  assert.match((await promote('--force')).out, /is the master now.*has not reached the old master/s)
})

it('a master with a full disk accepts a new slave', async (t) => {
  const test = await TestSystem.start(t)
  const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
  await master.start()
  master.disk.capacityBytes = 1
  await slave.start()
  await until(() => master.status?.slaves.some(({ problem }) => problem === '') === true)
  assert.deepEqual(
    master.log.filter((line) => line.includes('refused a slave')),
    [],
  )
  master.disk.capacityBytes = undefined
})

it('a refused slave is not ready, until the cause is corrected; chosen alone, it has its id and lag', async (t) => {
  const test = await TestSystem.start(t)
  const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
  await master.start()
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  await client.producer().send({ topic: 'orders', body: 'm' })
  await slave.start({ mappedFileSizeCommitLog: String(2 * 1024 * 1024) })
  await until(() => slave.system?.refusal !== undefined)
  assert.match(slave.system?.refusal ?? '', /does not copy its master: its mappedFileSizeCommitLog/)
  const cli = new TestCli(test)
  const rowsOf = (broker: string): Promise<Record<string, unknown>[]> =>
    cli.json('broker', 'replication', '--broker', broker)
  const [refused] = await rowsOf(slave.address)
  assert.deepEqual([refused?.id, refused?.behind], [1, master.status?.self.logEnd])
  await slave.stop()

  await slave.start()
  await hasAll(master, slave)
  assert.equal(slave.system?.refusal, undefined)
  const group = await rowsOf('group')
  assert.deepEqual(
    group.map(({ id, problem }) => [id, problem]),
    [
      [0, ''],
      [1, ''],
    ],
  )
  const alone = await rowsOf(slave.address)
  assert.deepEqual(
    alone.map(({ behind, id }) => [id, behind]),
    [[1, 0]],
  )
})

it('clients read from a slave that has the messages, not from an empty one that was refused [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [master, refused, slave] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  const reads = { slaveReadEnable: 'true' }
  await master.start(reads)
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  await client.producer().send({ topic: 'orders', body: 'm' })
  await refused.start({ ...reads, mappedFileSizeCommitLog: String(2 * 1024 * 1024) })
  await slave.start(reads)
  await hasAll(master, slave)
  await until(() => refused.system?.refusal !== undefined)
  await master.stop()

  const reader = (await test.client()).consumer({ group: 'g', topic: 'orders', from: 'earliest' })
  const [message] = await reader.pull({ waitMs: 10_000 })
  assert.equal(String(message?.body), 'm')
  const queues: Record<string, unknown>[] = await new TestCli(test).json('topic', 'status', 'orders')
  assert.equal(queues[0]?.maxOffset, 1)

  // the same for one that starts with an empty disk now
  await refused.stop()
  await refused.start(reads)
  const late = (await test.client()).consumer({ group: 'late', topic: 'orders', from: 'earliest' })
  assert.equal((await late.pull({ waitMs: 10_000 })).length, 1)
})

it('clients read all topics and messages while the master is down, although a slave without them starts first [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [master, behind, slave] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  const reads = { slaveReadEnable: 'true' }
  await master.start(reads)
  await behind.start(reads)
  await slave.start(reads)
  const client = await test.client()
  const send = async (topic: string): Promise<void> => {
    await client.admin.createTopic({ topic, queueCount: 1, brokerName: 'group' })
    await client.producer().send({ topic, body: 'm' })
  }
  await send('old')
  await hasAll(master, behind)
  await behind.stop()
  await client.producer().send({ topic: 'old', body: 'm2' })
  await send('new')
  await hasAll(master, slave)
  for (const each of [slave, master]) await each.stop()

  const countIn = async (topic: string, group: string): Promise<number> => {
    const consumer = (await test.client()).consumer({ group, topic, from: 'earliest' })
    return (await consumer.pull({ waitMs: 10_000 })).length
  }
  await behind.start(reads)
  await slave.start(reads)
  await until(async () => {
    const route = await (await test.client()).admin.route('old')
    return route.brokerDatas[0]?.brokerAddrs.has(1) === false
  })
  assert.deepEqual([await countIn('old', 'g'), await countIn('new', 'h')], [2, 1])

  // the same for one that starts with an empty disk
  await slave.stop()
  await behind.stop()
  const empty = new GroupBroker(behind.settings)
  t.after(() => empty.stop())
  await empty.start(reads)
  await slave.start(reads)
  assert.deepEqual([await countIn('old', 'late'), await countIn('new', 'later')], [2, 1])
})

it('a slave with the port for clients in haMasterAddress names the right one', async (t) => {
  const test = await TestSystem.start(t)
  const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
  await master.start()
  const haMasterAddress = master.address
  const [host, port] = haMasterAddress.split(':')
  const right = `${host}:${Number(port) + 1}`
  const problem = (): string => slave.status?.self.problem ?? ''

  for (const given of [haMasterAddress, `localhost:${port}`]) {
    await slave.start({ haMasterAddress: given })
    await until(() => problem().includes(`Set its address for slaves: ${right}`))
    await slave.stop()
  }

  // without the NameServer of the master, only a guess is possible
  await slave.start({ haMasterAddress, namesrvAddr: '' })
  await until(() => problem().includes(`the port before haMasterAddress=${haMasterAddress}`))
  assert.match(problem(), /must have the haListenPort of the master, and that must be its listenPort \+ 1/)
})

it('a slave finds a master with its own haListenPort as its error says', async (t) => {
  const test = await TestSystem.start(t)
  const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
  const { broker: haListenPort } = await freePorts()
  await master.start({ haListenPort: String(haListenPort) })
  const haMasterAddress = `127.0.0.1:${haListenPort}`
  await slave.start({ haMasterAddress, namesrvAddr: '' })
  await until(
    () => slave.status?.self.problem.includes('Set namesrvAddr to a NameServer of the master') === true,
  )
  await slave.stop()
  await slave.start({ haMasterAddress })
  await until(() => slave.status?.self.isInSync === true)
})

it('a slave that cannot start again as the master reports why', async (t) => {
  const test = await TestSystem.start(t)
  const [, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
  const { broker: haListenPort } = await freePorts()
  await slave.start({ haListenPort: String(haListenPort) })
  const other = createServer().listen(haListenPort, '127.0.0.1')
  t.after(() => other.close())
  await once(other, 'listening')
  const promote = { code: RequestCode.TERN_PROMOTE_SLAVE, extFields: { isForced: 'true' } }
  await (await test.client()).admin.ask(slave.address, promote)
  await until(() => slave.log.some((line) => /could not start again: port .* is in use/.test(line)))
})

it('after a failure of all machines, an old master waits for the new one, which starts a little later [sweep]', async (t) => {
  const { cli, master, send, slave } = await start(t)
  await send('one')
  await hasAll(master, slave)
  await master.stop()
  await cli.run('broker', 'promote', slave.address)
  await send('two')
  await slave.stop()
  master.disk.openSync('/store/abort', 'create').closeSync()

  // a stop does not wait for it
  void master.start()
  await until(() => master.log.some((line) => /none of its former slaves responds/.test(line)))
  await master.stop()

  const starting = master.start()
  await pause(1000)
  await slave.start()
  await starting
  assert.match(master.system?.refusal ?? '', /another broker at .* is the master of group/)
  assert.equal(await send('three'), 2)
})

it('an old master accepts nothing while a slave has messages of a later one that is down [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [first, second, third] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  for (const broker of [first, second, third]) await broker.start()
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  const send = async (): Promise<number> =>
    Number((await (await test.client()).producer().send({ topic: 'orders', body: 'm' })).queueOffset)
  await send()
  await Promise.all([hasAll(first, second), hasAll(first, third)])
  await first.stop()
  await promote(client, second)
  await until(() => third.status?.masterAddress === second.address)
  assert.equal(await send(), 1)
  await hasAll(second, third)
  await second.stop()

  await first.start()
  assert.match(first.system?.refusal ?? '', /has messages of group that are missing here/)
  const cli = new TestCli(test)
  const early = await cli.run('broker', 'promote', first.address)
  assert.ok(early.error.includes(`run: ternmq broker promote ${third.address}`), early.error)
  await promote(client, third)
  assert.equal(await send(), 2)
  await first.stop()
  await first.start({ brokerRole: 'SLAVE', brokerId: '5' })
  await hasAll(third, first)

  // a plain restart of the master, with and without new messages, needs nobody
  for (const count of [0, 1, 0]) {
    for (let i = 0; i < count; i++) await send()
    await third.stop()
    await third.start()
    assert.equal(third.system?.refusal, undefined)
  }
})

it('an old master that was alone for a while compares its log with that of a slave all the same [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [first, second, third] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  for (const broker of [first, second, third]) await broker.start()
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  await (await test.client()).producer().send({ topic: 'orders', body: 'one' })
  await Promise.all([hasAll(first, second), hasAll(first, third)])
  // the id of a slave that is down stays its own
  await second.stop()
  assert.equal((await new TestCli(test).run('broker', 'promote', third.address, '--force')).error, '')
  assert.equal(first.status?.self.brokerId, 3)
  await second.start()
  await until(() => second.status?.self.isInSync === true)

  await first.stop()
  await (await test.client()).producer().send({ topic: 'orders', body: 'two' })
  await hasAll(third, second)
  await Promise.all([second.stop(), third.stop()])
  await first.start({ brokerRole: 'SYNC_MASTER' })
  assert.equal(first.system?.refusal, undefined)
  await first.stop()
  await second.start()
  // if it has reached the later master as a slave, only its promise of two copies makes the longer log count
  await first.start({ brokerRole: 'SYNC_MASTER', inSyncReplicas: '2' })
  assert.match(first.system?.refusal ?? '', /has messages of group that are missing here/)
})

it('a slave keeps the files of its log until its master has deleted them [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
  // nothing else deletes files meanwhile
  const deleteWhen = String((new Date().getHours() + 12) % 24)
  for (const broker of [master, slave]) await broker.start({ fileReservedTime: '0', deleteWhen })
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  const producer = client.producer()
  await producer.send({ topic: 'orders', body: 'later', delayLevel: 2 })
  // clients compress large messages
  for (let i = 0; i < 6; i++) await producer.send({ topic: 'orders', body: randomBytes(500_000) })
  await hasAll(master, slave)
  const expired = async ({ system }: GroupBroker): Promise<number | undefined> =>
    system?.broker?.store.deleteExpired()
  assert.deepEqual([await expired(master), await expired(slave)], [0, 0])
  await until(async () => ((await expired(master)) ?? 0) > 0)
  await until(async () => ((await expired(slave)) ?? 0) > 0)
  assert.equal(slave.system?.broker?.store.log.minOffset, master.system?.broker?.store.log.minOffset)
})

it('a suspended master gets no confirmation any more when one of two slaves has replaced it [sweep]', async (t) => {
  const test = await TestSystem.start(t)
  const [master, first, second] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  const sync = { brokerRole: 'SYNC_MASTER', inSyncReplicas: '2', slaveTimeout: '1000' }
  await master.start(sync)
  await Promise.all([first.start(), second.start()])
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  const result = await client.producer().send({ topic: 'orders', body: 'm' })
  assert.equal(result.status, 'SEND_OK')
  await Promise.all([hasAll(master, first), hasAll(master, second)])

  // this is how a new master looks for slaves of one that does not respond
  const leave = {
    code: RequestCode.TERN_LEAVE_MASTER,
    extFields: { master: master.address, proof: '' },
  }
  for (const slave of [first, second]) {
    const { extFields } = await client.admin.ask(slave.address, leave)
    assert.equal(Number(extFields.logEnd), master.status?.self.logEnd)
  }
  const late = await client.producer().send({ topic: 'orders', body: 'late' })
  assert.equal(late.status, 'FLUSH_SLAVE_TIMEOUT')
  await master.stop()

  await second.stop()
  const cli = new TestCli(test)
  await promote(client, first)
  await second.start()
  await hasAll(first, second)
  assert.equal((await cli.run('broker', 'replication')).exitCode, 0)
})

it('a new master that restarts keeps its place if the old one has resumed meanwhile [sweep]', async (t) => {
  const { first, isMaster, second } = await startPair(t)
  await second.stop()
  const cutOff = { brokerRole: 'ASYNC_MASTER', namesrvAddr: '127.0.0.1:1', namesrvPort: '0' }
  await second.start(cutOff)
  assert.equal(second.system?.refusal, undefined)
  await second.stop()
  assert.equal(first.system?.refusal, undefined)

  await second.start({ brokerRole: 'ASYNC_MASTER' })
  assert.equal(second.system?.refusal, undefined)
  await until(() => /another broker at .* is the master of group/.test(first.system?.refusal ?? ''))
  await isMaster(second)
  assert.equal(second.system?.refusal, undefined)
})

it('a slave that is behind another one does not become the master by its settings either', async (t) => {
  const test = await TestSystem.start(t)
  const [master, first, second] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
  await Promise.all([master.start(), first.start(), second.start()])
  const client = await test.client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
  const producer = client.producer()
  await producer.send({ topic: 'orders', body: 'one' })
  await Promise.all([hasAll(master, first), hasAll(master, second)])
  await second.stop()
  await producer.send({ topic: 'orders', body: 'two' })
  await hasAll(master, first)
  await master.stop()

  await second.start({ brokerRole: 'ASYNC_MASTER' })
  assert.match(second.system?.refusal ?? '', /has messages of group that are missing here/)
  assert.ok(second.system?.refusal?.includes(`run: ternmq broker promote ${first.address}`))
  await second.stop()
  await first.stop()
  await first.start({ brokerRole: 'ASYNC_MASTER' })
  assert.equal(first.system?.refusal, undefined)
})

it('a master returns although a former slave waits for its name [sweep]', async (t) => {
  const { first, isMaster, second } = await startPair(t)
  await second.stop()
  await second.start({ brokerRole: 'ASYNC_MASTER' })
  assert.match(second.system?.refusal ?? '', /another broker at .* is the master of group/)
  await until(() => second.disk.statSync('/store/ternmq/name-refused') !== undefined)
  await first.stop()
  await second.stop()
  await second.start({ brokerRole: 'ASYNC_MASTER' })
  assert.match(second.system?.registrationProblem ?? '', /If that broker does not start within 30 s/)
  await first.start()
  assert.equal(first.system?.refusal, undefined)
  await isMaster(first)
  await until(() => second.system?.refusal !== undefined)
  assert.equal(first.system?.refusal, undefined)
})

describe('a master that has lost its disk [sweep]', () => {
  it('accepts nothing while a slave has the messages of the group, which then takes over', async (t) => {
    const { cli, client, master, send, slave } = await start(t)
    await send('one')
    await hasAll(master, slave)
    await master.stop()
    for (const name of master.disk.listSync('/store')) deleteAll(master.disk, `/store/${name}`)
    await master.start()
    const refusal = master.system?.refusal ?? ''
    assert.match(refusal, /has no messages, but the slave at .* has those of group/)
    const advice = refusal.slice(refusal.indexOf('. ') + 2)
    assert.match(advice, /^If the disk of \S+ is not mounted, mount it/)
    // no second opinion
    assert.deepEqual(
      master.log.filter((line) => line.includes('brokerRole=SLAVE') && !line.includes(advice)),
      [],
    )
    const rows: { ok: string; what: string; todo: string }[] = JSON.parse(
      (await cli.run('doctor', '--json')).out,
    )
    const todos = rows.filter(({ ok, what }) => ok === 'NO' && what.endsWith(' group'))
    assert.deepEqual(
      todos.map(({ what, todo }) => [what, todo]),
      ['master of group', 'slave 1 of group', 'name of group'].map((what) => [what, advice]),
    )
    const members = await cli.rows<{ address: string; role: string }>('broker', 'replication')
    assert.match((await cli.run('broker', 'replication')).error, /group has no master/)
    assert.equal(members.find(({ address }) => address === master.address)?.role, 'REFUSED_MASTER')
    const extFields = { ...SEND_FIELDS, topic: 'orders', queueId: '0' }
    await assert.rejects(
      client.admin.ask(master.address, { code: RequestCode.SEND_MESSAGE, extFields }),
      /this broker was refused as the master/,
    )
    const early = await cli.run('broker', 'promote', master.address)
    assert.ok(early.error.includes(advice), early.error)
    const { error } = await cli.run('broker', 'promote', slave.address)
    assert.equal(error, '')
    assert.equal(await send('two'), 1)
    await master.stop()
    await master.start({ brokerRole: 'SLAVE', brokerId: '2' })
    await hasAll(slave, master)
  })

  it('accepts nothing any more when it learns that from a slave, because its NameServer was lost too', async (t) => {
    const { brokers, namesrvs } = await pairOf(t)
    const [master, slave] = brokers
    await master.start({ namesrvAddr: '' })
    await slave.start({ namesrvAddr: namesrvs[0] })
    const client = await connect({ namesrv: namesrvs[0] })
    t.after(() => client.close())
    await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
    await client.producer().send({ topic: 'orders', body: 'one' })
    await hasAll(master, slave)
    await master.stop()
    for (const name of master.disk.listSync('/store')) deleteAll(master.disk, `/store/${name}`)
    await master.start({ namesrvAddr: '' })
    await until(() => /has no messages, but the slave at/.test(master.system?.refusal ?? ''))
  })

  it('continues without messages if an operator says so', async (t) => {
    const { cli, client, master, send, slave } = await start(t)
    await send('one')
    await hasAll(master, slave)
    await master.stop()
    for (const name of master.disk.listSync('/store')) deleteAll(master.disk, `/store/${name}`)
    await master.start()
    const { error } = await cli.run('broker', 'promote', master.address, '--force')
    assert.equal(error, '')
    await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
    assert.equal(await send('another one'), 0)
  })
})

describe('a slave that has other messages than its master [sweep]', () => {
  for (const isKnown of [true, false]) {
    const how = isKnown ? 'by epochs' : 'by its records, as with a master of RocketMQ'
    it(`is refused, and continues after one command that saves these messages. The common part is found ${how}`, (t) =>
      rebuilds(t, isKnown))
  }

  it('copies everything again if it has no message in common with the master', async (t) => {
    const { cli, client, master, send, slave } = await start(t)
    for (let i = 0; i < 20; i++) await send(`m${i}`)
    await slave.stop()
    for (const name of slave.disk.listSync('/store')) deleteAll(slave.disk, `/store/${name}`)
    await master.stop()
    await slave.start({ brokerRole: 'ASYNC_MASTER' })
    await client.admin.createTopic({ topic: 'orders', queueCount: 1, brokerName: 'group' })
    await send('another log')
    await slave.stop()
    await master.start()
    await slave.start()
    await until(() => slave.status?.self.isDiverged === true)
    assert.match(
      slave.status?.self.problem ?? '',
      /has lost its disk, stop it and run: ternmq broker promote/,
    )
    const rebuild = ['broker', 'rebuild', slave.address, '--yes']
    const refused = await cli.run(...rebuild)
    assert.match(refused.error, /has none of the messages of this slave.*ternmq broker rebuild \S+ --force/)
    const { error, out } = await cli.run(...rebuild, '--force')
    assert.match(
      out,
      /The whole log of this slave is in .*It copies the whole log of the master again/s,
      error,
    )
    await hasAll(master, slave)
    assert.equal(slave.system?.broker?.store.queues.existing('orders', 0)?.maxOffset, 20)
  })
})

it('a slave that is too far behind keeps its old log when it is rebuilt [sweep]', async (t) => {
  const { cli, client, master, send, slave } = await start(t)
  await send('only here later')
  await hasAll(master, slave)
  await slave.stop()
  const body = randomBytes(600_000)
  for (let i = 0; i < 3; i++) await client.producer().send({ topic: 'orders', body })
  await cli.run('broker', 'set', 'fileReservedTime', '0', '--broker', master.address)
  await until(async () => {
    await cli.run('broker', 'clean-log', '--broker', master.address)
    return (master.system?.broker?.store.log.minOffset ?? 0) > 0
  })
  await slave.start()
  await until(() => slave.status?.self.problem.includes('too far behind') === true)
  const { error, out } = await cli.run('broker', 'rebuild', slave.address, '--yes')
  assert.match(out, /is in \/store\/ternmq\/expired now/, error)
  await hasAll(master, slave)
  const [name] = slave.disk.listSync('/store/ternmq/expired')
  const kept = Buffer.alloc(1000)
  slave.disk.openSync(`/store/ternmq/expired/${name}`, 'read').readSync(kept, 0)
  assert.ok(kept.includes('only here later'))
})

function deleteAll(disk: Disk, path: string): void {
  if (!disk.statSync(path)?.isDirectory) {
    disk.unlinkSync(path)
    return
  }
  for (const name of disk.listSync(path)) deleteAll(disk, `${path}/${name}`)
  disk.rmdirSync(path)
}

/** Both were masters for a while, and are stopped. */
async function diverge({ master, send, slave }: Pick<Group, 'master' | 'send' | 'slave'>): Promise<void> {
  await slave.stop()
  await send('only on the master')
  await master.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER' })
  for (let i = 0; i < 3; i++) await send(`only on the slave ${i}`)
  await slave.stop()
}

async function rebuilds(t: TestContext, isKnown: boolean): Promise<void> {
  const { cli, master, send, slave } = await start(t)
  for (let i = 0; i < 20; i++) await send(`m${i}`)
  await hasAll(master, slave)
  await diverge({ master, send, slave })
  const paths = ['/store/ternmq/epochs.json', '/store/ternmq/epochs.json.bak']
  for (const { disk } of isKnown ? [] : [master, slave])
    for (const path of paths) if (disk.statSync(path)) disk.unlinkSync(path)
  await master.start()
  await slave.start()
  await until(() => slave.status?.self.isDiverged === true)

  const { error, out } = await cli.run('broker', 'rebuild', slave.address, '--yes')
  assert.match(out, /3 messages that only this slave had are in \/store\/ternmq\/cut\//, error)
  await hasAll(master, slave)
  assert.equal(slave.system?.broker?.store.queues.existing('orders', 0)?.maxOffset, 21)
  assert.equal(slave.disk.listSync('/store/ternmq/cut').length, 1)
  await send('next')
  await hasAll(master, slave)
  await slave.stop()
  await slave.start()
  await send('after a restart')
  await hasAll(master, slave)
}
