import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeTablesSync, replaceTableSync } from '../replication/replica-tables.ts'
import { SavedTierIdentity } from './owner/saved-tier-identity.ts'
import { TestTier } from './test-kit/test-tier.ts'

const SNAPSHOT_MS = 11_000

function copyTables(from: TestTier, to: TestTier, end?: number): void {
  for (const [name, content] of encodeTablesSync(from.broker.tableCopies.contents()).slice(0, end))
    replaceTableSync(to.broker.tableCopies, name, content)
}

/** A copy of the store plays the slave. */
async function newPair() {
  const master = new TestTier()
  await master.send('a', 1)
  await master.clock.advance(SNAPSHOT_MS)
  const disk = master.disk.copy({ clock: master.clock })
  new SavedTierIdentity(disk, master.store.settings.rootDir).change({ folderId: 'of the master' })
  const slave = master.beside(disk)
  await master.clock.advance(100)
  copyTables(master, slave)
  return { master, slave }
}

async function promote(slave: TestTier) {
  assert.ok(slave.store.tier)
  const bytes = await slave.done(slave.store.tier.fetchRest())
  return { gotLog: bytes > 0, hasTopic: slave.broker.topics.get('new') !== undefined }
}

describe('the tables of a promoted slave', () => {
  for (const restarts of [false, true]) {
    const when = restarts ? ', after a restart of the master' : ''

    it(`yield to newer ones although it has the whole log${when}`, async () => {
      let { master, slave } = await newPair()
      if (restarts) master = await master.restart()
      master.topic('new')
      await master.clock.advance(SNAPSHOT_MS)
      assert.deepEqual(await promote(slave), { gotLog: false, hasTopic: true })
    })

    it(`stay if they are newer although its log is behind${when}`, async () => {
      let { master, slave } = await newPair()
      await master.send('a', 1)
      await master.clock.advance(SNAPSHOT_MS)
      if (restarts) master = await master.restart()
      await master.clock.advance(100)
      master.topic('new')
      copyTables(master, slave)
      assert.deepEqual(await promote(slave), { gotLog: true, hasTopic: true })
    })
  }

  it('yield if the connection has ended before the last table', async () => {
    const { master, slave } = await newPair()
    master.topic('new')
    await master.clock.advance(SNAPSHOT_MS)
    copyTables(master, slave, -1)
    await promote(slave)
    assert.match(slave.problems.join(), /took topics/)
  })

  it('stay if they are from a later master that has missed the last snapshot', async () => {
    const { master, slave } = await newPair()
    master.topic('old')
    await master.clock.advance(2 * SNAPSHOT_MS)
    slave.broker.tierState.start()
    slave.topic('new')
    assert.deepEqual(await promote(slave), { gotLog: false, hasTopic: true })
  })
})
