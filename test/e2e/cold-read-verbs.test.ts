import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

describe('ternmq cold-read show', () => {
  it('prints a row per group, and the fields of the broker as JSON', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    await cli.run('cold-read', 'limit', 'billing', '1000')
    const { out } = await cli.run('cold-read', 'show')
    assert.match(out, /billing +0 +1,?000\n/)
    assert.match(out, /\(all together\) +0 /)
    const rows = await cli.json<{ name: string; value: unknown }[]>('cold-read', 'show')
    assert.equal(rows.find(({ name }) => name === 'configTable')?.value, '{"billing":1000}')
  })
})
