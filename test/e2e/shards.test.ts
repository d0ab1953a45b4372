import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { connect } from '#ternmq/client/index.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

/** Asks `/readyz` of a supervisor. */
async function readiness(server: ServerProcess): Promise<{ status: number; reason: string }> {
  const { http } = await server.logged('ready', 'clients')
  const response = await fetch(`http://127.0.0.1:${(http as { port: number }).port}/readyz`)
  const { reason = '' } = (await response.json()) as { reason?: string }
  return { status: response.status, reason }
}

describe('ternmq start --shards', () => {
  it('distributes a topic over several broker processes, restarts a killed one, and stops all', async (t) => {
    const args = ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t), '--shards', '2']
    const server = new ServerProcess(t, args)
    const { clients } = await server.logged('ready', 'clients')
    const client = await connect({ namesrv: String(clients).replace('NAMESRV_ADDR=', '') })
    t.after(() => client.close())
    await client.admin.createTopic({ topic: 'orders', queueCount: 2 })
    const brokersOf = async (): Promise<string[]> => {
      const { brokerDatas } = await client.admin.route('orders')
      return brokerDatas.map(({ brokerName }) => brokerName).sort()
    }
    await untilTopic(client, 'orders')
    await until(async () => (await brokersOf()).length === 2)
    assert.deepEqual(await brokersOf(), ['broker-a-0', 'broker-a-1'])
    const producer = client.producer()
    const used = new Set<string>()
    for (let i = 0; i < 8; i++)
      used.add((await producer.send({ topic: 'orders', body: `m${i}` })).queue.brokerName)
    assert.equal(used.size, 2)

    const startedOf = (shard: number): number[] =>
      server.stdout
        .split('\n')
        .filter((line) => line.includes('"shard started"') && line.includes(`"shard":${shard}`))
        .map((line) => JSON.parse(line).pid)
    const [pid] = startedOf(1)
    assert.ok(pid)
    assert.deepEqual(await readiness(server), { status: 200, reason: '' })
    process.kill(pid, 'SIGKILL')
    await until(async () => (await readiness(server)).reason === 'shard 1: starting or stopping')
    await until(() => startedOf(1).length === 2)
    assert.deepEqual(await readiness(server), { status: 200, reason: '' })
    await until(async () => (await brokersOf()).length === 2)

    const { code } = await server.stop('SIGTERM')
    assert.equal(code, 0)
    for (const each of [...startedOf(0), ...startedOf(1)])
      assert.throws(() => process.kill(each, 0), { code: 'ESRCH' })
  })

  it('prints that it is ready only when the routes have each shard [sweep]', async (t) => {
    const ports = await freePorts({ brokerCount: 2 })
    const server = await BrokerProcess.start(t, { ports, settings: { shards: 2, httpPort: 0 } })
    await server.process.logged('ready', 'clients')
    await new TestCli(server).json('topic', 'create', 'orders', '--queues', '1')
    await server.restart({ nodeArgs: ['--import', import.meta.resolve('./late-registration.js')] })
    await server.process.logged('ready', 'clients')
    await using client = await connect({ namesrv: server.namesrv })
    assert.equal((await client.admin.queues('orders')).length, 2)
    assert.match(server.process.stderr, /a registration is late/)
    await server.stop()
  })

  it('is not ready while a shard accepts no messages because another broker is the master [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    await system.addBroker('group-1')
    const args = ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t), '--shards', '2']
    const server = new ServerProcess(t, [...args, '--broker-name', 'group', '-n', system.namesrv])
    const { reason, status } = await readiness(server)
    assert.equal(status, 503)
    assert.match(reason, /^shard 1: another broker at \S+ is the master of group-1/)
    assert.doesNotMatch(reason, /shard 0/)
    await server.stop('SIGTERM')
    system.log.faults.length = 0
  })

  it('refuses an invalid number of shards', async (t) => {
    const args = ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t), '--shards', 'many']
    const { code, stderr } = await new ServerProcess(t, args).ended
    assert.equal(code, 1)
    assert.match(stderr, /--shards must be auto or a number from 1 to 256, got "many"/)
  })
})
