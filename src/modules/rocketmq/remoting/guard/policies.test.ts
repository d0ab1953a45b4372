import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { deflateSync } from 'node:zlib'
import { testUsers } from '../../../../access/test-kit/test-users.ts'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { EMPTY_BODY } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode, type RequestCodeName } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { RequestSigner } from '../../../../protocol/frame/signature.ts'
import { reasonOf } from '../../../../protocol/message/dead-letter-reason.ts'
import { decodeMessages } from '../../../../protocol/message/message-codec.ts'
import { MessageSysFlag, PullSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'

type Fields = Readonly<Record<string, string | number>>

const { NO_PERMISSION, SUCCESS } = ResponseCode

/** The fields of all requests that read. */
const READ: Fields = {
  ...{ consumerGroup: 'g', queueId: 0, queueOffset: 0, offset: 0, maxMsgNums: 32, maxNum: 32 },
  ...{ sysFlag: PullSysFlag.SUBSCRIPTION | PullSysFlag.SUSPEND, subscription: '*', expressionType: 'TAG' },
  ...{ pollTime: 0, invisibleTime: 5000, initMode: 0, bornTime: 0 },
  ...{ key: 'k', beginTimestamp: 0, endTimestamp: Number.MAX_SAFE_INTEGER },
}

/** `ann` and `bob` may do everything, and `cy` nothing. All share one connection. */
async function start(t: TestContext, host = testHost()) {
  const { authority, grant, users } = testUsers('ann', 'bob', 'cy')
  for (const user of ['ann', 'bob']) grant(user, 'Allow All *')
  const gateway = await TestGateway.open({ host, settings: { traceTopicEnable: true } }, authority)
  t.after(() => gateway.close())
  const { test } = gateway
  for (const topic of ['orders', 'payroll']) test.topic(topic, 1)
  const connection = await gateway.connect()
  const post = (user: string, name: RequestCodeName, fields: Fields, body = EMPTY_BODY) => {
    const texts = Object.fromEntries(
      Object.entries({ ...READ, ...fields }).map(([key, value]) => [key, String(value)]),
    )
    return connection.ask(
      RequestCode[name],
      new RequestSigner({ accessKey: user, secretKey: user }).signed(texts, body),
      { body },
    )
  }
  const ask = async (...request: Parameters<typeof post>) =>
    (await post(...request)).response ?? assert.fail('no response')
  const bodies = async (...request: Parameters<typeof post>) =>
    decodeMessages((await ask(...request)).body).map(({ body }) => String(body))
  /** Its body is its topic. Its producer states a wrong origin. */
  const send = (topic: string, more: Record<string, string> = {}, sysFlag = 0) =>
    test.send({ topic, body: topic, sysFlag, properties: { KEYS: 'k', RETRY_TOPIC: 'other', ...more } })
  const fail = async (topic: string, delayLevel: number) =>
    ask('bob', 'CONSUMER_SEND_MSG_BACK', { group: 'g', offset: await send(topic), delayLevel })
  return { ask, bodies, connection, fail, grant, post, send, test, users }
}

type Site = Awaited<ReturnType<typeof start>>

const copies: Record<string, [holder: string, make: (site: Site, topic: string) => Promise<unknown>]> = {
  delays: [SystemTopic.SCHEDULE, ({ send }, topic) => send(topic, { DELAY: '1' })],
  timers: [SystemTopic.TIMER, ({ send }, topic) => send(topic, { TIMER_DELAY_SEC: '600' })],
  'half messages': [
    SystemTopic.TRANS_HALF,
    ({ send }, topic) =>
      send(topic, { TRAN_MSG: 'true', PGROUP: 'p', UNIQ_KEY: topic }, MessageSysFlag.TRANSACTION_PREPARED),
  ],
  'delayed retries': [SystemTopic.SCHEDULE, ({ fail }, topic) => fail(topic, 1)],
  retries: ['%RETRY%g', ({ fail }, topic) => fail(topic, 1)],
  'dead letters': ['%DLQ%g', ({ fail }, topic) => fail(topic, -1)],
  'dead letters of pops': [
    '%DLQ%g',
    async ({ ask, send, test }, topic) => {
      test.broker.groups.put({ ...subscriptionGroupConfig('g'), retryMaxTimes: 0 })
      await send(topic)
      await ask('bob', 'POP_MESSAGE', { topic })
    },
  ],
}

describe('a Deny on a topic', () => {
  for (const [name, [topic, make]] of Object.entries(copies))
    it(`hides its ${name} from each reader`, async (t) => {
      const site = await start(t)
      const { ask, bodies, grant, test } = site
      for (const origin of ['payroll', 'orders']) await make(site, origin)
      if (topic.startsWith('%')) await test.clock.advance(10_000)
      grant('ann', 'Deny All Topic:payroll')
      for (const code of ['QUERY_MESSAGE', 'PULL_MESSAGE', 'PEEK_MESSAGE', 'POP_MESSAGE'] as const) {
        assert.deepEqual(
          await bodies('bob', code, { topic, consumerGroup: 'b' }),
          ['payroll', 'orders'],
          code,
        )
        assert.deepEqual(await bodies('ann', code, { topic, consumerGroup: 'a' }), ['orders'], code)
      }
      assert.equal((await ask('ann', 'TERN_READ_COMMITTED', { topic })).code, NO_PERMISSION)
      const [hidden = -1, shown = -1] = (await test.messages(topic)).map((each) => each.commitLogOffset)
      assert.deepEqual(await bodies('ann', 'VIEW_MESSAGE_BY_ID', { offset: shown }), ['orders'])
      // with leading zeros it is still the same record
      const offset = String(hidden).padStart(19, '0')
      const msgId = `7F00000100002A9F${hidden.toString(16).padStart(16, '0')}`
      for (const code of [
        'VIEW_MESSAGE_BY_ID',
        'CONSUME_MESSAGE_DIRECTLY',
        'CONSUMER_SEND_MSG_BACK',
      ] as const)
        assert.equal(
          (await ask('ann', code, { offset, msgId, group: 'a', delayLevel: 1 })).code,
          NO_PERMISSION,
          code,
        )
    })

  it('hides a copy only from the calls that the topic refuses, and a missing Allow hides none', async (t) => {
    const { bodies, fail, grant } = await start(t)
    await fail('payroll', -1)
    const topic = '%DLQ%g'
    grant('ann', 'Deny Sub Topic:payroll')
    assert.deepEqual(await bodies('ann', 'PULL_MESSAGE', { topic }), [])
    assert.deepEqual(await bodies('ann', 'QUERY_MESSAGE', { topic }), ['payroll'])
    grant(
      'cy',
      `Allow Get Topic:${topic}`,
      'Allow Get Group:g',
      'Deny Pub Topic:payroll',
      'Deny All Topic:orders',
    )
    assert.deepEqual(await bodies('cy', 'QUERY_MESSAGE', { topic }), ['payroll'])
    grant('cy', 'Deny Sub Topic:payroll')
    assert.deepEqual(await bodies('cy', 'QUERY_MESSAGE', { topic }), [])
  })

  it('hides its traces, those that name no topic, and its retries in the list of delays', async (t) => {
    const { ask, bodies, fail, grant, test } = await start(t)
    const traces = ['Pub,1,r,p,payroll', 'SubBefore,1,r,g,id', 'Pub,1,r,p,orders'].map(
      (text) => `${text.replaceAll(',', '\u0001')}\u0002`,
    )
    for (const body of traces) await test.send({ topic: SystemTopic.TRACE, body })
    grant('ann', 'Deny All Topic:payroll')
    assert.deepEqual(await bodies('ann', 'PULL_MESSAGE', { topic: SystemTopic.TRACE }), traces.slice(2))
    await fail('payroll', 5)
    assert.match(String((await ask('bob', 'TERN_LIST_DELAYS', {})).body), /%RETRY%g/)
    assert.doesNotMatch(String((await ask('ann', 'TERN_LIST_DELAYS', {})).body), /%RETRY%g/)
  })

  it('leaves a search the traces of other topics, also of consumers and in compressed batches', async (t) => {
    const { ask, bodies, grant, test } = await start(t)
    const topic = SystemTopic.TRACE
    const traceOf = (...lines: string[]) =>
      lines.map((line) => `${line.replaceAll(',', '\u0001')}\u0002`).join('')
    const [sent, began, ended] = [
      'Pub,1,r,p,orders,A,,k,h,1,1,0,o',
      'SubBefore,1,r,g,q,A,0,k',
      'SubAfter,q,A,1,true,k',
    ]
    const properties = { KEYS: 'A B C k secret' }
    await test.send({ topic, properties, body: traceOf(sent, 'Pub,1,r,p,payroll,B,,k secret,h,1,1,0,o') })
    const body = deflateSync(
      traceOf(began, 'SubBefore,1,r,g,q,B,0,k secret', 'SubBefore,1,r,g,q,C,0,k', ended),
    )
    await test.send({ topic, properties, body, sysFlag: MessageSysFlag.COMPRESSED })
    await test.send({ topic, properties, body: 'not zlib', sysFlag: MessageSysFlag.COMPRESSED })
    grant('ann', 'Deny All Topic:payroll')
    for (const key of ['A', 'k'])
      assert.deepEqual(await bodies('ann', 'QUERY_MESSAGE', { topic, key }), [
        traceOf(sent),
        traceOf(began, ended),
      ])
    assert.doesNotMatch(String((await ask('ann', 'QUERY_MESSAGE', { topic })).body), /secret/)
    for (const key of ['B', 'C', 'secret'])
      assert.deepEqual(await bodies('ann', 'QUERY_MESSAGE', { topic, key }), [])
  })

  it('keeps its transaction checks from a producer of the same group, and uses none of them up', async (t) => {
    const { ask, connection, grant, send, test } = await start(t)
    const heartbeat = Buffer.from(
      '{"clientID":"c","producerDataSet":[{"groupName":"p"}],"consumerDataSet":[]}',
    )
    const checked = async (user: string) => {
      await ask(user, 'HEART_BEAT', {}, heartbeat)
      await test.clock.advance(70_000)
      const halves = connection.pushed.splice(0).flatMap(({ body }) => decodeMessages(body))
      return new Set(halves.map(({ topic }) => topic))
    }
    for (const topic of ['orders', 'payroll'])
      await send(
        topic,
        { TRAN_MSG: 'true', PGROUP: 'p', UNIQ_KEY: topic },
        MessageSysFlag.TRANSACTION_PREPARED,
      )
    grant('ann', 'Deny All Topic:payroll')
    assert.deepEqual(await checked('cy'), new Set())
    assert.equal((await test.messages(SystemTopic.TRANS_HALF)).length, 2)
    assert.deepEqual(await checked('ann'), new Set(['orders']))
    assert.deepEqual(await checked('bob'), new Set(['orders', 'payroll']))
  })

  it('keeps a postponed retry through a crash', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const { ask, fail, grant } = await start(t, testHost(disk, clock))
    const topic = '%RETRY%g'
    await fail('payroll', 1)
    await clock.advance(2000)
    grant('ann', 'Deny Sub Topic:payroll')
    assert.equal((await ask('ann', 'PULL_MESSAGE', { topic })).extFields.nextBeginOffset, '1')
    const after = await start(t, testHost(disk.copy(), new VirtualClock(clock.nowMs())))
    await after.test.clock.advance(40_000)
    const { body } = await after.ask('bob', 'PULL_MESSAGE', { topic, queueOffset: 1 })
    assert.deepEqual(
      decodeMessages(body).map((each) => `${each.body} ${each.reconsumeTimes}`),
      ['payroll 2'],
    )
  })

  it('hides the retries of its pops, which also need the right to their own group', async (t) => {
    const { ask, bodies, grant, send, test } = await start(t)
    await send('payroll')
    await ask('bob', 'POP_MESSAGE', { topic: 'payroll' })
    await test.clock.advance(10_000)
    grant('ann', 'Deny All Topic:payroll')
    grant('cy', 'Allow All Group:g_payroll', 'Allow All Group:tool')
    for (const code of ['PULL_MESSAGE', 'QUERY_MESSAGE'] as const)
      for (const user of ['ann', 'bob', 'cy'])
        assert.deepEqual(
          await bodies(user, code, { topic: '%RETRY%g_payroll', consumerGroup: 'tool' }),
          user === 'bob' ? ['payroll'] : [],
          user,
        )
  })

  it('postpones the retries of a consumer until they are dead letters, and lets others pass [sweep]', async (t) => {
    const { ask, bodies, fail, grant, test } = await start(t)
    const topic = '%RETRY%g'
    test.broker.groups.put({ ...subscriptionGroupConfig('g'), retryMaxTimes: 2 })
    for (const origin of ['orders', 'payroll', 'payroll', 'orders']) await fail(origin, 1)
    grant('ann', 'Deny Sub Topic:payroll')
    const got: string[] = []
    let queueOffset = '0'
    for (let round = 0; round < 6; round++) {
      await test.clock.advance(20_000)
      const { body, extFields } = await ask('ann', 'PULL_MESSAGE', { topic, queueOffset })
      for (const message of decodeMessages(body)) got.push(String(message.body))
      queueOffset = extFields.nextBeginOffset ?? ''
    }
    assert.deepEqual([got, queueOffset], [['orders', 'orders'], '6'])
    const letters = await test.messages('%DLQ%g')
    assert.deepEqual(
      letters.map(({ body, properties }) => `${body} ${reasonOf(properties).cause}`),
      ['payroll denied', 'payroll denied'],
    )
    assert.deepEqual(await bodies('ann', 'POP_MESSAGE', { topic }), ['orders'])
    assert.equal((await ask('ann', 'POP_MESSAGE', { topic })).code, NO_PERMISSION)
    assert.equal((await bodies('bob', 'POP_MESSAGE', { topic })).length, 5)
  })

  it('lets no pull pass a retry whose copy is not safe', async (t) => {
    const { ask, fail, grant, test } = await start(t)
    await fail('payroll', 1)
    await test.clock.advance(2000)
    grant('ann', 'Deny Sub Topic:payroll')
    test.loseSlaves()
    const { extFields, remark } = await ask('ann', 'PULL_MESSAGE', { topic: '%RETRY%g' })
    assert.match(remark ?? '', /no slave has confirmed/)
    assert.equal(extFields.nextBeginOffset, undefined)
  })

  it('stops updates by a user who may create it', async (t) => {
    const { ask, grant } = await start(t)
    grant('ann', 'Deny Update Topic:*')
    const fields = { topic: 'new', readQueueNums: 1, writeQueueNums: 1, perm: 6 }
    assert.equal((await ask('ann', 'UPDATE_AND_CREATE_TOPIC', fields)).code, SUCCESS)
    assert.match((await ask('ann', 'UPDATE_AND_CREATE_TOPIC', fields)).remark ?? '', /it needs Update$/)
  })
})

describe('a waiting request [sweep]', () => {
  const changes: Record<string, (site: Site) => unknown> = {
    'topic is denied': ({ grant }) => grant('ann', 'Deny Sub Topic:payroll'),
    'group is denied': ({ grant }) => grant('ann', 'Deny Sub Group:g'),
    'user is disabled': ({ users }) => users.update('ann', { userStatus: 'disable' }),
    'user is deleted': ({ users }) => users.delete('ann'),
  }
  for (const [name, change] of Object.entries(changes))
    it(`is refused if its ${name}, and another user of the connection gets the message`, async (t) => {
      for (const code of ['PULL_MESSAGE', 'POP_MESSAGE', 'NOTIFICATION'] as const) {
        const site = await start(t)
        const fields = { topic: 'payroll', suspendTimeoutMillis: 20_000, pollTime: 20_000 }
        const asked = [await site.post('ann', code, fields), await site.post('bob', code, fields)]
        change(site)
        await site.send('payroll')
        await site.test.clock.advance(500)
        assert.deepEqual(
          asked.map(({ response }) => response?.code),
          [NO_PERMISSION, SUCCESS],
          code,
        )
      }
    })

  it('is refused in a moved queue of a static topic', async (t) => {
    const { grant, post, send, test } = await start(t)
    const [topic, bname] = ['payroll', test.broker.settings.brokerName]
    const rest = { queueId: 0, startOffset: 0, timeOfStart: -1, timeOfEnd: -1 }
    const segments = [
      { ...rest, gen: 0, bname: 'other', logicOffset: 0, endOffset: 0 },
      { ...rest, gen: 1, bname, logicOffset: 1000, endOffset: -1 },
    ]
    const hostedQueues = new Map([[0, segments]])
    test.broker.mappings.put({
      topic,
      bname,
      hostedQueues,
      scope: '__global__',
      totalQueues: 1,
      epoch: 1,
      dirty: false,
    })
    const fields = { topic, queueOffset: 1000, suspendTimeoutMillis: 20_000 }
    const asked = [await post('ann', 'PULL_MESSAGE', fields), await post('bob', 'PULL_MESSAGE', fields)]
    grant('ann', 'Deny Sub Topic:payroll')
    await send(topic)
    await test.clock.advance(500)
    assert.deepEqual(
      asked.map(({ response }) => response?.code),
      [NO_PERMISSION, SUCCESS],
    )
  })

  it('waits for the pull quota of its own user', async (t) => {
    for (const code of ['PULL_MESSAGE', 'POP_MESSAGE'] as const) {
      const { bodies, post, send, test } = await start(t)
      test.broker.quotas.setRules('pull client:* 1/s')
      for (let count = 0; count < 3; count++) await send('orders')
      for (const user of ['ann', 'bob'])
        assert.equal((await bodies(user, code, { topic: 'orders', consumerGroup: user })).length, 3)
      const held = await post('ann', code, { topic: 'orders' })
      assert.equal(held.hasResponse, false)
      await test.clock.advance(5000)
      assert.equal(held.response?.code, SUCCESS)
    }
  })
})

describe('a user without rights to the cluster', () => {
  it('gets its part of each list, if it asks for a part', async (t) => {
    const { ask, grant, send, test } = await start(t)
    for (const topic of ['orders', 'payroll']) {
      await send(topic)
      for (const group of ['orders-readers', 'payroll-readers']) {
        test.broker.groups.put(subscriptionGroupConfig(group))
        test.broker.offsets.of(group, topic).commit(0, 0)
      }
    }
    grant('cy', 'Allow Sub Topic:orders', 'Allow Sub Group:orders-readers')
    const visibleOnly = 'true'
    for (const code of [
      'GET_ALL_TOPIC_CONFIG',
      'GET_ALL_SUBSCRIPTIONGROUP_CONFIG',
      'GET_BROKER_CONSUME_STATS',
      'TERN_GET_TOPIC_ENDS',
      'TERN_REPORT_TOPICS',
      'TERN_REPORT_GROUPS',
    ] as const) {
      const textFor = async (user: string) =>
        String((await ask(user, code, { visibleOnly, seq: 0, emptyMax: 9 })).body)
      assert.equal((await ask('cy', code, {})).code, NO_PERMISSION)
      assert.match(await textFor('cy'), /orders/, code)
      assert.doesNotMatch(await textFor('cy'), /payroll/, code)
      assert.match(await textFor('bob'), /payroll/, code)
    }
    const page = await ask('cy', 'GET_ALL_TOPIC_CONFIG', { visibleOnly, topicSeq: 0 })
    assert.equal(page.extFields.totalTopicNum, '1')
  })
})
