import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Scope } from '../../../base/scope.ts'
import { testHost } from '../../test-kit/broker-fixture.ts'
import { Catalogue } from './catalogue.ts'
import { CatalogueDurability } from './catalogue-durability.ts'

describe('the copy of the catalogue at a Raft leader', () => {
  it('is durable only when the journal was synced after the commit', async () => {
    const host = testHost()
    const scope = new Scope(host.clock)
    const events: string[] = []
    const slowly = (name: string) => async (): Promise<void> => {
      events.push(name)
      await scope.sleep(10)
      events.push(`${name} done`)
    }
    const copy = new CatalogueDurability({
      ...{ host, scope, catalogue: new Catalogue('a', scope), lifecycle: { syncTables: async () => true } },
      replication: { committed: slowly('commit') },
      store: { copyRule: { whenKept: slowly('sync') } },
    })
    await host.clock.advanceUntilSettled(
      copy.whenDurable().then(() => events.push('reached')),
      1000,
    )
    assert.deepEqual(events, ['commit', 'commit done', 'sync', 'sync done', 'reached'])
  })
})
