// Tokens of an identity provider at each gateway.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { connect as connectAmqp } from 'amqplib'
import kafkajs from 'kafkajs'
import { connectAsync, connect as connectMqtt } from 'mqtt'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { connect } from '#ternmq/client/index.ts'
import { SaslAuthenticate, SaslHandshake } from '#ternmq/modules/kafka/gateway/sasl/sasl-api.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { eventually } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestIssuer } from '../harness/test-issuer.ts'
import { TestSystem } from '../harness/test-system.ts'
import { type Client, type Driver, dial, Refused } from './drivers/driver.ts'
import { drivers } from './drivers/drivers.ts'
import { PORTS } from './sites.ts'

class ShiftedClock extends RealClock {
  shiftMs = 0

  override nowMs(): number {
    return super.nowMs() + this.shiftMs
  }
}

async function start(t: TestContext, more?: object) {
  const { linePort: _, ...ports } = PORTS
  const [issuer, clock] = [await TestIssuer.start(t, more), new ShiftedClock()]
  const settings = { ...GUARDED, ...ports, amqpManagementPort: '0', identityFile: issuer.identityFile }
  const system = await TestSystem.start(t, { settings, clock, onDisk: true })
  const cli = new TestCli(system)
  cli.credentials = ROOT
  const run = (line: string) => cli.json(...line.split(' '))
  await run('topic create orders --queues 1')
  await run('acl grant Role:app Topic:orders,Group:*,Vhost:/,Mqtt:# All')
  const open = async (driver: Driver, token: string): Promise<Client> => {
    const user = { accessKey: 'anyone', secretKey: token, securityToken: token }
    const client = await driver.connect(system.addressOf(driver.port ?? driver.protocol), user)
    t.after(() => client.close())
    return client
  }
  /** Whether a new connection with a token can send. */
  const works = (driver: Driver, token: string): Promise<boolean> =>
    isAccepted(async () => (await open(driver, token)).send(nameFor(driver), 'x'))
  return { cli, clock, issuer, open, run, system, works }
}

const nameFor = ({ usesQueues }: Driver): string => (usesQueues ? 'jobs' : 'orders')

function isAccepted(attempt: () => Promise<unknown>): Promise<boolean> {
  return attempt().then(
    () => true,
    (error) => (error instanceof Refused ? false : Promise.reject(error)),
  )
}

const [rocketmq = assert.fail()] = drivers

for (const driver of drivers.filter(({ protocol }) => protocol !== 'line'))
  describe(`tokens at the gateway for ${driver.protocol}`, () => {
    const name = nameFor(driver)

    it('give the rights of their mapped roles, until they expire [sweep]', async (t) => {
      const { clock, issuer, open, works } = await start(t)
      const token = await issuer.token({ padding: 'x'.repeat(9000) })
      const client = await open(driver, token)
      await client.send(name, 'one')
      const { ack, text } = await client.receive('workers', name)
      assert.equal(text, 'one')
      await ack()
      const waiting = isAccepted(() => client.receive('workers', name))
      clock.shiftMs = 630_000
      const sender = await open(driver, await issuer.token({ exp: Date.now() / 1000 + 3600, sub: 'bob' }))
      await sender.send(name, 'two')
      assert.equal(await waiting, false, 'an expired token receives nothing')
      assert.equal(await isAccepted(() => client.send(name, 'three')), false)
      assert.equal(await works(driver, token), false)
    })

    it('are refused if they are forged, foreign, or name a stored user [sweep]', async (t) => {
      const { issuer, works } = await start(t)
      const [head, claims, signature] = (await issuer.token()).split('.')
      const encoded = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
      const bad = {
        'other claims': `${head}.${(await issuer.token({ sub: 'bob' })).split('.')[1]}.${signature}`,
        unsigned: `${encoded({ alg: 'none' })}.${claims}.`,
        'other audience': await issuer.token({ aud: 'shop' }),
        'other issuer': await issuer.token({ iss: 'https://other.example' }),
        'no expiry': await issuer.token({ exp: undefined as never }),
        'unmapped role': await issuer.token({ roles: ['admin', 'app'] }),
        root: await issuer.token({ sub: 'root' }),
        inner: await issuer.token({ sub: 'inner' }),
        role: await issuer.token({ sub: 'Role:app' }),
      }
      for (const [what, token] of Object.entries(bad)) assert.equal(await works(driver, token), false, what)
      assert.equal(await works(driver, await issuer.token()), true)
    })

    it('lose their access on open connections with their role or their external user [sweep]', async (t) => {
      const { issuer, open, run } = await start(t)
      await run('acl create-user bob --external --roles app')
      const [ann, bob] = [
        await open(driver, await issuer.token()),
        await open(driver, await issuer.token({ sub: 'bob', roles: [] })),
      ]
      const sends = async () => [
        await isAccepted(() => ann.send(name, 'x')),
        await isAccepted(() => bob.send(name, 'x')),
      ]
      assert.deepEqual(await sends(), [true, true])
      await run('acl update-user bob --status disable')
      assert.deepEqual(await sends(), [true, false])
      await run('acl revoke Role:app --yes')
      assert.deepEqual(await sends(), [false, false])
    })
  })

it('tokens work after a restart while their provider is down, and end with their key [sweep]', async (t) => {
  const { cli, issuer, system, works } = await start(t)
  const old = await issuer.token()
  assert.equal(await works(rocketmq, old), true)
  issuer.isDown = true
  await system.stopBroker()
  await system.startBroker()
  assert.equal(await works(rocketmq, await issuer.token()), true)
  await eventually(async () =>
    /identityProvider.*status 503/.test(
      (await cli.run('cluster', 'problems', '--json')).out.replaceAll('\n', ''),
    ),
  )
  issuer.isDown = false
  issuer.keys = []
  issuer.addKey()
  await system.stopBroker()
  await system.startBroker()
  assert.equal(await works(rocketmq, await issuer.token()), true)
  assert.equal(await works(rocketmq, old), false)
})

it('Kafka clients renew a token on their connection, but only for the same user', async (t) => {
  const { clock, issuer, system } = await start(t)
  const client = new TestKafkaClient(await dial(system.addressOf('kafka')))
  t.after(() => client.close())
  const logIn = async (token: string) => {
    await client.ask(SaslHandshake, { mechanism: 'OAUTHBEARER' })
    return client.ask(SaslAuthenticate, { authBytes: Buffer.from(`n,,\x01auth=Bearer ${token}\x01\x01`) })
  }
  const { sessionLifetimeMs = 0 } = await logIn(await issuer.token())
  assert.ok(sessionLifetimeMs > 500_000 && sessionLifetimeMs <= 600_000)
  clock.shiftMs = 700_000
  const exp = Date.now() / 1000 + 3600
  assert.equal((await logIn(await issuer.token({ exp }))).errorCode, 0)
  assert.match(String((await logIn(await issuer.token({ exp, sub: 'bob' }))).errorMessage), /same user/)
})

it("Kafka's CreateAcls creates an external user, whose policies its token gets", async (t) => {
  const { issuer, run, system } = await start(t)
  const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, Kafka, logLevel, ResourcePatternTypes } =
    kafkajs
  const kafkaOf = (claims: object) =>
    new Kafka({
      brokers: [system.addressOf('kafka')],
      logLevel: logLevel.NOTHING,
      sasl: {
        mechanism: 'oauthbearer',
        oauthBearerProvider: async () => ({ value: await issuer.token({ ...claims }) }),
      },
    })
  const [admin, producer] = [
    kafkaOf({ roles: ['mq-ops'] }).admin(),
    kafkaOf({ sub: 'bob', roles: [] }).producer({
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
    }),
  ]
  t.after(() => Promise.all([admin.disconnect(), producer.disconnect()]))
  await Promise.all([admin.connect(), producer.connect()])
  const send = () => producer.send({ topic: 'orders', messages: [{ value: 'x' }] })
  await assert.rejects(send(), /authoriz/i)
  const resource = {
    resourceType: AclResourceTypes.TOPIC,
    resourceName: 'orders',
    resourcePatternType: ResourcePatternTypes.LITERAL,
  }
  const right = {
    principal: 'User:bob',
    host: '*',
    operation: AclOperationTypes.WRITE,
    permissionType: AclPermissionTypes.ALLOW,
  }
  await admin.createAcls({ acl: [{ ...resource, ...right }] })
  await send()
  assert.match(JSON.stringify(await run('acl users --username bob')), /"isExternal":true/)
})

it("amqplib renews a token with update-secret, and gets the rights of RabbitMQ's scopes", async (t) => {
  const { clock, issuer, system } = await start(t, { rabbitmqScopes: 'rabbitmq' })
  const scope =
    'rabbitmq.configure:%2F/jobs* rabbitmq.write:*/amq.topic/eu.* rabbitmq.tag:management other.read:*/*'
  const token = await issuer.token({ roles: [], scope })
  const connection = await connectAmqp(`amqp://x:${token}@${system.addressOf('amqp')}`)
  connection.on('error', () => undefined)
  const channel = async () => (await connection.createConfirmChannel()).on('error', () => undefined)
  const publish = async (key: string) => {
    const own = await channel()
    own.publish('amq.topic', key, Buffer.alloc(1))
    await own.waitForConfirms()
  }
  await (await channel()).assertQueue('jobs-1')
  await assert.rejects((await channel()).assertQueue('other'), /ACCESS.REFUSED/)
  await assert.rejects((await channel()).get('jobs-1'), /ACCESS.REFUSED/)
  await assert.rejects(publish('us.new'))
  const whoami = await fetch(`http://${system.addressOf('amqpManagement')}/api/whoami`, {
    headers: { authorization: `Bearer ${token}` },
  })
  assert.match(await whoami.text(), /"ann".*management/)
  const exp = Date.now() / 1000 + 3600
  await connection.updateSecret(Buffer.from(await issuer.token({ roles: [], scope, exp })), 'renewal')
  clock.shiftMs = 700_000
  await publish('eu.new')
  const closed = new Promise((resolve) => connection.on('close', resolve))
  connection
    .updateSecret(Buffer.from(await issuer.token({ sub: 'bob', exp })), 'renewal')
    .catch(() => undefined)
  assert.match(String(await closed), /530/)
})

it('an MQTT session keeps its messages after its token has expired', async (t) => {
  const { clock, issuer, run, system } = await start(t)
  const open = async (password: string, clientId = 'meter') => {
    const options = {
      clientId,
      username: 'x',
      password,
      protocolVersion: 5 as const,
      clean: false,
      reconnectPeriod: 0,
    }
    const client = await connectAsync(`mqtt://${system.addressOf('mqtt')}`, {
      ...options,
      properties: { sessionExpiryInterval: 86_400 },
    })
    t.after(() => client.endAsync(true))
    return client
  }
  const first = await open(await issuer.token())
  await first.subscribeAsync('home/#', { qos: 1 })
  const ended = new Promise((resolve) => first.on('disconnect', ({ reasonCode }) => resolve(reasonCode)))
  clock.shiftMs = 700_000
  assert.equal(await ended, 0xa0)
  const exp = Date.now() / 1000 + 3600
  const amqp = await connectAmqp(`amqp://root:${ROOT.secretKey}@${system.addressOf('amqp')}`)
  const channel = await amqp.createConfirmChannel()
  channel.publish('amq.topic', 'home.door', Buffer.from('open'))
  await channel.waitForConfirms()
  await amqp.close()
  assert.match(JSON.stringify(await run('session list')), /"user":"ann"/)
  await assert.rejects(open(await issuer.token({ exp, sub: 'bob' })), /Not authorized/)
  const options = { clientId: 'meter', username: 'x', password: await issuer.token({ exp }), clean: false }
  const again = connectMqtt(`mqtt://${system.addressOf('mqtt')}`, options)
  t.after(() => again.endAsync(true))
  assert.equal(
    await new Promise((resolve) => again.on('message', (_, body) => resolve(String(body)))),
    'open',
  )
})

it('the client and the commands need only a token, and the audit log names its user', async (t) => {
  const { cli, issuer, run, system } = await start(t)
  await using client = await connect({ namesrv: system.namesrv, securityToken: await issuer.token() })
  const producer = client.producer()
  await Promise.all(['a', 'b', 'c'].map((body) => producer.send({ topic: 'orders', body })))
  cli.files.set('token', `${await issuer.token()}\r\n`)
  const tested = async (resource: string) =>
    JSON.stringify(await run(`acl test x ${resource} Pub --token-file token`))
  for (const resource of ['Topic:orders', 'Queue:jobs'])
    assert.match(await tested(resource), /"isAllowed":true.*Role:app allows/)
  assert.match(await tested('Mqtt:home'), /"isAllowed":true/)
  assert.match(await tested('Topic:payroll'), /"isAllowed":false/)
  cli.files.set('token', await issuer.token({ aud: 'account' }))
  assert.match(await tested('Topic:orders'), /"isAllowed":false.*audience mapper/)
  const securityToken = await issuer.token({ sub: 'olga', roles: ['mq-ops'] })
  cli.credentials = { securityToken }
  await run('acl create-user carl --password secret --roles admin')
  const entries = JSON.stringify(await run('broker audit'))
  assert.match(entries, /"user":"olga"[^}]*carl[^}]*roles=admin/)
  assert.ok(!entries.includes(securityToken.slice(-20)))
})
