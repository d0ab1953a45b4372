import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { writeWhole } from '#ternmq/base/atomic-file.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import type { DefinitionsReport } from '#ternmq/modules/amqp/model/types/definitions-report.ts'
import { eventually } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { testFolder } from '../../harness/test-end.ts'
import { amqpSite, DEFINITIONS, DEFINITIONS_PATH } from '../amqp-site.ts'

const times = <Item>(length: number, itemOf: (n: number) => Item) =>
  Array.from({ length }, (_, n) => itemOf(n))
const permissionOf = (user: string) => ({ user, vhost: '/', configure: '', write: '.*', read: '' })

describe('definitions', () => {
  it('replace guest at the start, and their users have only their permissions', async (t) => {
    const { api, channel, system } = await amqpSite(t, { amqpDefinitionsFile: DEFINITIONS_PATH })
    const app = await channel('app', 'shop')
    app.publish('events', 'order.new', Buffer.from('1'))
    assert.ok(await app.get('orders'))
    await assert.rejects(app.get('dead'), /ACCESS_REFUSED/)
    await assert.rejects(channel(), /ACCESS_REFUSED/)
    await api.expect(400, 'admin POST users/bulk-delete {"users":["admin","app","old"]}')
    await api.expect(201, 'admin PUT users/later {"password":"later","tags":"management"}')
    await system.stopBroker()
    await system.startBroker()
    await eventually(() => api.expect(200, 'later GET whoami'))
    await assert.rejects(
      amqpSite(t, { amqpDefinitionsFile: `${DEFINITIONS_PATH}.missing` }),
      /does not exist/,
    )
  })

  it('do not leave guest in place of users that are refused at the start', async (t) => {
    const folder = testFolder(t)
    writeFileSync(`${folder}/users.json`, '{"users":[{"name":"ann","password_hash":"short"}]}')
    const { api, system } = await amqpSite(t, { amqpDefinitionsFile: folder })
    await eventually(() => assert.match(system.log.faults.pop() ?? '', /not imported.*ann/))
    await api.expect(401, 'guest GET whoami')
  })

  it('give their users to a broker that has no room for the rest at its start', async (t) => {
    const folder = testFolder(t)
    const queues = times(100_000, (n) => ({ vhost: '/', name: `q${n}`, durable: true }))
    const users = [{ name: 'ann', password: 'ann', tags: 'administrator' }]
    writeFileSync(`${folder}/all.json`, JSON.stringify({ users, queues }))
    const { api, system } = await amqpSite(t, { amqpDefinitionsFile: folder, memoryBytesMax: '256MiB' })
    await eventually(() => assert.match(system.log.faults.pop() ?? '', /memoryBytesMax/))
    await api.expect(200, 'ann GET whoami')
    await api.expect(404, 'ann GET queues/%2F/q0')
  })

  it('are not imported again by the next leader [sweep]', async (t) => {
    const group = await RaftGroup.create(t, 3, { amqpDefinitionsFile: '/definitions.json' })
    for (const { disk } of group.members)
      writeWhole(disk.openSync('/definitions.json', 'create'), DEFINITIONS)
    const first = await group.startAll()
    await eventually(() => first.log.some((line) => line.includes('definitions imported')))
    assert.ok(await first.broker?.feature(amqpModel).vhosts.delete('shop'))
    await new Promise((resolve) => first.broker?.queues.whenStored(resolve, true))
    await group.crashLeader()
    await eventually(() => group.leader?.broker?.queues.isServing === true)
    assert.equal(group.leader?.broker?.feature(amqpModel).vhosts.find('shop'), undefined)
  })

  it('survive an export and an import as UTF-16', async (t) => {
    const [cli, first, second] = [new TestCli(), await amqpSite(t), await amqpSite(t)]
    cli.files.set('given', DEFINITIONS)
    assert.match(
      (await cli.run('definitions', 'import', 'given', '--api', first.api.url)).out,
      /queues 2.*all other ports accept any client/s,
    )
    await cli.json('definitions', 'export', 'out', '--api', first.api.url)
    const exported = String(cli.files.get('out'))
    cli.files.set('saved', Buffer.from(`\uFEFF${exported.replaceAll('\n', '\r\n')}`, 'utf16le'))
    await cli.json('definitions', 'import', 'saved', '--api', second.api.url)
    assert.deepEqual(await second.api.expect(200, 'admin GET definitions'), JSON.parse(exported))
    cli.files.set('latin', Buffer.from(exported, 'latin1'))
    assert.match(
      (await cli.run('definitions', 'import', 'latin', '--api', second.api.url)).error,
      /Save it as UTF-8/,
    )
  })

  it("leave out RabbitMQ's exchange for logs, and report only a binding to it", async (t) => {
    const { api } = await amqpSite(t)
    const [vhost, name] = ['/', 'amq.rabbitmq.log']
    const exchanges = [{ vhost, name, type: 'topic', durable: true, internal: true }]
    await api.expect(204, 'guest POST definitions', { exchanges })
    const { problems } = await api.expect<DefinitionsReport>(400, 'guest POST definitions', {
      exchanges,
      queues: [{ vhost, name: 'logs', durable: true }],
      bindings: [{ vhost, source: name, destination: 'logs', destination_type: 'queue', routing_key: '#' }],
    })
    assert.equal(problems.length, 1)
    assert.match(JSON.stringify(problems), /binding.*amq\.rabbitmq\.log/)
  })

  it('are taken as far as possible, with a report of the rest', async (t) => {
    const { api } = await amqpSite(t)
    const vhost = '/'
    const { problems, taken } = await api.expect<DefinitionsReport>(400, 'guest POST definitions', {
      users: [
        { name: 'ann', password: 'ann', tags: 'management' },
        { name: 'CN=My Shop' },
        { name: 'bob', password_hash: 'short' },
      ],
      permissions: ['ann', 'bob'].map((user) => ({ user, vhost, configure: '', write: '.*', read: '' })),
      topic_permissions: [{ user: 'ann', vhost, exchange: 'amq.topic', write: '\\Aa', read: '' }],
      policies: [
        { vhost, name: 'mirror', pattern: '', priority: 1, definition: { 'ha-mode': 'all' } },
        { vhost, name: 'far', pattern: '', definition: { 'federation-upstream': 'a', 'max-length': 1 } },
      ],
      parameters: [{ vhost, component: 'shovel', name: 's', value: { 'src-uri': 'amqp://a:hidden@b' } }],
      exchanges: [{ vhost, name: 'x', type: 'x-random' }],
      queues: [{ vhost, name: 'q', durable: true, arguments: [] }, { name: 'lost' }],
      bindings: [{ vhost, source: 'x', destination: 'q', destination_type: 'queue' }],
      global_parameters: [{ name: 'cluster_name', value: 'rabbit' }],
      Queues: [{}],
    })
    assert.equal(taken.global_parameters, undefined)
    assert.deepEqual(
      problems.filter(({ isFailure }) => isFailure).map(({ item }) => item.replace(" in vhost '/'", '')),
      [
        "user 'bob'",
        "permission of 'bob'",
        "topic permission of 'ann'",
        "policy 'far'",
        "parameter 's'",
        "exchange 'x'",
        "queue 'lost'",
        "binding 'x' to 'q'",
        "section 'Queues'",
      ],
    )
    assert.doesNotMatch(JSON.stringify(problems), /hidden/)
    assert.deepEqual(await api.expect(200, 'ann GET queues/%2F/q?columns=policy'), { policy: 'mirror' })
    await api.expect(
      401,
      'ann POST exchanges/%2F/amq.topic/publish {"routing_key":"b","payload":"","payload_encoding":"string"}',
    )
  })

  it('are durable unless they say otherwise', async (t) => {
    const { api } = await amqpSite(t)
    const items = [{ name: 'kept' }, { name: 'passing', durable: false }]
    await api.expect(204, 'guest POST definitions/%2F', { queues: items, exchanges: items })
    for (const kind of ['queues', 'exchanges'])
      for (const { durable = true, name } of items)
        assert.deepEqual(await api.expect(200, `guest GET ${kind}/%2F/${name}?columns=durable`), { durable })
  })

  it('of RabbitMQ 3 keep their meaning at the start', async (t) => {
    const folder = testFolder(t)
    const [vhost, quorum] = ['/', { 'x-queue-type': 'quorum' }]
    const queues = [
      { vhost, name: 'classic' },
      { vhost, name: 'quorum', arguments: quorum },
    ]
    const policies = [{ vhost, name: 'ha', pattern: '', definition: { 'ha-mode': 'all', 'max-length': 3 } }]
    writeFileSync(`${folder}/a.json`, JSON.stringify({ rabbit_version: '3.8.2', policies }))
    writeFileSync(`${folder}/b.json`, JSON.stringify({ queues }))
    const { api } = await amqpSite(t, { amqpDefinitionsFile: folder })
    await eventually(() => api.expect(200, 'guest GET queues/%2F/quorum'))
    assert.deepEqual(await api.expect(200, 'guest GET queues?columns=effective_policy_definition'), [
      { effective_policy_definition: { 'max-length': 3 } },
      { effective_policy_definition: {} },
    ])
    const limit = () => api.expect(200, 'guest GET queues/%2F/quorum?columns=delivery_limit')
    const exported = await api.expect<object>(200, 'guest GET definitions/%2F')
    assert.deepEqual(await limit(), { delivery_limit: 'unlimited' })
    await api.expect(204, 'guest POST definitions', { default_delivery_limits: [{ vhost, value: 20 }] })
    assert.deepEqual(await limit(), { delivery_limit: 20 })
    await api.expect(204, 'guest POST definitions/%2F', exported)
    assert.deepEqual(await limit(), { delivery_limit: 'unlimited' })
  })

  it('warn of a choice that the file does not show', async (t) => {
    const { api } = await amqpSite(t)
    const { problems } = await api.expect<DefinitionsReport>(200, 'guest POST definitions/%2F', {
      rabbit_version: '3.13.7',
      policies: ['a', 'b'].map((name) => ({ name, pattern: '', definition: { expires: 900_000 } })),
      exchanges: [{ name: 'x' }],
      queues: [{ name: 'q', arguments: { 'x-queue-type': 'quorum', 'x-expires': 800_000 } }],
    })
    assert.equal(problems.length, 2)
    assert.match(JSON.stringify(problems), /may have chosen b.*x-expires applies/)
  })

  it('are reported with their first problems and a count', async (t) => {
    const { api } = await amqpSite(t)
    const queues = times(1000, (n) => ({ vhost: 'missing', name: `q${n}` }))
    const { problems, reason } = await api.expect<DefinitionsReport & { reason: string }>(
      400,
      'guest POST definitions',
      { queues, bindings: [{}] },
    )
    assert.equal(problems.length, 102)
    assert.deepEqual(problems[100], {
      item: 'further queues',
      reason: '900 are not listed',
      isFailure: true,
      count: 900,
    })
    assert.match(reason, /and 991 more$/)
  })

  it('are refused before any change if the file or its new state is too large for the memory', async (t) => {
    const { api, system } = await amqpSite(t, { memoryBytesMax: '256MiB' })
    const { memory } = system.broker ?? assert.fail()
    const queue = { vhost: '/', name: 'q', durable: true }
    const refused = async (file: object): Promise<void> =>
      assert.match(
        JSON.stringify(await api.expect(400, 'guest POST definitions', file)),
        /^{"error[^}]*memoryBytesMax[^}]*}$/,
      )
    await refused({ queues: [queue], bindings: times(800_000, () => ({})) })
    await refused({ queues: [queue], vhosts: times(6000, (n) => ({ name: `v${n}` })) })
    await api.expect(404, 'guest GET vhosts/v0')
    await api.expect(404, 'guest GET queues/%2F/q')

    const binding = { vhost: '/', source: 'amq.topic', destination: 'q', destination_type: 'queue' }
    const file = {
      users: [{ name: 'ann', password: 'a' }],
      permissions: [permissionOf('ann')],
      queues: [queue],
      bindings: [binding],
    }
    await api.expect(200, 'guest POST definitions', file)
    const { definitions, users } = memory.usage()
    assert.ok(definitions < 100_000 && users > 3000, `${definitions} and ${users} bytes`)
    memory.track({ topics: () => memory.limitBytes })
    await api.expect(200, 'guest POST definitions', file)
    await refused({ ...file, bindings: [{ ...binding, routing_key: 'new' }] })
    assert.match(
      JSON.stringify(await api.expect(400, 'guest PUT users/bob {"password":"b","tags":""}')),
      /more users/,
    )
    await api.expect(204, 'guest PUT users/ann {"password":"b","tags":""}')
    await api.expect(204, 'guest DELETE users/ann')
    assert.ok(memory.usage().users < users - 1500)
  })

  it('are refused before any change if they have more users than usersMax', async (t) => {
    const { api } = await amqpSite(t, { usersMax: '41' })
    const users = times(41, (n) => ({ name: `u${n}`, password: 'p' }))
    // guest becomes a stored user too
    const refusal = await api.expect(400, 'guest POST definitions', { vhosts: [{ name: 'v' }], users })
    assert.match(JSON.stringify(refusal), /42 users, but at most 41 .*usersMax/)
    await api.expect(404, 'guest GET vhosts/v')
    const file = {
      users: users.slice(1),
      permissions: users
        .slice(1)
        .map(({ name }) => permissionOf(name))
        .reverse(),
    }
    for (let round = 0; round < 2; round++) {
      const { taken } = await api.expect<DefinitionsReport>(200, 'guest POST definitions', file)
      assert.deepEqual(taken, { users: 40, permissions: 40 })
    }
    await api.expect(200, 'guest GET permissions/%2F/u40')
    await api.expect(400, 'guest PUT users/late {"password":"p","tags":""}')
    await assert.rejects(
      amqpSite(t, { amqpDefinitionsFile: DEFINITIONS_PATH, usersMax: '2' }),
      /has 3 users.*usersMax/,
    )
  })
})

describe('ternmq import from a management API', () => {
  it('consumes neither an auto-delete queue nor one whose target is full', async (t) => {
    const [source, target] = [await amqpSite(t), await amqpSite(t, { maxMessageSize: '2000' })]
    const [from, to] = [await source.channel(), await target.channel()]
    await from.assertQueue('passing', { autoDelete: true })
    from.sendToQueue('passing', Buffer.alloc(3000))
    for (const each of [from, to]) {
      await each.assertQueue('full', { maxLength: 1 })
      each.sendToQueue('full', Buffer.from('a'))
      await each.waitForConfirms()
    }
    const { out } = await new TestCli().run('import', source.api.url, '--api', target.api.url, '--take')
    for (const name of ['passing', 'full']) {
      const message = await from.get(name)
      assert.ok(message && !message.fields.redelivered, name)
    }
    assert.match(out, /length limit.*auto-delete/s)
  })

  it('fails, and moves nothing, if a queue would drop more than at the source', async (t) => {
    const [source, target] = [await amqpSite(t), await amqpSite(t)]
    const from = await source.channel()
    await from.assertQueue('q')
    from.sendToQueue('q', Buffer.from('a'))
    await from.waitForConfirms()
    await target.api.expect(201, 'guest PUT policies/%2F/p', { pattern: '', definition: { 'max-length': 9 } })
    const run = (...more: string[]) =>
      new TestCli().run('import', source.api.url, '--api', target.api.url, '--take', ...more)
    const { error, out } = await run()
    assert.match(
      out,
      /messages 0.*Not taken: limits of queue 'q'.*max-length is not set in RabbitMQ, but 9 here/s,
    )
    assert.match(error, /not complete/)
    const forced = await run('--ignore-differences')
    assert.match(forced.out, /messages 1.*Warning: limits of queue 'q'.*max-length/s)
    assert.equal(forced.error, '')
  })

  it('reads a quorum queue only when its delivery limit is lifted', async (t) => {
    const [source, target] = [await amqpSite(t), await amqpSite(t)]
    const from = await source.channel()
    const run = () => new TestCli().run('import', source.api.url, '--api', target.api.url, '--take')
    for (const [name, limit] of Object.entries({ own: { 'x-delivery-limit': 0 }, usual: {} })) {
      await from.assertQueue(name, { arguments: { 'x-queue-type': 'quorum', ...limit } })
      from.sendToQueue(name, Buffer.from('a'))
    }
    await from.waitForConfirms()
    assert.match((await run()).out, /x-delivery-limit.*set_operator_policy/s)
    const path = 'operator-policies/%2F/ternmq-take'
    await source.api.expect(201, `guest PUT ${path}`, { pattern: '.*', definition: { 'delivery-limit': -1 } })
    assert.match((await run()).out, /messages 1.*x-delivery-limit/s)
    await target.api.expect(404, `guest GET ${path}`)
    assert.ok(await from.get('own'))
  })

  it('loses no message at its delivery limit, however often the target refuses it [sweep]', async (t) => {
    const [source, small, large] = [
      await amqpSite(t),
      await amqpSite(t, { maxMessageSize: '2000' }),
      await amqpSite(t),
    ]
    const [from, to] = [await source.channel(), await large.channel()]
    const run = (url: string) =>
      new TestCli().run('import', source.api.url, '--api', url, '--take', '--ignore-delivery-limit')
    const bodies = [300_000, 0, 2].map((size) => Buffer.alloc(size, 'ab'))
    await from.assertQueue('q', { arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 0 } })
    for (const body of bodies) from.sendToQueue('q', body, { type: 'kept' })
    await from.waitForConfirms()
    for (let round = 0; round < 2; round++)
      assert.match((await run(small.api.url)).out, /maxMessageSize.*ternmq.held.q/s)
    await from.deleteQueue('q')
    await to.assertQueue('ternmq.held.q')
    assert.match((await run(large.api.url)).out, /Declare\s+it\s+again/)
    assert.equal((await to.deleteQueue('ternmq.held.q')).messageCount, 0)
    await from.assertQueue('q', { arguments: { 'x-queue-type': 'quorum' } })
    assert.equal((await run(large.api.url)).exitCode, 0)
    for (const body of bodies) {
      const message = await to.get('q')
      assert.ok(message)
      assert.deepEqual(
        [message.fields.routingKey, message.properties.type, message.content],
        ['q', 'kept', body],
      )
    }
    for (const { api } of [source, large]) await api.expect(404, 'guest GET queues/%2F/ternmq.held.q')
  })

  it('moves messages only with --take, and leaves those that the target refuses', async (t) => {
    const [cli, source, target] = [
      new TestCli(),
      await amqpSite(t),
      await amqpSite(t, { maxMessageSize: '2000' }),
    ]
    const [from, to] = [await source.channel(), await target.channel()]
    const run = (...flags: string[]) => cli.run('import', source.api.url, '--api', target.api.url, ...flags)
    const counts = (name: string) =>
      Promise.all([from, to].map(async (each) => (await each.checkQueue(name)).messageCount))
    for (const [name, sizes] of Object.entries({
      all: [0, 1, 2],
      large: [1, 3000, 2],
      full: [1, 2, 3],
      used: [],
    })) {
      await from.assertQueue(name, { maxLength: 3 })
      for (const size of sizes) from.sendToQueue(name, Buffer.alloc(size))
    }
    await from.consume('used', () => undefined)
    assert.match((await run('--follow')).error, /only for an import from RocketMQ/)
    assert.match((await run('--take', '--dry-run')).out, /queues 4/)
    await target.api.expect(404, 'guest GET queues/%2F/all')
    assert.equal((await run()).exitCode, 0)
    to.sendToQueue('full', Buffer.from('new'))
    assert.deepEqual(await counts('all'), [3, 0])
    const { exitCode, out } = await run('--take')
    assert.match(out, /messages 6.*length limit.*maxMessageSize.*has consumers/s)
    assert.notEqual(exitCode, 0)
    assert.deepEqual(await Promise.all(['all', 'large', 'full'].map(counts)), [
      [0, 3],
      [2, 1],
      [1, 3],
    ])
  })

  it('moves no message into a queue with another definition, however many there are', async (t) => {
    const [source, target] = [await amqpSite(t), await amqpSite(t)]
    const queuesOf = (durable: boolean) => times(150, (n) => ({ vhost: '/', name: `q${1000 + n}`, durable }))
    await source.api.expect(204, 'guest POST definitions', { queues: queuesOf(true) })
    await target.api.expect(204, 'guest POST definitions', { queues: queuesOf(false) })
    const from = await source.channel()
    await from.assertQueue('other')
    for (const queue of ['other', 'q1149']) from.sendToQueue(queue, Buffer.from('a'))
    await from.waitForConfirms()
    await new TestCli().run('import', source.api.url, '--api', target.api.url, '--take')
    assert.ok(await from.get('q1149'))
    assert.ok(await (await target.channel()).get('other'))
  })
})
