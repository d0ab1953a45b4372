import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

describe('a topic that only one of two brokers has', () => {
  it('gets the mode and the ban of a group there', async (t) => {
    const system = await TestSystem.start(t)
    await system.addBroker('broker-b')
    const [cli, { admin }] = [new TestCli(system), await system.client()]
    await until(async () => (await admin.clusterInfo()).brokerAddrTable.size === 2)
    await cli.json('topic', 'create', 'orders', '--broker', 'broker-b')
    await cli.json('group', 'create', 'billing')
    const { out } = await cli.run('group', 'mode', 'billing', 'orders', 'POP')
    assert.equal(out, 'Group billing now consumes orders by POP on broker-b.\n')
    const readable = ['group', 'readable', 'billing', 'orders']
    await cli.json(...readable, '--readable', 'false')
    assert.equal((await cli.json<{ readable: boolean }>(...readable)).readable, false)
    assert.match((await cli.run('group', 'mode', 'billing', 'other', 'POP')).error, /other does not exist/)
  })
})
