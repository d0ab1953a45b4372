import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryObjects } from '../base/host/simulated/memory-bucket.ts'
import { replaceWithoutBackupSync } from '../base/lone-file.ts'
import { BROKER_NAME_FILE } from '../broker/broker-name.ts'
import { CatalogueServer } from '../broker/tables/catalogue/catalogue-server.ts'
import { TestCatalogue } from '../broker/tables/catalogue/test-kit/test-catalogue.ts'
import { mqttModel } from '../modules/mqtt/model/mqtt-model.ts'
import { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { FIRST_SLOT_MAP, SLOTS } from '../protocol/catalogue/slots.ts'
import { TOPICS } from '../protocol/catalogue/topics.ts'
import { StoreBackup } from './store-backup.ts'
import { shardsAt, TestMachine } from './test-kit/test-backups.ts'

function shard(machine: TestMachine, root: string, index: number): ModuleFixture['broker'] {
  const [rootDir, brokerName] = [`${root}/shard-${index}`, `group-${index}`]
  const store = { rootDir, commitLogDir: `${rootDir}/commitlog` }
  const { broker } = ModuleFixture.open({ host: machine.host, store, settings: { brokerName } })
  replaceWithoutBackupSync(machine.disk, BROKER_NAME_FILE.pathIn(rootDir), Buffer.from(brokerName))
  return broker
}

describe('a backup with a catalogue', () => {
  it('gets the hashes that a restore has lost from the keeper, once', async () => {
    const [test, machine] = [new TestCatalogue(), new TestMachine()]
    const hash = `$6$salt$${'A'.repeat(86)}==`
    const { broker } = await test.start('a')
    const disk = machine.disk.copy({ clock: test.clock })
    await test.start('b', { disk })
    await test.run(broker.feature(mqttModel).devices.passwords.change('sensor', () => hash))
    await test.stop('b')
    machine.disk = disk.copy({ clock: machine.clock })
    machine.disk.mkdirSync('/store/auth')
    replaceWithoutBackupSync(
      machine.disk,
      '/store/auth/secret.key',
      Buffer.from(Buffer.alloc(32).toString('base64')),
    )
    const bucket = new MemoryObjects(machine.clock).open('saved')
    machine.disk.mkdirSync('/scratch')
    const place = { dir: '', remote: { bucket, scratchDir: '/scratch', isSingleWriter: false } }
    await machine.backup(place)
    machine.disk.renameSync('/store', '/old')
    await machine.restore('/store', { ...place, leavesUsers: true })
    test.prepare = (opened) =>
      assert.equal(opened.broker.feature(mqttModel).devices.passwords.get('sensor'), 'lost')
    const opened = (await test.start('b', { disk: machine.disk.copy({ clock: test.clock }) })).broker
    const { catalogue } = opened
    const { devices } = opened.feature(mqttModel)
    assert.deepEqual([devices.passwords.get('sensor'), catalogue.table.fetchFrom], [hash, catalogue.position])
  })

  for (const keeping of [0, 1])
    it(`has no shard that is ahead of the keeper, if shard ${keeping} keeps it`, async () => {
      const machine = new TestMachine()
      const keeper = new CatalogueServer(shard(machine, '/store', keeping))
      const { catalogue } = shard(machine, '/store', 1 - keeping)
      const change = async (): Promise<void> => {
        await keeper.commit({
          position: catalogue.position,
          reads: [],
          writes: [{ kind: 'note', key: '', text: '{}' }],
        })
        catalogue.table.addPage(await keeper.page(catalogue.position))
      }
      await machine.clock.advanceUntilSettled(keeper.createCatalogue().then(change), 10_000)
      machine.meanwhile = () => machine.clock.advanceUntilSettled(change(), 10_000)
      await machine.backup({ config: shardsAt('/store') })
      await machine.restore('/copy', { config: shardsAt('/copy') })
      const { position } = shard(machine, '/copy', 1 - keeping).catalogue
      assert.ok(position.revision > 0)
      assert.equal(new CatalogueServer(shard(machine, '/copy', keeping)).conflictWith(position), undefined)
    })

  for (const [kind, key, value, hasCommits] of [
    [SLOTS.name, '', FIRST_SLOT_MAP, false],
    [TOPICS.name, 'T', { id: 'id', shares: [], attributes: {}, configs: {} }, true],
  ] as const)
    it(`takes new cuts while a ${kind} entry changes, and reports changes that do not end [sweep]`, async (t) => {
      t.mock.method(StoreBackup.prototype, 'mayHaveCommittedAfter', async () => hasCommits)
      const machine = new TestMachine()
      const keeper = new CatalogueServer(shard(machine, '/store', 0))
      const { catalogue } = shard(machine, '/store', 1)
      let serial = 0
      const change = async (): Promise<void> => {
        const text = JSON.stringify({ ...value, serial: ++serial })
        const writes = [{ kind, key, text }]
        await keeper.commit({ position: catalogue.position, reads: [], writes })
        catalogue.table.addPage(await keeper.page(catalogue.position))
      }
      const backUp = async (serialMax: number): Promise<string> => {
        machine.meanwhile = async () => {
          if (serial < serialMax) await machine.clock.advanceUntilSettled(change(), 10_000)
        }
        return (await machine.backup({ config: shardsAt('/store') })).problems.join()
      }
      await machine.clock.advanceUntilSettled(keeper.createCatalogue().then(change), 10_000)
      assert.equal(await backUp(50), '')
      await machine.restore('/copy', { config: shardsAt('/copy') })
      for (const index of [0, 1])
        assert.equal(shard(machine, '/copy', index).catalogue.position.revision, catalogue.position.revision)
      assert.match(await backUp(Number.POSITIVE_INFINITY), /changed too fast/)
    })

  for (const isStopped of [false, true])
    it(`of a ${isStopped ? 'stopped' : 'running'} broker is restored with or without it`, async () => {
      const machine = new TestMachine()
      const test = machine.broker()
      await machine.clock.advanceUntilSettled(new CatalogueServer(test.broker).createCatalogue(), 10_000)
      test.topic('later', 1)
      await (isStopped
        ? test.close()
        : machine.clock.advanceUntilSettled(test.broker.lifecycle.syncTables(1000), 10_000))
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
