// With certificateUser, a client without other credentials is the user that its certificate names.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { connect } from 'node:tls'
import { connect as connectAmqp, credentials } from 'amqplib'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { TestCertificate } from '#ternmq/security/test-kit/test-authority.ts'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { Ending, testFolder } from '../harness/test-end.ts'
import { TestSystem } from '../harness/test-system.ts'
import { Refused } from './drivers/driver.ts'
import { drivers } from './drivers/drivers.ts'
import { addressAt, PORTS } from './sites.ts'

/** Returns a plain address that leads to a port over TLS, with a client certificate. */
async function tunnelTo(t: TestContext, address: string, { cert, key }: TestCertificate): Promise<string> {
  const server = createServer((plain) => {
    const secure = connect({ ...endpointOf(address), cert, key, rejectUnauthorized: false })
    plain
      .on('error', () => secure.destroy())
      .pipe(secure.on('error', () => plain.destroy()))
      .pipe(plain)
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function start(t: TestContext, place: string, settings: Record<string, string>) {
  if (place === 'a single broker') {
    const system = await TestSystem.start(t, { settings, onDisk: true })
    return { cli: new TestCli(system), addressOf: (port: string) => system.addressOf(port) }
  }
  const group = await RaftGroup.startSteady(t, { ...settings, haSecret: 'the secret of the members' })
  // Kafka's clients send only to the leader
  const addressOf = (port: string) =>
    addressAt((port === 'kafka' ? group.leader : group.follower)?.system, port)
  return { cli: group.cli, addressOf }
}

for (const [certificateUser, place] of [
  ['CN', 'a single broker'],
  ['none', 'a single broker'],
  ['CN', 'a Raft follower'],
] as const)
  it(`certificateUser=${certificateUser} applies to all protocols at ${place} [sweep]`, async (t) => {
    const afterBroker = new Ending()
    const [authority, folder] = [new TestCertificate('authority'), testFolder(afterBroker)]
    const own = new TestCertificate('localhost', authority)
    const files = {
      tlsServerCertPath: own.cert,
      tlsServerKeyPath: own.key,
      tlsServerTrustCertPath: authority.cert,
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o600 })
    const paths = Object.fromEntries(Object.keys(files).map((name) => [name, join(folder, name)]))
    const { linePort: _, ...ports } = PORTS
    const settings = { ...GUARDED, ...ports, ...paths, tlsServerNeedClientAuth: 'optional', certificateUser }
    const { addressOf, cli } = await start(t, place, settings)
    // A running broker would log an error for the deleted certificate.
    t.after(() => afterBroker.run())
    cli.credentials = ROOT
    for (const line of [
      'topic create orders --queues 1',
      'acl create-user app --external',
      'acl grant User:app Topic:orders,Vhost:/ All',
    ])
      await cli.json(...line.split(' '))
    // AMQP 0-9-1 must choose the mechanism EXTERNAL, which needs no setting
    const others = drivers.filter(({ protocol }) => protocol !== 'line' && protocol !== 'amqp')
    for (const name of ['app', 'unknown', 'inner']) {
      const certificate = new TestCertificate(name, authority)
      const isUser = name === 'app' && certificateUser === 'CN'
      for (const { connect, port, protocol, usesQueues } of others) {
        const send = async () => {
          const client = await connect(await tunnelTo(t, addressOf(port ?? protocol), certificate))
          await client.send(usesQueues ? 'jobs' : 'orders', 'x').finally(() => client.close())
        }
        await (isUser
          ? assert.doesNotReject(send, protocol)
          : assert.rejects(send, Refused, `${name} at ${protocol}`))
      }
      const url = `amqp://${await tunnelTo(t, addressOf('amqp'), certificate)}`
      const external = async () => (await connectAmqp(url, { credentials: credentials.external() })).close()
      await (isUser ? external() : assert.rejects(external))
    }
  })
