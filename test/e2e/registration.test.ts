import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { it, type TestContext } from 'node:test'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

it('metrics and doctor name a NameServer that the broker has lost', async (t) => {
  const system = await TestSystem.start(t)
  const first = system.namesrv
  const stopSecond = await system.addNamesrv()
  const [, second] = system.namesrv.split(';')
  await system.stopBroker()
  await system.startBroker()
  await stopSecond()
  await until(() => system.broker?.registrations().some(({ error }) => error !== undefined) === true)
  const { text } = await metricsPage(system.broker)
  const values = [...text.matchAll(/^ternmq_namesrv_registered\{.*namesrv="([^"]+)".* (\d)$/gm)]
  assert.deepEqual(
    values.map(([, namesrv, value]) => `${namesrv} ${value}`),
    [`${first} 1`, `${second} 0`],
  )
  // the command does not know the second one
  system.namesrv = first
  const { out } = await new TestCli(system).run('doctor', '--json', '--read-only')
  const rows = JSON.parse(out) as { isOk: boolean; what: string; finding: string }[]
  const row = rows.find(({ what }) => what === 'registration of broker-a')
  assert.equal(row?.isOk, false)
  assert.match(row.finding, new RegExp(`^fails at NameServer ${second}.*ECONNREFUSED`))
})

it('a deleted topic leaves the routes of a NameServer that the tool does not know', async (t) => {
  const system = await TestSystem.start(t)
  const first = system.namesrv
  t.after(await system.addNamesrv())
  const [, second = ''] = system.namesrv.split(';')
  await system.stopBroker()
  await system.startBroker()
  const routeAt = async (namesrv: string): Promise<number> => {
    system.namesrv = namesrv
    return (await new TestCli(system).run('topic', 'route', 'orders')).exitCode
  }
  await (await system.client()).admin.createTopic({ topic: 'orders' })
  await until(async () => (await routeAt(second)) === 0 && (await routeAt(first)) === 0)
  assert.equal((await new TestCli(system).run('topic', 'delete', 'orders', '--yes')).exitCode, 0)
  await until(async () => (await routeAt(second)) === 1)
})

it('a broker replaces a connection on which its NameServer is silent', async (t) => {
  const system = await TestSystem.start(t)
  const client = await system.client()
  const proxy = await startProxy(t, Number(system.namesrv.split(':')[1]))
  await system.stopBroker()
  system.namesrv = proxy.address
  await system.startBroker()
  proxy.silence()
  await client.admin.createTopic({ topic: 'orders' })
  await untilTopic(client, 'orders')
})

/** After `silence`, the proxy passes nothing on over its present connections, but serves new ones. */
async function startProxy(t: TestContext, port: number): Promise<{ address: string; silence(): void }> {
  const sockets: Socket[] = []
  const server = createServer((front) => {
    const back = connect(port, '127.0.0.1')
    front.pipe(back).pipe(front)
    for (const socket of [front, back]) sockets.push(socket.on('error', () => socket.destroy()))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    silence: () => {
      for (const socket of sockets) socket.unpipe()
    },
  }
}
