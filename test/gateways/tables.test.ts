import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestMachine } from '#ternmq/backup/test-kit/test-backups.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { Module } from '#ternmq/modules/contract/module.ts'
import { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import { modules } from '#ternmq/server/modules.ts'
import { groupOf } from '../harness/broker-group.ts'
import { eventually, until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { slowSyncs } from '../simulation/catalogue/group-faults.ts'
import { bindingState } from './binding-state.ts'
import { lineModule } from './line-protocol.ts'

/** Its port stays off. */
const moreModules = [lineModule]

const FILLED = { bindings: ['orders/billing', 'clicks/billing', 'clicks/audit'], packet: 2 }

function stateOf(broker: Broker | undefined) {
  return broker?.feature(bindingState) ?? assert.fail('the broker does not run')
}

function contentOf(broker: Broker | undefined) {
  const { bindings, receipts } = stateOf(broker)
  return {
    bindings: [...bindings.all.values()].map(({ group, topic }) => `${topic}/${group}`),
    packet: receipts.all.get('c')?.packet,
  }
}

async function fill(broker: Broker | undefined): Promise<void> {
  const { bindings, receipts } = stateOf(broker)
  for (const key of FILLED.bindings) {
    const [topic = '', group = ''] = key.split('/')
    bindings.set(key, { topic, group })
  }
  for (const packet of [1, 2]) assert.equal(await receipts.put({ client: 'c', packet }), 'stored')
}

function open({ host }: TestMachine, rootDir = '/store'): Broker {
  const store = { rootDir, commitLogDir: `${rootDir}/commitlog` }
  return ModuleFixture.open({ host, store, features: [bindingState] }).broker
}

async function filledMachine() {
  const machine = new TestMachine()
  const broker = open(machine)
  await machine.clock.advanceUntilSettled(fill(broker), 1000)
  await machine.clock.settle()
  return { machine, broker }
}

function afterKill({ disk }: TestMachine): TestMachine {
  disk.crash()
  return Object.assign(new TestMachine(), { disk: disk.afterProcessKill() })
}

describe('tables that src/ does not know', () => {
  it('survive a kill, and then a stop', async () => {
    const machine = afterKill((await filledMachine()).machine)
    for (const source of ['journal', 'files']) {
      const broker = open(machine)
      assert.deepEqual(contentOf(broker), FILLED, source)
      await broker.close()
    }
  })

  it('get a logged value back from the log if the journal has lost it', async () => {
    const machine = afterKill((await filledMachine()).machine)
    const dir = '/store/ternmq/journal'
    for (const name of machine.disk.listSync(dir))
      for (const each of [dir, '/store/ternmq/twins'])
        machine.disk.openSync(`${each}/${name}`, 'write').truncateSync(0)
    assert.deepEqual(contentOf(open(machine)), { bindings: [], packet: 2 })
  })

  it('report no loss after a kill before their first value is confirmed', async () => {
    const machine = new TestMachine()
    const { broker } = ModuleFixture.open({
      host: { ...machine.host, bootId: 'one' },
      store: { flushDiskType: 'SYNC_FLUSH' },
      features: [bindingState],
    })
    slowSyncs(machine.disk, machine.clock, () => 1000)
    void stateOf(broker).receipts.put({ client: 'c', packet: 1 })
    await machine.clock.settle()
    assert.equal(contentOf(broker).packet, undefined)
    const next = ModuleFixture.open({
      host: { ...afterKill(machine).host, bootId: 'one' },
      features: [bindingState],
    }).broker
    assert.deepEqual([contentOf(next).packet, stateOf(next).mayHaveLost], [1, false])
  })

  it('lose the entries of a deleted topic or group for good', async () => {
    const { broker, machine } = await filledMachine()
    broker.deletions.deleteTopic('orders')
    await broker.deletions.deleteGroup('audit', false)
    await machine.clock.settle()
    assert.deepEqual(contentOf(open(afterKill(machine))).bindings, ['clicks/billing'])
  })

  for (const [source, waitMs] of [
    ['journal', 0],
    ['files', 6000],
  ] as const)
    it(`are restored from the ${source} in the backup of a running broker`, async () => {
      const { machine } = await filledMachine()
      await machine.clock.advance(waitMs)
      assert.equal(machine.disk.listSync('/store/config').includes('bindings.json'), source === 'files')
      await machine.backup()
      await machine.restore('/restored')
      assert.deepEqual(contentOf(open(machine, '/restored')), FILLED)
    })

  it('are refused by a slave without the protocol, and survive its promotion once it has it [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    await test.stopBroker()
    const [master, slave] = await groupOf(t, test, 2)
    assert.ok(master && slave)
    master.moreModules = moreModules
    await master.start()
    await fill(master.system?.broker)
    await slave.start()
    await eventually(() => assert.match(slave.status?.self.problem ?? '', /does not know the table bindings/))
    assert.equal(slave.system?.broker?.store.log.end, 0)
    await slave.stop()
    slave.moreModules = moreModules
    await slave.start()
    await until(() => slave.system?.broker?.store.confirmedEnd === master.system?.broker?.store.log.end)
    await master.stop()
    await new TestCli(test).json('broker', 'promote', slave.address, '--force')
    await until(() => slave.system?.broker?.role.isSlave === false)
    assert.deepEqual(contentOf(slave.system?.broker), FILLED)
  })

  it('have exactly their committed entries after Raft failovers [sweep]', async (t) => {
    const group = await RaftGroup.create(t)
    for (const member of group.members) member.moreModules = moreModules
    const first = await group.startAll()
    await group.topic('orders')
    // no snapshot has the table yet
    group.isolate(first)
    stateOf(first.broker).bindings.set('lost', { topic: 'not', group: 'committed' })
    await new Promise<void>((resolve) => first.broker?.host.clock.endOfTurn(resolve))
    await first.crash()
    group.heal()
    await fill((await group.settled()).broker)
    await group.startAll()
    assert.deepEqual(contentOf((await group.crashLeader()).broker), FILLED)
    await group.cli.json('topic', 'delete', 'orders', '--yes')
    await group.startAll()
    for (const member of group.members)
      await eventually(() =>
        assert.deepEqual(contentOf(member.broker), { ...FILLED, bindings: FILLED.bindings.slice(1) }),
      )
  })
})

it('each replicated table that TernMQ 0.2.0 would drop requires a feature level', () => {
  const features = modules.flatMap((module: Module) => module.features)
  const { tables } = ModuleFixture.make({ settings: { isRaftMember: true }, features }).broker.metadata
  const keys = tables
    .filter(({ isOwn, requires }) => !isOwn && !requires)
    .map(({ journalKind }) => journalKind)
  assert.equal(keys.sort().join(''), 'CGIOSTUVdfghlmnopqrtux')
})
