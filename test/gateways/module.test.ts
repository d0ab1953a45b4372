import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { apiVerbsOf } from '#ternmq/admin/calls/offers.ts'
import { adminCalls } from '#ternmq/auth/requests/admin-call.ts'
import { asQuery } from '#ternmq/auth/requests/declaration.ts'
import { anyUser } from '#ternmq/auth/requests/rights.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { LeftoverMessageSearch } from '#ternmq/cluster/drain/remains.ts'
import { toolsOf } from '#ternmq/mcp/tools.ts'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { bindingState } from './binding-state.ts'
import { lineTools, lineVerbs } from './line-admin.ts'
import { lineModule } from './line-protocol.ts'

const bare = { protocols: [], features: [] }

describe('a module that src/ does not know', () => {
  it('has a table, a command, a metric, a problem and an obstacle for a drain', async (t) => {
    const system = await TestSystem.start(t, { moreModules: [lineModule] })
    const broker = system.broker ?? assert.fail()
    const cli = new TestCli(system)
    cli.more = { nouns: lineModule.nouns, verbs: lineVerbs, tools: [lineTools] }
    const { bindings } = broker.feature(bindingState)
    bindings.set('a', { topic: 'orders', group: 'billing' })
    assert.doesNotMatch((await cli.run('cluster', 'problems')).out, /binding/)
    bindings.set('b', { topic: 'clicks', group: '' })

    assert.deepEqual(await cli.json('line', 'bindings'), [...bindings.all.values()])
    assert.match((await metricsPage(broker)).text, /^line_bindings\{.*\} 2$/m)
    assert.match((await cli.run('cluster', 'problems')).out, /The binding of topic clicks has no group/)
    assert.ok(
      (await new LeftoverMessageSearch(broker, []).find()).includes(
        'bindings of line clients: 2. Delete their topics',
      ),
    )
    assert.deepEqual(
      toolsOf(apiVerbsOf(lineVerbs), { allowsChanges: false }).map(({ name }) => name),
      ['line_bindings'],
    )
  })

  it('cannot start with a request code that is taken, and then leaves no timer', async (t) => {
    const timers = t.mock.method(RealClock.prototype, 'after')
    const calls = Object.values(adminCalls({ LINE_PURGE: [31_108, asQuery(anyUser)] }))
    const moreModules = [{ ...bare, name: 'clash', requests: { calls, handlers: () => ({}) } }]
    await assert.rejects(
      TestSystem.start(t, { moreModules }),
      /TERN_PURGE_QUEUE and LINE_PURGE both have the code 31108/,
    )
    assert.equal(timers.mock.callCount(), 0)
  })

  it('cannot start without a module that it uses', async (t) => {
    const moreModules = [{ ...bare, name: 'user', uses: [lineModule] }]
    await assert.rejects(TestSystem.start(t, { moreModules }), /module user must follow module line/)
  })
})
