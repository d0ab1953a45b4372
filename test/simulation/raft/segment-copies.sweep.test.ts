import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { deleteBelow } from '#ternmq/store/files/delete-below.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import type { Shape } from '../matrix/replicas.ts'
import { bodiesOn, brokerOn, SortedReplicas, tracesOn } from './sorted-replicas.ts'

async function sorted(shape: Shape, sorts = (_: number): boolean => true): Promise<SortedReplicas> {
  const site = new SortedReplicas(shape)
  await site.start(site.machines)
  for (const [index, machine] of site.machines.entries())
    if (!sorts(index)) Object.assign(brokerOn(machine).store.copyRule ?? {}, { sortableEnd: () => 0 })
  await site.command('message send junk timer --delay-seconds 1')
  await site.clock.advance(2000)
  await site.fill()
  assert((await site.sort(site.machines.filter((_, index) => sorts(index)))) > 0)
  return site
}

async function untilLacking({ clock }: SortedReplicas, machine: ServerMachine): Promise<void> {
  const isRepairing = (): boolean => {
    const store = machine.system?.broker?.store
    return store?.damage.sorted.isIncomplete === true && !store.log.files.isEmpty
  }
  assert(await clock.advanceUntil(isRepairing, 30_000))
}

for (const shape of ['pair', 'group'] as const) {
  describe(`the copy of segments in a ${shape}`, () => {
    it('begins by itself at a replica that was away for too long', async () => {
      const site = await sorted(shape)
      const others = site.machines.filter((machine) => machine !== site.second)
      const { end } = brokerOn(site.second).store.log
      site.second.retire()
      await site.fill()
      assert((await site.sort(others)) <= end)
      await site.outwait()
      assert((await site.sort(others)) > end)
      site.second.start()
      await untilLacking(site, site.second)
      assert(site.second.disk.listSync('/store/ternmq/replaced/commitlog/segments').length > 0)
      await site.expectComplete()
      assert.equal(site.second.disk.statSync('/store/ternmq/replaced'), undefined)
    })
  })

  describe(`the repair of segments in a ${shape}`, () => {
    it('exchanges damaged blocks, restores missing files, and skips what nobody has', async () => {
      const site = await sorted(shape)
      site.damage(site.first, 'commitlog/segments', 'order 0.')
      site.damage(site.second, 'commitlog/segments', 'order 4.')
      await site.expectComplete()
      for (const folder of ['commitlog/segments', 'ternmq/segment-manifest']) {
        site.first.crash('kill')
        deleteBelow(site.first.disk, `/store/${folder}`)
        await site.expectComplete()
      }
      for (const machine of site.machines) {
        machine.crash('kill')
        site.damage(machine, 'commitlog/segments', 'order 0.')
      }
      await site.expectComplete(site.machines, site.sent.slice(3))
      assert.match((await site.run('doctor')).out, /messages of orders are damaged or missing/)
    })
  })
}

it('an incomplete master takes the older messages from its predecessor, also after a rebuild of that', async () => {
  const site = await sorted('pair')
  const common = [...site.sent]
  site.second.loseDisk()
  await untilLacking(site, site.second)
  site.second.retire()
  await site.send('only at the old master')
  site.first.retire()
  site.second.start()
  await site.clock.advance(3000)
  assert.match((await site.changeRole(site.second, 'promote')).error, /lacks older messages/)
  assert.equal((await site.changeRole(site.second, 'promote --force')).exitCode, 0)
  site.first.configure({ brokerRole: 'SLAVE', brokerId: '2' })
  site.first.start()
  await site.untilRefusing([site.first], /does not have/)
  assert.equal((await site.changeRole(site.first, 'rebuild --yes')).exitCode, 0)
  await site.expectComplete(site.machines, common)

  site.first.retire()
  site.second.crash('kill')
  site.damage(site.second, 'commitlog/segments', 'order 0.')
  await site.until(() => {
    bodiesOn(site.second)
    return /waits for a copy from a slave/.test(site.second.system?.broker?.store.damage.problem ?? '')
  })
  site.first.start()
  await site.expectComplete(site.machines, common)
})

it('a new member takes each part from a member that has it, across a leader change', async () => {
  const site = await sorted('group')
  site.damage(site.first, 'commitlog/segments', 'order 0.')
  site.damage(site.machines[2] ?? assert.fail(), 'commitlog/segments', 'order 4.')
  site.second.loseDisk()
  await untilLacking(site, site.second)
  site.first.crash('kill')
  await site.expectComplete()
})

it('an old master that has sorted messages of its own keeps them in a rebuild', async () => {
  const site = await sorted('pair')
  const common = [...site.sent]
  site.second.retire()
  await site.fill()
  await site.sort([site.first])
  await site.outwait()
  await site.sort([site.first])
  site.first.retire()
  site.second.start()
  await site.clock.advance(3000)
  assert.equal((await site.changeRole(site.second, 'promote --force')).exitCode, 0)
  site.first.configure({ brokerRole: 'SLAVE', brokerId: '2' })
  site.first.start()
  await site.untilRefusing([site.first], /does not have/)
  assert.equal((await site.changeRole(site.first, 'rebuild --yes')).exitCode, 0)
  await site.expectComplete(site.machines, common)
  assert(site.first.disk.listSync('/store/ternmq/expired/commitlog/segments').length > 0)
})

it('the copy of segments survives a crash, and lets the new replica take over', async () => {
  const site = await sorted('pair')
  site.second.loseDisk()
  await untilLacking(site, site.second)
  site.second.crash('kill')
  await site.expectComplete()
  assert.equal(brokerOn(site.second).store.expiredEnd, 0)
  assert.equal(tracesOn(site.second), 1)
  assert.equal((await site.changeRole(site.second, 'promote --force')).exitCode, 0)
  await site.untilInSync(site.machines)
  await site.fill()
  await site.sort([site.second, site.first])
  await site.expectComplete()
})

it('a repair works between a log and segments, in both directions', async () => {
  const site = await sorted('pair', (index) => index !== 1)
  site.first.crash('kill')
  deleteBelow(site.first.disk, '/store/commitlog/segments')
  await site.expectComplete()
  assert.equal(tracesOn(site.first), 1)
  await site.clock.advanceUntilSettled(site.second.restart(), 60_000)
  site.damage(site.second, 'commitlog', 'order 4.')
  await site.expectComplete()
  assert.equal(brokerOn(site.second).store.repairWriter.lostBytes, 0)
  assert((await site.sort([site.second])) > 0)
  await site.expectComplete()
})
