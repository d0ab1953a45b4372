import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { Turn } from '#ternmq/base/turn.ts'
import { type Client, connect } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { decodeMessage } from '#ternmq/protocol/message/message-codec.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { BrokerProcess } from '../../harness/broker-process.ts'
import { eventually } from '../../harness/eventually.ts'
import { declareLite, LiteClient } from '../../harness/lite-client.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { ServerProcess } from '../../harness/server-process.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { testFolder } from '../../harness/test-end.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { GUARDED, ROOT } from '../guarded.ts'

const PULL = { queueOffset: 0, maxMsgNums: 32, sysFlag: 4, subscription: '*' }

/** Sends a0, a1, b0 and a2 to the lite topics of their letters, subscribes to `a`, and consumes a0. */
async function begin(cli: TestCli, client: Client, address: string): Promise<void> {
  await declareLite(cli)
  const lite = new LiteClient(client, address)
  await lite.subscribe('a')
  for (const body of ['a0', 'a1', 'b0', 'a2']) {
    await client.producer().send({ topic: 'chats', body, properties: { __LITE_TOPIC: body.charAt(0) } })
    if (body === 'a1') assert.deepEqual(await lite.consume(1), ['a0'])
  }
}

async function expectRest(client: Client, address: string): Promise<void> {
  const lite = new LiteClient(client, address)
  await eventually(
    async () => (await lite.ask('GET_MAX_OFFSET', { topic: '%LMQ%$chats$a' })).extFields.offset === '3',
  )
  assert.deepEqual(await lite.consume(), ['a1', 'a2'])
}

describe('lite topics', () => {
  it('are shown by the commands, and have the permissions of their parent', async (t) => {
    const system = await TestSystem.start(t, { settings: { ...GUARDED, enableLmq: 'true' } })
    const address = `127.0.0.1:${system.brokerAddress.port}`
    const cli = Object.assign(new TestCli(system), { credentials: ROOT })
    const show = (command: string) => cli.json<Record<string, unknown>>(...command.split(' '))
    const root = await system.client(ROOT)
    await begin(cli, root, address)
    assert.equal((await cli.rows<{ currentLmqNum: number }>('lite', 'broker'))[0]?.currentLmqNum, 2)
    assert.equal((await show('lite parent chats')).liteTopicCount, 2)
    assert.match(JSON.stringify(await show('lite topic chats a')), /maxOffset\W+3/)
    assert.equal((await show('lite client chats agents one')).liteTopicCount, 1)
    assert.equal((await show('lite group chats agents')).totalLagCount, 2)
    assert.equal((await show('lite group chats agents --topic b')).totalLagCount, 1)
    await show('lite dispatch chats agents')

    await show('acl create-user ann --password of-ann')
    await show('acl grant User:ann Group:agents Sub')
    const ann = new LiteClient(await system.client({ accessKey: 'ann', secretKey: 'of-ann' }), address)
    const uses = [
      () => ann.subscribe('b'),
      () => ann.consume(),
      () => ann.ask('PULL_MESSAGE', { ...PULL, topic: '%LMQ%$chats$a' }),
      () => ann.ask('GET_LITE_GROUP_INFO', { group: 'agents' }),
      () => ann.ask('GET_LITE_TOPIC_INFO', { parentTopic: 'chats', liteTopic: 'a' }),
      () => ann.ask('GET_LITE_CLIENT_INFO', { parentTopic: 'chats', group: 'agents' }),
      () => ann.ask('GET_PARENT_TOPIC_INFO', {}),
    ]
    for (const use of uses) await assert.rejects(use, /topic.chats/i)
    await show('acl grant User:ann Topic:chats Sub')
    for (const use of uses) await use()
    const pop = { maxMsgNum: 33, invisibleTime: 1, pollTime: 0 }
    await assert.rejects(ann.ask('POP_LITE_MESSAGE', pop), /1 to 32 messages/)
    await assert.rejects(ann.ask('LITE_SUBSCRIPTION_CTL', {}, { subscriptionSet: [{}] }), /action/)
    await assert.rejects(ann.ask('GET_BROKER_LITE_INFO', {}), /Cluster/)
    await assert.rejects(ann.ask('TRIGGER_LITE_DISPATCH', { group: 'other' }), /Group:other/)

    const properties = 'INNER_MULTI_DISPATCH\u0001%LMQ%x\u0002'
    await new LiteClient(root, address).ask(
      'SEND_MESSAGE',
      { properties, sysFlag: 0, flag: 0, bornTimestamp: 1 },
      {},
    )
    const pull = () => ann.ask('PULL_MESSAGE', { ...PULL, topic: '%LMQ%x' })
    await assert.rejects(pull, /Topic:%LMQ%x/)
    await show('acl grant User:ann Topic:%LMQ%x Sub')
    await pull()
    await show('acl grant User:ann Topic:chats Sub --decision Deny')
    await assert.rejects(pull, /not allowed to read topic chats/)
  })

  it('refuse batches and redrives that no consumer would get', async (t) => {
    const system = await TestSystem.start(t)
    const [cli, client] = [new TestCli(system), await system.client()]
    const lite = new LiteClient(client, `127.0.0.1:${system.brokerAddress.port}`)
    const send = (...names: string[]) =>
      client
        .producer()
        .sendBatch(names.map((body) => ({ topic: 'chats', body, properties: { __LITE_TOPIC: body } })))
    await declareLite(cli)
    await lite.subscribe('a')
    await assert.rejects(send('a', 'a/b'), /a lite topic must have/)
    await send('a', 'b')
    const { body } = await lite.ask('POP_LITE_MESSAGE', { maxMsgNum: 1, invisibleTime: 0, pollTime: 2000 })
    const offset = decodeMessage(body).commitLogOffset
    await lite.ask('CONSUMER_SEND_MSG_BACK', { group: 'agents', offset, delayLevel: -1 })
    assert.deepEqual(await lite.consume(), ['a'])
    assert.match(JSON.stringify(await cli.run('dlq', 'redrive', 'agents')), /Use --target origin/)
    await cli.json('dlq', 'redrive', 'agents', '--target', 'origin')
    assert.deepEqual(await lite.consume(), ['a'])
  })

  it('tell the proxy of a client that has lost an exclusive one', async (t) => {
    const system = await TestSystem.start(t)
    const address = `127.0.0.1:${system.brokerAddress.port}`
    await declareLite(new TestCli(system), ',+lite.sub.model=Exclusive')
    const [host, dispatcher] = [realHost(system.log), new RequestDispatcher(system.log)]
    const notices: object[] = []
    dispatcher.add({
      [RequestCode.NOTIFY_UNSUBSCRIBE_LITE]: ({ fields }) => {
        notices.push({ ...fields })
        return {}
      },
    })
    const proxy = new RemotingClient({ ...host, dispatcher, turn: new Turn(host.clock) })
    t.after(() => proxy.close())
    const change = { action: 'PARTIAL_ADD', group: 'agents', topic: 'chats', liteTopicSet: ['a'] }
    const body = Buffer.from(
      JSON.stringify({ subscriptionSet: ['one', 'two'].map((clientId) => ({ ...change, clientId })) }),
    )
    await proxy.invoke(address, { code: RequestCode.LITE_SUBSCRIPTION_CTL, body }, 20_000)
    assert.deepEqual(notices, [{ liteTopic: 'a', consumerGroup: 'agents', clientId: 'one' }])
  })

  it('keep messages, offsets and subscriptions when the leader crashes [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const client = await group.topic()
    await begin(group.cli, client, group.follower.address)
    await group.crashLeader()
    await expectRest(client, group.follower.address)
  })

  it('keep them after kill -9, and in a backup of the running broker [sweep]', async (t) => {
    const folder = testFolder(t)
    const settings = { mappedFileSizeCommitLog: 1_048_576, maxHashSlotNum: 100, maxIndexNum: 1000 }
    const run = async (command: string, store: string): Promise<void> => {
      const { code, stderr } = await new ServerProcess(t, [
        command,
        `${folder}/backups`,
        '--store-path-root-dir',
        store,
      ]).ended
      assert.equal(code, 0, stderr)
    }
    const broker = await BrokerProcess.start(t, { settings, dir: `${folder}/first` })
    const client = await connect({ namesrv: broker.namesrv })
    t.after(() => client.close())
    await begin(new TestCli(broker), client, broker.address)
    await broker.kill()
    await broker.start()
    await run('backup', `${folder}/first`)
    await expectRest(client, broker.address)
    await run('restore', `${folder}/second`)
    await expectRest(client, (await BrokerProcess.start(t, { settings, dir: `${folder}/second` })).address)
  })
})
