import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { Turn } from '#ternmq/base/turn.ts'
import { connect } from '#ternmq/client/index.ts'
import type { CommandParts, RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type Credentials, RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { GroupBroker } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { type CliRun, TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

/** Sends requests with or without a signature, like an admin tool. */
class Tool {
  readonly #client: RemotingClient

  constructor(t: TestContext, credentials?: Credentials) {
    const clock = new RealClock()
    const log = { debug() {}, info() {}, warn() {}, error() {} }
    this.#client = new RemotingClient({
      clock,
      log,
      net: new RealNet(log),
      turn: new Turn(clock),
      dispatcher: new RequestDispatcher(log),
      signer: credentials && new RequestSigner(credentials),
    })
    t.after(() => this.#client.close())
  }

  ask(address: string, command: Omit<CommandParts, 'opaque'>): Promise<RemotingCommand> {
    return this.#client.invoke(address, command, 3000)
  }
}

async function addUser(
  tool: Tool,
  addresses: readonly string[],
  name: string,
  policies: object[],
): Promise<void> {
  for (const address of addresses) {
    const user = {
      code: RequestCode.AUTH_CREATE_USER,
      extFields: { username: name },
      body: Buffer.from(JSON.stringify({ password: `${name}-secret` })),
    }
    const acl = {
      code: RequestCode.AUTH_CREATE_ACL,
      extFields: { subject: `User:${name}` },
      body: Buffer.from(JSON.stringify({ policies: [{ policyType: 'Custom', entries: policies }] })),
    }
    for (const command of [user, acl]) {
      const { code, remark } = await tool.ask(address, command)
      assert.equal(code, 0, remark)
    }
  }
}

const pubOrders = { resource: 'Topic:orders', actions: ['Pub'], decision: 'Allow' }
const subOrders = [
  { resource: 'Topic:orders', actions: ['Sub'], decision: 'Allow' },
  { resource: 'Group:billing', actions: ['Sub'], decision: 'Allow' },
]

describe('a system with users', () => {
  it('allows what the policies of a user allow, and refuses unsigned requests', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const { host, port } = system.brokerAddress
    const broker = `${host}:${port}`
    const root = new Tool(t, ROOT)
    const addresses = [system.namesrv, broker]
    await addUser(root, addresses, 'writer', [pubOrders])
    await addUser(root, addresses, 'reader', subOrders)

    const writing = await system.client({ accessKey: 'writer', secretKey: 'writer-secret' })
    const producer = writing.producer()
    assert.equal((await producer.send({ topic: 'orders', body: 'one', keys: 'k' })).status, 'SEND_OK')
    assert.equal((await producer.sendBatch([{ topic: 'orders', body: 'two' }])).status, 'SEND_OK')
    await assert.rejects(producer.send({ topic: 'others', body: 'no' }), { code: 'noPermission' })

    const { namesrv } = system
    const client = await connect({ namesrv, accessKey: 'reader', secretKey: 'reader-secret' })
    system.clients.push(client)
    const got: string[] = []
    void client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' }).run((message) => {
      got.push(message.body.toString())
    })
    await until(() => got.length === 2)
    await assert.rejects(client.producer().send({ topic: 'orders', body: 'no' }), { code: 'noPermission' })

    for (const credentials of [undefined, { ...ROOT, secretKey: 'wrong' }]) {
      const unauthorized = new Tool(t, credentials)
      for (const address of addresses) {
        const answer = await unauthorized.ask(address, { code: RequestCode.GET_BROKER_CLUSTER_INFO })
        assert.equal(answer.code, 16)
        assert.equal(answer.body.length, 0)
      }
    }
  })

  it('keeps users and policies after a restart, and returns no secrets (R25)', async (t) => {
    const system = await TestSystem.start(t, { onDisk: true, settings: GUARDED })
    const { host, port } = system.brokerAddress
    const broker = `${host}:${port}`
    const root = new Tool(t, ROOT)
    await addUser(root, [broker], 'writer', [pubOrders])
    await system.stopBroker()
    await system.startBroker()
    const writer = new Tool(t, { accessKey: 'writer', secretKey: 'writer-secret' })
    assert.equal((await writer.ask(broker, { code: RequestCode.GET_BROKER_CONFIG })).code, 16)
    const shown: string[] = []
    for (const command of [
      { code: RequestCode.AUTH_LIST_USER },
      { code: RequestCode.AUTH_GET_USER, extFields: { username: 'writer' } },
      { code: RequestCode.AUTH_LIST_ACL },
      { code: RequestCode.AUTH_GET_ACL, extFields: { subject: 'User:writer' } },
      { code: RequestCode.GET_BROKER_CONFIG },
    ]) {
      const { code, body } = await root.ask(broker, command)
      assert.equal(code, 0)
      assert.ok(body.length > 0)
      shown.push(body.toString())
    }
    assert.equal(shown[1], '{"userStatus":"enable","userType":"Normal","username":"writer"}')
    assert.deepEqual(shown.join('\n').match(/.*(secret|password).*/gi), [
      'mqttPasswordFile=',
      'superUsersReadSecrets=false',
    ])
    const extFields = { subject: 'User:writer' }
    const policies = [{ policyType: 'Custom', entries: [{ ...pubOrders, decision: 'Deny' }] }]
    const change = {
      code: RequestCode.AUTH_UPDATE_ACL,
      extFields,
      body: Buffer.from(JSON.stringify({ policies })),
    }
    assert.equal((await root.ask(broker, change)).code, 0)
    const policy = async (): Promise<string> =>
      (await root.ask(broker, { code: RequestCode.AUTH_GET_ACL, extFields })).body.toString()
    assert.match(await policy(), /"decision":"DENY"/i)
    assert.equal((await root.ask(broker, { code: RequestCode.AUTH_DELETE_ACL, extFields })).code, 0)
    assert.doesNotMatch(await policy(), /orders/)
  })

  it('lets only super users create, change and delete super users', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const { host, port } = system.brokerAddress
    const broker = `${host}:${port}`
    await addUser(new Tool(t, ROOT), [broker], 'operator', [
      { resource: 'Cluster:*', actions: ['All'], decision: 'Allow' },
    ])
    const operator = new Tool(t, { accessKey: 'operator', secretKey: 'operator-secret' })
    const make = (username: string, change: object, code: number = RequestCode.AUTH_CREATE_USER) =>
      operator.ask(broker, { code, extFields: { username }, body: Buffer.from(JSON.stringify(change)) })
    assert.equal((await make('normal', { password: 'p' })).code, 0)
    assert.equal((await make('super', { password: 'p', userType: 'super' })).code, 16)
    assert.equal((await make('root', { password: 'p' }, RequestCode.AUTH_UPDATE_USER)).code, 16)
    assert.equal((await make('operator', { userType: 'Super' }, RequestCode.AUTH_UPDATE_USER)).code, 16)
    assert.equal((await make('root', {}, RequestCode.AUTH_DELETE_USER)).code, 16)
  })
})

describe('a system with accounts of ACL 1.0', () => {
  it('allows what the permissions of an account allow', async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'ternmq-acl-'))
    t.after(() => rmSync(dir, { recursive: true }))
    const plainAclFile = join(dir, 'plain_acl.yml')
    writeFileSync(
      plainAclFile,
      `accounts:
  - accessKey: RocketMQ
    secretKey: 12345678
    defaultTopicPerm: DENY
    defaultGroupPerm: SUB
    topicPerms:
      - orders=PUB|SUB
  - accessKey: administrator
    secretKey: 87654321
    admin: true
`,
    )
    const { innerClientAuthenticationCredentials } = GUARDED
    const settings = { aclEnable: 'true', plainAclFile, innerClientAuthenticationCredentials }
    const system = await TestSystem.start(t, { onDisk: true, settings })
    const client = await system.client({ accessKey: 'RocketMQ', secretKey: '12345678' })
    const producer = client.producer()
    assert.equal((await producer.send({ topic: 'orders', body: 'one' })).status, 'SEND_OK')
    await assert.rejects(producer.send({ topic: 'others', body: 'no' }), { code: 'noPermission' })
    let count = 0
    void client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' }).run(() => {
      count++
    })
    await until(() => count === 1)
    const { host, port } = system.brokerAddress
    const admin = new Tool(t, { accessKey: 'administrator', secretKey: '87654321' })
    const answer = await admin.ask(`${host}:${port}`, { code: RequestCode.GET_BROKER_CLUSTER_ACL_CONFIG })
    assert.equal(answer.code, 0)
    assert.doesNotMatch(answer.body.toString(), /12345678|87654321/)
  })
})

describe('the secret of a user', () => {
  const getWriter = { code: RequestCode.AUTH_GET_USER, extFields: { username: 'writer' } }

  async function brokerWith(t: TestContext, settings: Record<string, string> = {}): Promise<GroupBroker> {
    const ports = await freePorts()
    const place = { listenPort: String(ports.broker), namesrvPort: String(ports.namesrv) }
    const broker = new GroupBroker({ ...GUARDED, ...place, storePathRootDir: '/store', ...settings })
    t.after(() => broker.stop())
    await broker.start()
    const readCluster = { resource: 'Cluster:DefaultCluster', actions: ['Get'], decision: 'Allow' }
    await addUser(new Tool(t, ROOT), [broker.address], 'writer', [readCluster])
    return broker
  }

  it('is left out by default, the log names the setting, and no request changes that', async (t) => {
    const [broker, root] = [await brokerWith(t), new Tool(t, ROOT)]
    const body = Buffer.from('superUsersReadSecrets=true')
    assert.notEqual(
      (await root.ask(broker.address, { code: RequestCode.UPDATE_BROKER_CONFIG, body })).code,
      0,
    )
    for (let read = 0; read < 2; read++)
      assert.deepEqual(Object.keys(JSON.parse(String((await root.ask(broker.address, getWriter)).body))), [
        'userStatus',
        'userType',
        'username',
      ])
    assert.equal(broker.log.filter((line) => line.includes('superUsersReadSecrets must be true')).length, 1)
  })

  it('is copied by ternmq acl copy-users, which names the setting if it cannot', async (t) => {
    const [open, closed] = [await brokerWith(t, { superUsersReadSecrets: 'true' }), await brokerWith(t)]
    await addUser(new Tool(t, ROOT), [open.address], 'shop', [pubOrders])
    await addUser(new Tool(t, ROOT), [closed.address], 'desk', [pubOrders])
    const cli = new TestCli()
    cli.credentials = ROOT
    const copy = (from: GroupBroker, to: GroupBroker, users: string): Promise<CliRun> =>
      cli.run(
        'acl',
        'copy-users',
        from.address,
        to.address,
        '--users',
        users,
        '-n',
        `127.0.0.1:${from.settings.namesrvPort}`,
      )
    const { error } = await copy(closed, open, 'desk')
    assert.match(error, /superUsersReadSecrets=true/)
    assert.doesNotMatch(error, /authenticationEnabled/)
    assert.match((await copy(closed, open, 'writer')).out, /not copied.*superUsersReadSecrets=true/)
    const at = ({ settings }: GroupBroker, line: string) =>
      cli.run(...line.split(' '), '-n', `127.0.0.1:${settings.namesrvPort}`)
    await at(open, 'acl grant Role:limited Topic:payroll Sub --decision Deny')
    await at(open, 'acl update-user shop --roles limited')
    assert.match((await copy(open, closed, 'shop')).out, /shop .* created/)
    assert.match((await at(closed, 'acl list --subject Role:limited')).out, /Topic:payroll.*Deny/)
    const shop = new Tool(t, { accessKey: 'shop', secretKey: 'shop-secret' })
    assert.match(String((await shop.ask(closed.address, getWriter)).remark), /User:shop has no permission/)
  })

  it('goes to super users only if superUsersReadSecrets is on, is logged, and is in no list', async (t) => {
    const { address, log } = await brokerWith(t, { superUsersReadSecrets: 'true' })
    const [root, writer] = [
      new Tool(t, ROOT),
      new Tool(t, { accessKey: 'writer', secretKey: 'writer-secret' }),
    ]
    log.length = 0
    assert.equal(JSON.parse(String((await root.ask(address, getWriter)).body)).password, 'writer-secret')
    assert.ok(log.includes('audit'))
    for (const { body } of [
      await writer.ask(address, getWriter),
      await root.ask(address, { code: RequestCode.AUTH_LIST_USER }),
    ]) {
      assert.match(String(body), /"username":"writer"/)
      assert.doesNotMatch(String(body), /secret|password/)
    }
  })
})
