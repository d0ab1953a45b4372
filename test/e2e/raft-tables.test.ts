import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { RaftTool } from './raft-tool.ts'

const topic = 'orders'
const queue = { topic, brokerName: 'group', queueId: 0 }

describe('after its leader is killed, a Raft group has', () => {
  it('its topics, without deleted ones and their messages', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, absent] = [new RaftTool(t), await group.settled(), group.follower]
    await group.topic('kept', 3)
    await (await group.topic('gone')).producer().send({ topic: 'gone', body: 'x' })
    await group.topic()
    for (const body of ['old 1', 'old 2']) await tool.send(leader, body)
    await tool.commit(leader, 'g', 2)
    await group.settled()
    await absent.crash()
    for (const name of ['gone', topic]) await group.cli.json('topic', 'delete', name, '--yes')
    await group.topic()
    assert.equal(await tool.send(leader, 'new 1'), 0)
    await leader.crash()
    await absent.start()
    const next = await group.settled()
    assert.equal(await tool.send(next, 'new 2'), 1)
    await group.startAll()
    await group.expectTexts(['new 1', 'new 2'])
    for (const { broker } of group.members) {
      assert.equal(broker?.topics.get('kept')?.config.writeQueueNums, 3)
      assert.equal(broker?.topics.get('gone'), undefined)
      assert.equal(broker?.store.queues.existing('gone', 0), undefined)
      assert.equal(broker?.offsets.find('g', topic)?.get(0), undefined)
    }
  })

  it('no retry topic of a deleted group, which the NameServer has not either [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const leader = await group.settled()
    const { admin } = await group.topic('%RETRY%gone')
    await new RaftTool(t).ask(leader, RequestCode.DELETE_SUBSCRIPTIONGROUP, { groupName: 'gone' })
    const extFields = { topic: '%RETRY%gone' }
    await until(() =>
      admin.askNamesrv({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, extFields }).then(
        () => false,
        ({ code }) => code === 'topicNotExist',
      ),
    )
    assert.equal((await group.crashLeader()).broker?.topics.get('%RETRY%gone'), undefined)
  })

  it('no topic whose deletion was announced [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader] = [new RaftTool(t), await group.settled()]
    await group.topic()
    await tool.send(leader, 'a')
    leader.broker?.announcedDeletions.add([topic])
    await leader.broker?.replication?.committed?.()
    assert.equal((await group.crashLeader()).broker?.topics.get(topic), undefined)
    await group.topic()
    assert.equal(await tool.send(await group.startAll(), 'b'), 0)
    await group.crashLeader()
    await group.expectTexts(['b'])
  })

  it('its groups, offsets, resets and settings [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, { cli }] = [new RaftTool(t), await group.settled(), group]
    await group.topic()
    for (const body of ['a', 'b', 'c']) await tool.send(leader, body)
    await cli.json('group', 'create', 'billing', '--retry-max', '7')
    await cli.json('group', 'create', 'gone')
    await tool.commit(leader, 'gone', 1)
    await cli.json('group', 'delete', 'gone', '--offsets', '--yes')
    await tool.commit(leader, 'rewound', 3)
    await cli.json(
      'offset',
      'reset',
      'rewound',
      topic,
      '--queue',
      '0',
      '--offset',
      '1',
      '--broker',
      leader.address,
    )
    await tool.ask(leader, RequestCode.UPDATE_BROKER_CONFIG, {}, Buffer.from('transactionCheckMax=4'))
    await tool.commit(leader, 'billing', 2)
    const next = await group.crashLeader()
    const { admin } = await group.test.client()
    const offsets = await Promise.all(
      ['billing', 'rewound'].map((name) => admin.committedOffset(name, queue)),
    )
    assert.deepEqual(offsets, [2, 1])
    const { body } = await tool.ask(next, RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG)
    assert.match(body.toString(), /"groupName":"billing"[^}]*}?[^}]*"retryMaxTimes":7/)
    assert.doesNotMatch(body.toString(), /"gone"/)
    assert.equal(next.broker?.offsets.find('gone', topic)?.get(0), undefined)
    const changes = await cli.json<{ group: string }[]>(
      'offset',
      'changes',
      '--group',
      'rewound',
      '--broker',
      next.address,
    )
    assert.equal(changes.length, 1)
    await group.startAll()
    for (const member of group.members)
      assert.match(
        (await tool.ask(member, RequestCode.GET_BROKER_CONFIG)).body.toString(),
        /^transactionCheckMax=4$/m,
      )
  })

  it('no setting that the leader has changed without a majority [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader] = [new RaftTool(t), await group.settled()]
    group.isolate(leader)
    const changed = assert.rejects(
      tool.ask(leader, RequestCode.UPDATE_BROKER_CONFIG, {}, Buffer.from('transactionCheckMax=4')),
    )
    await until(() => leader.disk.statSync('/store/config/dynamic.json') !== undefined)
    await group.crashLeader()
    await changed
    await group.startAll()
    const { body } = await tool.ask(leader, RequestCode.GET_BROKER_CONFIG)
    assert.equal(/^transactionCheckMax=(.*)$/m.exec(body.toString())?.[1], '15')
  })

  it('the locks of its queues [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader] = [new RaftTool(t), await group.settled()]
    await group.topic(topic, 2)
    for (const queueId of [0, 1]) assert.ok(await tool.lock(leader, 'first', queueId))
    await tool.lock(leader, 'first', 1, RequestCode.UNLOCK_BATCH_MQ)
    await group.crashLeader()
    // a second change, before the holder has renewed its lock
    await group.startAll()
    const next = await group.crashLeader()
    assert.equal(await tool.lock(next, 'second', 0), false)
    assert.equal(await tool.lock(next, 'second', 1), true)
    assert.equal(await tool.lock(next, 'first', 0), true)
  })

  it('its users and policies, which also apply to requests through a follower [sweep]', async (t) => {
    const root = { accessKey: 'root', secretKey: 'root-secret' }
    const group = await RaftGroup.start(t, 3, {
      authenticationEnabled: 'true',
      authorizationEnabled: 'true',
      initAuthenticationUser: '{"username":"root","password":"root-secret"}',
      haSecret: 'of the cluster',
    })
    await group.topic('other', 1, root)
    await group.topic(topic, 1, root)
    const unsigned = await group.cli.run('broker', 'replication', '--broker', group.follower.address)
    assert.match(unsigned.error, /Set TERNMQ_ACCESS_KEY/)
    const cli = Object.assign(group.cli, { credentials: root })
    const acl = (...words: string[]): Promise<unknown> =>
      cli.json('acl', ...words, '--broker', group.follower.address)
    for (const name of ['writer', 'former']) {
      await acl('create-user', name, '--password', 'secret')
      await acl('grant', `User:${name}`, 'Topic:orders', 'Pub')
    }
    await acl('delete-user', 'former', '--yes')
    await group.crashLeader()
    const send = async (accessKey: string, secretKey: string, to = topic): Promise<unknown> =>
      (await group.clientVia(group.follower, { accessKey, secretKey }))
        .producer()
        .send({ topic: to, body: accessKey })
    const noPermission = { code: 'noPermission' }
    await send('writer', 'secret')
    await assert.rejects(send('writer', 'secret', 'other'), noPermission)
    await assert.rejects(send('writer', 'wrong'), noPermission)
    await assert.rejects(send('former', 'secret'), noPermission)
    await assert.rejects(group.change(RequestCode.TERN_REMOVE_MEMBER, 'n0', group.follower), noPermission)
    await group.expectTexts(['writer'])
  })
})
