// Each kind of user at each port. A release must give nobody a right that this table does not have.
import assert from 'node:assert/strict'
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import type { Endpoint } from '#ternmq/base/host.ts'
import { AlterUserScramCredentials } from '#ternmq/modules/kafka/gateway/admin/scram-users.ts'
import { SaslAuthenticate, SaslHandshake } from '#ternmq/modules/kafka/gateway/sasl/sasl-api.ts'
import { upsertionOf } from '#ternmq/modules/kafka/test-kit/test-admin.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { environmentName } from '#ternmq/server/config/config.ts'
import { basic, GUARDED, ROOT } from '../e2e/guarded.ts'
import { logIn } from '../harness/kafka-login.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { type Client, dial, Refused } from './drivers/driver.ts'
import { drivers } from './drivers/drivers.ts'
import { PORTS } from './sites.ts'

const PASSWORD = 'right-password'

/**
 * The ports at which each user can send a message, or log in for the last three. All but `bare`, the device and the account
 * have the policy `* All`.
 */
const TABLE = {
  /** From `acl create-user`. Its policy covers no virtual host. */
  plain: 'rocketmq grpc kafka scram api',
  /** The same, with a permission for the virtual host. */
  hosted: 'rocketmq grpc kafka amqp amqp10 mqtt openwire stomp scram api management',
  /** From RabbitMQ's API, which stores only a salted hash. Its policy opens Kafka's PLAIN and the API. */
  rabbit: 'kafka amqp amqp10 mqtt openwire stomp api management',
  /** The same, without a policy. */
  bare: 'amqp amqp10 mqtt openwire stomp management',
  /** From Kafka's API, which stores only the keys of SCRAM. It has a permission for the virtual host. */
  scram: 'kafka amqp amqp10 mqtt openwire stomp scram management',
  /** From `device set-password`. */
  device: 'mqtt',
  /** From plain_acl.yml. */
  account: 'rocketmq grpc kafka scram api',
}

type User = keyof typeof TABLE
const USERS = Object.keys(TABLE) as User[]
const STORED = ['plain', 'hosted', 'rabbit', 'scram']
const DRIVERS = drivers.filter(({ protocol }) => protocol !== 'line')

class Server {
  readonly #t: TestContext
  readonly #ready: Readonly<Record<string, unknown>>

  constructor(t: TestContext, ready: Readonly<Record<string, unknown>>) {
    this.#t = t
    this.#ready = ready
  }

  addressOf(protocol: string): string {
    const { host, port } = this.#ready[protocol === 'rocketmq' ? 'broker' : protocol] as Endpoint
    return `${host}:${port}`
  }

  /** Runs a command as the super user. */
  async run(line: string): Promise<void> {
    const cli = new TestCli({ namesrv: this.addressOf('namesrv') })
    cli.credentials = ROOT
    await cli.json(...line.split(' '))
  }

  async manage(line: string, body: object): Promise<void> {
    const response = await this.#fetch('amqpManagement', line, AS_ROOT, body)
    assert.ok(response.ok, await response.text())
  }

  /** Returns the connections of a user that could send a message. */
  async clientsOf(accessKey: string, secretKey: string): Promise<Map<string, Client>> {
    const clients = new Map<string, Client>()
    for (const { connect, port, protocol } of DRIVERS)
      await isAccepted(async () => {
        const client = await connect(this.addressOf(port ?? protocol), { accessKey, secretKey })
        this.#t.after(() => client.close())
        await send(protocol, client)
        clients.set(protocol, client)
      })
    return clients
  }

  async rowOf(user: string, password = PASSWORD): Promise<string> {
    const headers = basic(user, password)
    const logins = {
      scram: await scram(this.addressOf('kafka'), user, password),
      api: (await this.#fetch('http', 'GET api/v1/topic/list', headers)).status !== 401,
      management: (await this.#fetch('amqpManagement', 'GET api/whoami', headers)).ok,
    }
    const accepted = Object.entries(logins).flatMap(([name, isIn]) => (isIn ? name : []))
    return [...(await this.clientsOf(user, password)).keys(), ...accepted].join(' ')
  }

  #fetch(port: string, line: string, login: object, body?: object): Promise<Response> {
    const [method = '', path] = line.split(' ')
    const headers = { ...login, 'content-type': 'application/json' }
    return fetch(`http://${this.addressOf(port)}/${path}`, { method, headers, body: JSON.stringify(body) })
  }
}

const AS_ROOT = basic(ROOT.accessKey, ROOT.secretKey)

/** Queues and MQTT use a name that is no topic, so that no policy for topics applies to them. */
function send(protocol: string, client: Client): Promise<void> {
  return client.send(DRIVERS.find((each) => each.protocol === protocol)?.usesQueues ? 'jobs' : 'orders', 'x')
}

async function isAccepted(attempt: () => Promise<void>): Promise<boolean> {
  try {
    await attempt()
    return true
  } catch (error) {
    if (error instanceof Refused) return false
    throw error
  }
}

/** Logs in with SCRAM-SHA-256 (RFC 5802). */
async function scram(address: string, user: string, password: string): Promise<boolean> {
  const client = new TestKafkaClient(await dial(address))
  const say = (text: string) => client.ask(SaslAuthenticate, { authBytes: Buffer.from(text) })
  const hmac = (key: Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest()
  await client.ask(SaslHandshake, { mechanism: 'SCRAM-SHA-256' })
  const challenge = String((await say(`n,,n=${user},r=abc`)).authBytes)
  const [, nonce, salt = '', count] = /^r=(.*),s=(.*),i=(\d+)$/.exec(challenge) ?? assert.fail(challenge)
  const key = hmac(
    pbkdf2Sync(password, Buffer.from(salt, 'base64'), Number(count), 32, 'sha256'),
    'Client Key',
  )
  const final = `c=biws,r=${nonce}`
  const signature = hmac(createHash('sha256').update(key).digest(), `n=${user},r=abc,${challenge},${final}`)
  const proof = Buffer.from(key.map((byte, at) => byte ^ (signature[at] ?? 0)))
  const { errorCode } = await say(`${final},p=${proof.toString('base64')}`)
  client.close()
  return errorCode === 0
}

async function start(t: TestContext): Promise<Server> {
  const folder = testFolder(t)
  const plainAclFile = join(folder, 'plain_acl.yml')
  writeFileSync(
    plainAclFile,
    `accounts:\n  - { accessKey: account, secretKey: ${PASSWORD}, defaultTopicPerm: PUB|SUB }\n`,
  )
  const { linePort: _, ...ports } = PORTS
  const settings = { ...GUARDED, ...ports, amqpManagementPort: '0', aclEnable: 'true', plainAclFile }
  const environment = Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [environmentName(name), value]),
  )
  const args = ['start', ...FREE_PORTS, '--store-path-root-dir', join(folder, 'store')]
  const server = new Server(t, await new ServerProcess(t, args, { environment }).logged('ready', 'namesrv'))
  await server.run('topic create orders --queues 1')
  for (const username of ['plain', 'hosted'])
    await server.run(`acl create-user ${username} --password ${PASSWORD}`)
  for (const name of ['rabbit', 'bare'])
    await server.manage(`PUT api/users/${name}`, { password: PASSWORD, tags: 'management' })
  const kafka = await logIn(t, server.addressOf('kafka'), ROOT)
  await kafka.ask(AlterUserScramCredentials, { deletions: [], upsertions: [upsertionOf('scram', PASSWORD)] })
  await server.run(`device set-password device --password ${PASSWORD}`)
  for (const name of STORED) await server.run(`acl grant User:${name} * All`)
  for (const name of ['hosted', 'rabbit', 'bare', 'scram']) {
    if (name === 'hosted' || name === 'scram')
      await server.manage(`PUT api/users/${name}`, { tags: 'management' })
    await server.manage(`PUT api/permissions/%2F/${name}`, { configure: '.*', write: '.*', read: '.*' })
  }
  return server
}

it('each kind of user gets in at its own ports, and only with its password [sweep]', async (t) => {
  const server = await start(t)
  const rows: Record<string, string> = {}
  for (const user of USERS) rows[user] = await server.rowOf(user)
  assert.deepEqual(rows, TABLE)
  assert.equal(await server.rowOf('unknown'), '')
  for (const user of USERS)
    assert.deepEqual([...(await server.clientsOf(user, 'wrong-password')).keys()], [], user)
})

const REVOCATIONS = [
  ['acl delete-user NAME --yes', STORED],
  ['acl update-user NAME --status disable', STORED],
  ['acl update-user NAME --password another-password', STORED],
  ['device delete-user NAME --yes', ['device']],
  ['device set-password NAME --password another-password', ['device']],
] as const

for (const [command, users] of REVOCATIONS)
  it(`${command} ends the open connections of a user, and closes all ports to it [sweep]`, async (t) => {
    const server = await start(t)
    for (const username of users) {
      const clients = await server.clientsOf(username, PASSWORD)
      assert.ok(clients.size > 0)
      await server.run(command.replace('NAME', username))
      for (const [protocol, client] of clients)
        assert.equal(await isAccepted(() => send(protocol, client)), false, `${username} at ${protocol}`)
      assert.equal(await server.rowOf(username), '', username)
    }
  })
