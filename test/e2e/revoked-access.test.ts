import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Driver, Refused } from '../gateways/drivers/driver.ts'
import { drivers as all } from '../gateways/drivers/drivers.ts'
import { PORTS } from '../gateways/sites.ts'
import { eventually, until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { ManagementClient } from '../harness/management-client.ts'
import { guardedCluster } from './guarded-cluster.ts'

const drivers = all.filter(({ protocol }) => protocol !== 'line')
const REVOKED = ['deleted', 'revoked', 'changed']
const CASES = drivers.flatMap((driver) => REVOKED.map((user) => ({ driver, user })))

/** Two groups, and users who can send to `b` with each protocol. Their password is their name. */
async function start(t: TestContext) {
  const ports = { amqpListenPort: '0', amqpManagementPort: '0', mqttListenPort: '0' }
  const { cluster, run } = await guardedCluster(t, { a: 1 }, ports)
  const settings: Record<string, string> = {}
  for (const name of Object.keys(PORTS).filter((each) => each !== 'linePort'))
    settings[name] = String((await freePorts()).broker)
  await cluster.add('b', 1, settings)
  await run('topic create orders --broker b --queues 1')
  await run('acl create-user admin --password admin --type Super')
  const api = new ManagementClient(
    cluster.leader('a').system?.listeners?.port('amqpManagement').endpoint?.port ?? 0,
  )
  for (const user of [...REVOKED, 'kept']) {
    await run(`acl create-user ${user} --password ${user}`)
    await run(`acl grant User:${user} Topic:orders All`)
    await api.expect(201, `admin PUT permissions/%2F/${user}`, { configure: '.*', write: '.*', read: '.*' })
  }
  const { listeners } = cluster.leader('b').system ?? assert.fail()
  // the Kafka port is not ready while `b` leaves the first place in the Kafka cluster to the keeper
  await until(() => listeners?.port('kafka').gateway?.holdReason === undefined)
  const addresses = new Map(
    drivers.map((driver) => [driver, listeners?.port(driver.port ?? driver.protocol).address]),
  )
  const connect = (driver: Driver, user: string) =>
    driver.connect(addresses.get(driver) ?? '', { accessKey: user, secretKey: user })
  const revoke = async (): Promise<string> => {
    await run('acl delete-user deleted --yes')
    await run('acl revoke User:revoked --yes')
    await api.expect(404, 'admin GET permissions/%2F/revoked')
    return run('acl update-user changed --password another')
  }
  return { cluster, connect, revoke }
}

describe('a deleted user, a revoked policy and a changed password', () => {
  it('end the access of open connections to another group', async (t) => {
    const { connect, revoke } = await start(t)
    const clients = await Promise.all(CASES.map(({ driver, user }) => connect(driver, user)))
    t.after(() => Promise.all(clients.map((client) => client.close())))
    for (const client of clients) await client.send('orders', 'before')
    await revoke()
    for (const client of clients) await assert.rejects(client.send('orders', 'after'), Refused)
  })

  it('get no request through a returning broker, also while the keeper is down [sweep]', async (t) => {
    const { cluster, connect, revoke } = await start(t)
    const send = async (driver: Driver, user: string): Promise<void> => {
      const client = await connect(driver, user)
      await client.send('orders', user, 1000).finally(() => client.close())
    }
    for (const { driver, user } of CASES) await eventually(() => send(driver, user))
    await cluster.stop('b')
    assert.match(await revoke(), /b is down/)
    await cluster.stop('a')
    const [accepted, tried] = [new Set<string>(), new Set<string>()]
    let isDone = false
    const attempts = CASES.map(async ({ driver, user }) => {
      for (const name = `${user} by ${driver.protocol}`; !isDone; await sleep(10))
        await send(driver, user).then(
          () => accepted.add(name),
          () => tried.add(name),
        )
    })
    const allTryAgain = (): Promise<unknown> => {
      tried.clear()
      return until(() => tried.size === CASES.length || accepted.size > 0)
    }
    try {
      await cluster.start('b')
      await cluster.start('a')
      for (const driver of drivers) await eventually(() => send(driver, 'kept'))
      await allTryAgain()
    } finally {
      isDone = true
      await Promise.all(attempts)
    }
    assert.deepEqual([...accepted], [])
  })
})
