import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

describe('ternmq namesrv set', () => {
  it('refuses a setting of the process that needs a restart', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    for (const name of ['superUsersReadSecrets', 'authenticationEnabled']) {
      const { error } = await cli.run('namesrv', 'set', name, 'true')
      assert.match(error, /can only be set at the start.*restart the NameServer/s)
    }
  })
})
