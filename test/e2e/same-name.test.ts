import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

describe('two brokers with the same name', () => {
  it('are not mixed up: the second one is not registered, both log an error, and the first one keeps its name after a restart', async (t) => {
    const system = await TestSystem.start(t)
    const client = await system.client()
    const address = async (): Promise<string | undefined> =>
      (await client.admin.clusterInfo()).brokerAddrTable.get('broker-a')?.brokerAddrs.get(0)
    const { port } = system.brokerAddress
    const first = `127.0.0.1:${port}`
    assert.equal(await address(), first)
    await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    await client.producer().send({ topic: 'orders', body: 'kept' })

    const stopSecond = await system.addBroker('broker-a')
    assert.equal(await address(), first)
    await until(() => system.log.faults.length === 2)
    const faults = system.log.faults.splice(0)
    assert.ok(faults.some((line) => line.includes(`another broker at ${first} is the master of broker-a`)))
    assert.ok(faults.some((line) => line.includes('has the same name broker-a. It is not registered')))

    await system.stopBroker()
    // longer than the interval at which the second broker tries to register
    await pause(2500)
    assert.equal(await address(), undefined)
    const { out } = await new TestCli(system).run('doctor')
    assert.match(
      out,
      /name of broker-a.*another broker at \S+ is the master of broker-a.*set brokerRole=SLAVE/s,
    )
    await system.startBroker()
    assert.equal(await address(), first)
    assert.equal((await client.admin.queues('orders')).length, 1)
    await until(() => system.log.faults.length === 1)
    assert.ok(system.log.faults.splice(0)[0]?.includes('has the same name broker-a. It is not registered'))

    await stopSecond()
    const resolved = await new TestCli(system).run('doctor')
    assert.deepEqual([resolved.exitCode, resolved.out.includes('name of broker-a')], [0, false])
  })
})
