import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { replaceAloneSync } from '../base/lone-file.ts'
import { BROKER_NAME_FILE } from '../broker/broker-name.ts'
import { Keeper } from '../broker/catalogue/keeper.ts'
import { BrokerFixture } from '../broker/test-kit/broker-fixture.ts'
import { shardsAt, TestMachine } from './test-kit/test-backups.ts'

function shard(machine: TestMachine, root: string, index: number): BrokerFixture['broker'] {
  const [rootDir, brokerName] = [`${root}/shard-${index}`, `group-${index}`]
  const store = { rootDir, commitLogDir: `${rootDir}/commitlog` }
  const { broker } = BrokerFixture.open({ host: machine.host, store, settings: { brokerName } })
  replaceAloneSync(machine.disk, BROKER_NAME_FILE.pathIn(rootDir), Buffer.from(brokerName))
  return broker
}

describe('a backup with a catalogue', () => {
  for (const keeping of [0, 1])
    it(`has no shard that is ahead of the keeper, if shard ${keeping} keeps it`, async () => {
      const machine = new TestMachine()
      const keeper = new Keeper(shard(machine, '/store', keeping))
      const { catalogue } = shard(machine, '/store', 1 - keeping)
      const change = async (): Promise<void> => {
        await keeper.commit({
          position: catalogue.position,
          reads: [],
          writes: [{ kind: 'note', key: '', text: '{}' }],
        })
        catalogue.table.take(await keeper.page(catalogue.position))
      }
      await machine.clock.advanceUntilSettled(keeper.found().then(change), 10_000)
      machine.meanwhile = () => machine.clock.advanceUntilSettled(change(), 10_000)
      await machine.backup({ config: shardsAt('/store') })
      await machine.restore('/copy', { config: shardsAt('/copy') })
      const { position } = shard(machine, '/copy', 1 - keeping).catalogue
      assert.ok(position.revision > 0)
      assert.equal(new Keeper(shard(machine, '/copy', keeping)).conflictWith(position), undefined)
    })

  for (const isStopped of [false, true])
    it(`of a ${isStopped ? 'stopped' : 'running'} broker is restored with or without it`, async () => {
      const machine = new TestMachine()
      const test = machine.broker()
      await machine.clock.advanceUntilSettled(new Keeper(test.broker).found(), 10_000)
      test.topic('later', 1)
      await (isStopped
        ? test.close()
        : machine.clock.advanceUntilSettled(test.broker.syncTables(1000), 10_000))
      await machine.backup()
      for (const leavesCatalogue of [false, true]) {
        await machine.restore(`/${leavesCatalogue}`, { leavesCatalogue })
        const { catalogue, topics } = machine.open(`/${leavesCatalogue}`).broker
        assert.equal(catalogue.isJoined, !leavesCatalogue)
        assert.equal(catalogue.table.isRestored, !leavesCatalogue)
        assert.ok(topics.get('t') && topics.get('later'))
      }
    })
})
