import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { decodeAcl } from '#ternmq/auth/policy.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import {
  decodeSubscriptionGroupTable,
  subscriptionGroupConfig,
} from '#ternmq/protocol/model/subscription-group-config.ts'
import { decodeTopicConfigTable, topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const ROOT = { accessKey: 'root', secretKey: 'root-secret' }

interface Started {
  readonly cli: TestCli
  readonly address: string
  /** Returns the body of the broker's response. */
  readonly ask: (code: number, extFields?: Record<string, string>, body?: object) => Promise<Buffer>
}

async function start(t: TestContext, more: Readonly<Record<string, string>> = {}): Promise<Started> {
  const settings = {
    authenticationEnabled: 'true',
    authorizationEnabled: 'true',
    initAuthenticationUser: '{"username":"root","password":"root-secret"}',
    innerClientAuthenticationCredentials: JSON.stringify(ROOT),
    ...more,
  }
  const system = await TestSystem.start(t, { settings })
  const cli = Object.assign(new TestCli(system), { credentials: ROOT })
  const address = `127.0.0.1:${system.brokerAddress.port}`
  const { admin } = await system.client(ROOT)
  const ask: Started['ask'] = async (code, extFields = {}, body = undefined) =>
    (await admin.ask(address, { code, extFields, ...(body && { body: Buffer.from(JSON.stringify(body)) }) }))
      .body
  return { cli, address, ask }
}

const TOPIC = {
  ...{ topicName: 'orders', readQueueNums: 3, writeQueueNums: 0, perm: 4, order: true },
  ...{
    topicFilterType: 'MULTI_TAG',
    topicSysFlag: 1,
    attributes: { '+message.type': 'FIFO', '+queue.type': 'SimpleCQ' },
  },
}

const GROUP = {
  ...{
    groupName: 'billing',
    consumeEnable: false,
    consumeFromMinEnable: false,
    consumeBroadcastEnable: false,
  },
  ...{
    consumeMessageOrderly: true,
    retryQueueNums: 2,
    retryMaxTimes: 3,
    brokerId: 4,
    whichBrokerWhenConsumeSlowly: 5,
  },
  ...{
    notifyConsumerIdsChangedEnable: false,
    groupSysFlag: 1,
    consumeTimeoutMinute: 7,
    attributes: { '+priority.factor': '10' },
  },
  groupRetryPolicy: {
    type: 'EXPONENTIAL',
    exponentialRetryPolicy: { initial: 1000, max: 60_000, multiplier: 3 },
    customizedRetryPolicy: { next: [1000, 5000] },
  },
  subscriptionDataSet: [{ topic: 'orders', expressionType: 'TAG', expression: '007', version: 1 }],
}

const ACL = {
  subject: 'User:shop',
  policies: [
    {
      policyType: 'Custom',
      entries: [
        { resource: 'Topic:o*', actions: ['Pub', 'Sub'], sourceIps: ['10.0.0.0/8'], decision: 'Deny' },
      ],
    },
    { policyType: 'Default', entries: [{ resource: 'Group:*', actions: ['Sub'], decision: 'Allow' }] },
  ],
}

/** What a broker stores, without the format of cluster files. */
async function stateOf({ ask }: Started): Promise<unknown[]> {
  const groups = decodeSubscriptionGroupTable(await ask(RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG))
  return [
    decodeTopicConfigTable(await ask(RequestCode.GET_ALL_TOPIC_CONFIG)).topicConfigTable.get('orders'),
    groups.subscriptionGroupTable.get('billing'),
    groups.forbiddenTable,
    String(await ask(RequestCode.GET_ALL_MESSAGE_REQUEST_MODE)),
    String(await ask(RequestCode.AUTH_GET_USER, { username: 'shop' })),
    decodeAcl(await ask(RequestCode.AUTH_GET_ACL, { subject: 'User:shop' }), ''),
  ]
}

describe('export and apply', () => {
  it('give another broker every field of topics, groups, users and permissions', async (t) => {
    // a new field of these settings must get a value here
    assert.deepEqual(Object.keys(TOPIC).toSorted(), Object.keys(topicConfig('')).toSorted())
    assert.deepEqual(
      Object.keys(GROUP).toSorted(),
      Object.keys(subscriptionGroupConfig('', { subscriptionDataSet: [] })).toSorted(),
    )
    const [one, other] = [await start(t), await start(t)]
    await one.ask(RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, {}, { topicConfigList: [TOPIC] })
    await one.ask(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, GROUP)
    for (const line of [
      'group readable billing orders --readable false',
      'group mode billing orders POP --share-queues 2',
      'group create billing --retry-max 9',
      'acl create-user shop --password s --type Super',
      'acl update-user shop --status disable',
    ])
      await one.cli.json(...line.split(' '))
    await one.ask(RequestCode.AUTH_CREATE_ACL, { subject: 'User:shop' }, ACL)
    const { out } = await one.cli.run('export')
    other.cli.files.set('c.yaml', out.replace('  shop:\n', '  shop:\n    password: s\n'))
    await other.cli.json('apply', 'c.yaml')
    assert.deepEqual(await stateOf(other), await stateOf(one))
    assert.deepEqual(await other.cli.json('diff', 'c.yaml', '--prune'), [])
    const json = await one.cli.json<{ groups: { billing: { unreadable: string[] } } }>('export')
    assert.deepEqual(json.groups.billing.unreadable, ['orders'])
    other.cli.files.set(
      'c.yaml',
      'topics: { orders: {} }\ngroups: { billing: { unreadable: [], attributes: {}, retryMax: 5 } }\ndefaultRights: {}',
    )
    other.cli.isTerminal = true
    other.cli.width = 100
    const changed = await other.cli.run('apply', 'c.yaml', '--prune', '--yes')
    for (const line of [
      'retryMax 9 → 5',
      'unreadable [orders] → []',
      'priority.factor 10 → -',
      'User:shop Group:*',
    ])
      assert.ok(changed.out.replace(/\s+/g, ' ').includes(line), `${line} in ${changed.out}`)
    assert.deepEqual(await other.cli.json('diff', 'c.yaml', '--prune'), [])
  })

  it('set the password of an existing user only on request', async (t) => {
    const { cli, address } = await start(t)
    const shop = new TestCli()
    const apply = (password: string, ...flags: string[]): Promise<{ out: string }> => {
      cli.files.set('c.yaml', `users: { shop: { type: Super, password: ${password} } }`)
      return cli.run('apply', 'c.yaml', ...flags)
    }
    const canLogIn = async (secretKey: string): Promise<boolean> => {
      shop.credentials = { accessKey: 'shop', secretKey }
      return (await shop.run('acl', 'users', '-n', address, '--broker', address)).exitCode === 0
    }
    await apply('first')
    assert.match((await apply('second')).out, /cannot be compared: shop\. apply --set-passwords/)
    assert.ok(await canLogIn('first'))
    assert.doesNotMatch((await apply('second', '--set-passwords', '--json')).out, /second/)
    assert.deepEqual([await canLogIn('first'), await canLogIn('second')], [false, true])
  })

  it('name the place of a permission or an entry that the broker refuses', async (t) => {
    const { cli } = await start(t, { enableMixedMessageType: 'false' })
    const mistakes: [string, RegExp][] = [
      ["rights: { 'User:shp': {} }", /c\.yaml:1:11: .* is not a user/],
      ['rights: { root: {} }', /c\.yaml:1:11: a subject must have the form/],
      [
        "rights: { 'User:root': { orders: { actions: [Pub] } } }",
        /c\.yaml:1:26: a resource must have the form/,
      ],
      [
        "rights: { 'User:root': { '*': { actions: [Pub], from: [10.0.0] } } }",
        /c\.yaml:1:56: .* must be an IP address/,
      ],
      ["users: { 'a b': { password: x } }", /c\.yaml:1:10: a user name must/],
    ]
    for (const [text, message] of mistakes) {
      cli.files.set('c.yaml', text)
      assert.match((await cli.run('diff', 'c.yaml')).error, message)
    }
    cli.files.set('c.yaml', "rights: { 'user:root': { 'topic:a': { actions: [pub] } } }")
    await cli.json('apply', 'c.yaml')
    assert.deepEqual(
      await cli.json('diff', 'c.yaml', '--prune'),
      [],
      'the spelling of the broker is no difference',
    )
    cli.files.set(
      'c.yaml',
      'topics:\n  t: { readQueues: 1, writeQueues: 1, attributes: { message.type: MIXED } }',
    )
    assert.match(
      (await cli.run('apply', 'c.yaml')).error,
      /c\.yaml:2:3: topics\.t was refused: .*enableMixedMessageType/,
    )
  })
})

describe('apply', () => {
  it('never prunes the user who runs it', async (t) => {
    const { cli } = await start(t)
    await cli.json('acl', 'create-user', 'shop', '--password', 'shop-secret')
    cli.files.set('f.yaml', 'users: { other: { password: other-secret } }')
    for (const words of [
      'diff f.yaml --prune',
      'apply f.yaml --prune --dry-run',
      'apply f.yaml --prune --yes',
    ]) {
      const { exitCode, out } = await cli.run(...words.split(' '))
      assert.equal(exitCode, 0)
      assert.match(out, /delete +user +shop.*User root runs this command/s)
      assert.doesNotMatch(out, /delete +user +root/)
    }
    assert.deepEqual(Object.keys((await cli.json<{ users: object }>('export')).users), ['other', 'root'])
  })

  it('never prunes the user of initAuthenticationUser', async (t) => {
    const { address, cli } = await start(t)
    cli.files.set('f.yaml', 'users: { other: { type: Super, password: other-secret } }')
    await cli.json('apply', 'f.yaml')
    cli.credentials = { accessKey: 'other', secretKey: 'other-secret' }
    const { error, out } = await cli.run('apply', 'f.yaml', '--prune', '--yes', '--broker', address)
    assert.match(out, /User root is that of the setting/, error)
    await cli.json('export', '--file', 'all.json', '--broker', address)
    assert.deepEqual(Object.keys(JSON.parse(String(cli.files.get('all.json'))).users), ['other', 'root'])
  })

  it('prints the changes that it made before a failure', async (t) => {
    const { address, cli } = await start(t)
    await cli.json('acl', 'create-user', 'shop', '--password', 'shop-secret')
    await cli.json('acl', 'grant', 'User:shop', 'Cluster:*,Topic:*', 'All')
    await cli.json('acl', 'grant', 'User:shop', 'Group:*', 'Get,List')
    cli.credentials = { accessKey: 'shop', secretKey: 'shop-secret' }
    cli.files.set('f.yaml', 'topics: { orders: { readQueues: 1, writeQueues: 1 } }\ngroups: { billing: {} }')
    const { error, exitCode, out } = await cli.run('apply', 'f.yaml', '--broker', address)
    assert.match(out, /create +topic +orders.*\nApplied only these 1 of 2 changes/, error)
    assert.equal(exitCode, 1)
  })

  it('reads the output of export --json', async (t) => {
    const { cli } = await start(t)
    await cli.json('export', '--file', 'named.yaml')
    assert.match(String(cli.files.get('named.yaml')), /^topics:/)
    await cli.json('topic', 'create', 'orders')
    cli.files.set('e.json', (await cli.run('export', '--json')).out)
    await cli.json('topic', 'delete', 'orders', '--yes')
    assert.match((await cli.run('apply', 'e.json')).out, /create +topic +orders.*\nApplied 1 change/)
  })
})

it('acl change says when it adds permissions', async (t) => {
  const { cli } = await start(t)
  await cli.json('acl', 'create-user', 'shop', '--password', 'shop-secret')
  await cli.json('acl', 'grant', 'User:shop', 'Topic:orders', 'Pub')
  const change = async (resources: string): Promise<string> =>
    (await cli.run('acl', 'change', 'User:shop', resources, 'Sub')).out
  assert.match(await change('Topic:orders'), /^Changed the permissions of User:shop on/)
  assert.match(await change('Topic:typo'), /^Found nothing to change.* new permissions for Topic:typo on/)
  assert.match(await change('Topic:orders,Topic:b'), /^Changed .* new permissions for Topic:b on/)
})
