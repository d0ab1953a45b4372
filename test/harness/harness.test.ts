import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { BrokerProcess } from './broker-process.ts'
import { startCluster } from './cluster.ts'
import { eventually, until } from './eventually.ts'
import { accepts, freePorts } from './free-ports.ts'
import { testFolder } from './test-end.ts'

describe('eventually', () => {
  it('repeats after an error or false, and returns the result', async () => {
    const attempts = [() => assert.fail('not yet'), () => false, () => 0]
    assert.equal(await eventually(() => attempts.shift()?.()), 0)
  })

  it('reports the last error at the timeout', async () => {
    const waiting = eventually(() => assert.fail('lag is 3'), { what: 'no lag', withinMs: 1 })
    await assert.rejects(waiting, /waiting for no lag: .*lag is 3/)
  })

  it('fails if an attempt never ends', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const waiting = eventually(() => new Promise(() => undefined), { what: 'no lag' })
    t.mock.timers.runAll()
    t.mock.timers.reset()
    await assert.rejects(waiting, /waiting for one attempt of no lag/)
  })

  it('does not repeat a condition that throws', async () => {
    await assert.rejects(
      until(() => assert.fail('broken')),
      { message: 'broken' },
    )
  })
})

describe('freePorts', () => {
  it('does not return reserved ports again, although no server uses them', async () => {
    const { namesrv, broker } = await freePorts({ brokerCount: 2 })
    assert.equal(await accepts(broker), false)
    await assert.rejects(freePorts({ first: namesrv, count: 20 }), /found no 10 consecutive free ports/)
  })
})

describe('BrokerProcess', () => {
  const skip = process.platform === 'win32'
  it('restarts as another program behind a prefix, and reports why that ended', { skip }, async (t) => {
    const dir = testFolder(t)
    const [main, logPath] = [join(dir, 'main.js'), join(dir, 'log')]
    writeFileSync(main, 'console.error(process.env.WORD, process.argv[2]); process.exit(3)')
    const broker = await BrokerProcess.start(t, { logPath })
    await assert.rejects(broker.restart({ main, prefix: ['env', 'WORD=no'] }), /ended \(3\).*: no start$/)
    assert.match(readFileSync(logPath, 'utf8'), /"msg":"ready".*no start/s)
  })
})

describe('startCluster', () => {
  for (const shape of ['single', 'master-slave', 'raft'] as const) {
    it(`starts the shape ${shape}, which keeps its ports and messages across a kill [sweep]`, async (t) => {
      const cluster = await startCluster({ t, shape, protocols: ['kafka'] })
      const client = await cluster.client()
      await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
      const [queue] = await eventually(() => client.admin.queues('orders'))
      assert.ok(queue)
      await client.producer().send({ topic: 'orders', body: 'one' })
      const leader = await cluster.leader()
      await leader.kill()
      await leader.start()
      await cluster.settled()
      const { admin } = await cluster.client()
      await eventually(async () => assert.equal(await admin.maxOffset(queue), 1))
      assert.equal(await accepts(leader.ports.kafka), true)
      await cluster.close()
      assert.equal(await accepts(leader.ports.broker), false)
    })
  }
})
