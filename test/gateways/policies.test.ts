// Policies for queues, exchanges and MQTT topics, through each gateway that has queues.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { connect } from 'amqplib'
import { basic, GUARDED, ROOT } from '../e2e/guarded.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { type Driver, Refused } from './drivers/driver.ts'
import { drivers } from './drivers/drivers.ts'
import { PORTS } from './sites.ts'

const APP = { accessKey: 'app', secretKey: 'app-secret' }

async function start(t: TestContext, driver: Driver) {
  const { linePort: _, ...ports } = PORTS
  const system = await TestSystem.start(t, { settings: { ...GUARDED, ...ports, amqpManagementPort: '0' } })
  const cli = new TestCli(system)
  cli.credentials = ROOT
  const run = (line: string) => cli.json(...line.split(' '))
  await run(`acl create-user app --password ${APP.secretKey}`)
  /** Whether a new connection can send to a queue or an MQTT topic, and then receive from it. */
  const works = async (name: string): Promise<boolean> => {
    try {
      const client = await driver.connect(system.addressOf(driver.port ?? driver.protocol), APP)
      t.after(() => client.close())
      await client.send(name, 'one')
      await (await client.receive('', name)).ack()
      await client.close()
      return true
    } catch (error) {
      if (error instanceof Refused) return false
      throw error
    }
  }
  return { cli, run, system, works }
}

for (const driver of drivers.filter(({ usesQueues }) => usesQueues)) {
  const [type, all] = driver.protocol === 'mqtt' ? ['Mqtt', 'Mqtt:#'] : ['Queue', 'Vhost:/']

  describe(`policies at the gateway for ${driver.protocol}`, () => {
    it('open a virtual host, except what they deny [sweep]', async (t) => {
      const { run, works } = await start(t, driver)
      await run('acl grant User:app Vhost:other All')
      assert.equal(await works('jobs'), false)
      await run('acl grant User:app Vhost:/ All')
      assert.equal(await works('jobs'), true)
      await run('acl grant User:app Exchange:amq.topic Pub --decision Deny')
      assert.equal(await works('jobs'), false)
    })

    // the other drivers use the topics of JMS, whose subscriptions need no right for a queue
    if (['amqp', 'mqtt'].includes(driver.protocol))
      it('allow only what they name, and a Deny wins [sweep]', async (t) => {
        const { run, works } = await start(t, driver)
        await run('acl grant User:app * All')
        assert.equal(await works('jobs'), false, '* covers neither queues nor MQTT')
        // the clients of queues bind them to this exchange
        if (type === 'Queue') await run('acl grant User:app Exchange:amq.topic Pub,Sub')
        await run(`acl grant User:app ${type}:jobs Pub,Sub,Create`)
        assert.deepEqual([await works('jobs'), await works('other')], [true, false])
        await run(`acl grant User:app ${all} All`)
        await run(`acl grant User:app ${type}:secret All --decision Deny`)
        assert.deepEqual([await works('other'), await works('secret')], [true, false])
        const tested = async (name: string) => JSON.stringify(await run(`acl test app ${type}:${name} Sub`))
        assert.match(await tested('other'), /"isAllowed":true/)
        assert.match(await tested('secret'), /"isAllowed":false.*Deny All on \w+:\/?secret/)
        await run(`acl revoke User:app --resource ${all} --yes`)
        assert.deepEqual([await works('jobs'), await works('other')], [true, false])
      })

    it("list and revoke RabbitMQ's permissions and the rules of devices too [sweep]", async (t) => {
      const { run, system, works } = await start(t, driver)
      const response = await fetch(`http://${system.addressOf('amqpManagement')}/api/permissions/%2F/app`, {
        method: 'PUT',
        headers: { ...basic(ROOT.accessKey, ROOT.secretKey), 'content-type': 'application/json' },
        body: JSON.stringify({ configure: '.*', write: '.*', read: '.*' }),
      })
      assert.ok(response.ok)
      await run('device add-rule readwrite jobs --username app --enforce')
      await run('device add-rule readwrite other --all')
      assert.deepEqual([await works('jobs'), await works('other')], [true, true])
      const listed = async () => JSON.stringify(await run('acl list --subject User:app'))
      assert.match(await listed(), /"Vhost:\/".*"Mqtt:jobs".*"Mqtt:other"/)
      await run('acl revoke User:app --yes')
      assert.deepEqual([await works('jobs'), await works('other')], [false, false])
      assert.doesNotMatch(await listed(), /Vhost|Mqtt:jobs/)
    })
  })
}

it('a new user does not inherit the MQTT rules of a deleted one [sweep]', async (t) => {
  const { run, works } = await start(t, drivers.find(({ protocol }) => protocol === 'mqtt') ?? assert.fail())
  await run('device add-rule readwrite jobs --username app --enforce')
  assert.equal(await works('jobs'), true)
  await run('acl delete-user app --yes')
  await run(`acl create-user app --password ${APP.secretKey}`)
  assert.equal(await works('jobs'), false)
})

it('a policy for a queue lets amqplib send to that queue alone, and not delete it [sweep]', async (t) => {
  const { run, system } = await start(t, drivers[0] ?? assert.fail())
  await run('acl grant User:app Queue:* Create,Sub')
  await run('acl grant User:app Queue:jobs Pub')
  const connection = await connect(`amqp://app:${APP.secretKey}@${system.addressOf('amqp')}`)
  t.after(() => connection.close().catch(() => undefined))
  connection.on('error', () => undefined)
  const channel = async () => (await connection.createConfirmChannel()).on('error', () => undefined)
  const send = async (queue: string) => {
    const own = await channel()
    await own.assertQueue(queue)
    own.sendToQueue(queue, Buffer.from('one'))
    await own.waitForConfirms()
    return (await own.checkQueue(queue)).messageCount
  }
  assert.equal(await send('jobs'), 1)
  await assert.rejects(send('other'))
  await assert.rejects((await channel()).deleteQueue('jobs'), /configure access to queue 'jobs'/)
  assert.equal((await (await channel()).checkQueue('other')).messageCount, 0)
})

it('roles add up, a Deny of any of them wins, and a cluster file keeps them', async (t) => {
  const { cli, run, works } = await start(
    t,
    drivers.find(({ protocol }) => protocol === 'mqtt') ?? assert.fail(),
  )
  await run('acl grant Role:devices Mqtt:# Pub,Sub')
  await run('acl grant Role:guests Mqtt:secret All --decision Deny')
  await run('acl update-user app --roles devices,guests')
  await run('acl create-user olga --external --roles admin')
  assert.deepEqual([await works('jobs'), await works('secret')], [true, false])
  assert.doesNotMatch(JSON.stringify(await run('acl users')), /Role:/)
  cli.files.set('cluster.yaml', (await cli.run('export')).out)
  for (const subject of ['User:app', 'Role:guests']) await run(`acl revoke ${subject} --yes`)
  await run('acl delete-user olga --yes')
  assert.equal(await works('jobs'), false)
  await run('apply cluster.yaml')
  assert.deepEqual([await works('jobs'), await works('secret')], [true, false])
  assert.equal((await cli.run('export')).out, cli.files.get('cluster.yaml'))
})

it('only a super user gives the role admin, or changes its holder', async (t) => {
  const { cli, run } = await start(t, drivers[0] ?? assert.fail())
  await run('acl grant User:app * All')
  await run('acl create-user olga --password secret --roles admin')
  cli.credentials = APP
  for (const line of [
    'update-user app --roles admin',
    'update-user olga --password mine',
    'revoke User:olga --yes',
    'grant Role:admin * All',
  ])
    assert.match((await cli.run('acl', ...line.split(' '))).error, /super user|built in/, line)
})
