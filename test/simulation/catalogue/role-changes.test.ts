import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { silent } from '../schedules.ts'
import { Caller } from './caller.ts'
import { type Group, JoinedGroups, leadingOf } from './joined-groups.ts'
import { type Command, createUser, deleteUser, handOver } from './requests.ts'

async function started(shapes: Readonly<Record<string, Group['shape']>>) {
  const [clock, random] = [new VirtualClock(1_795_000_000_000), new SeededRandom('hand-over')]
  const world = { clock, random, log: silent, network: new SimulatedNetwork(clock, random) }
  const site = new JoinedGroups(world)
  const until = async (isSo: () => boolean): Promise<void> =>
    assert.ok(await clock.advanceUntil(isSo, 20_000), site.state)
  for (const [name, shape] of Object.entries(shapes)) site.add(name, shape)
  await until(() => site.isSettled)
  const [a, b] = site.machines as [ServerMachine, ServerMachine]
  const caller = new Caller(world, '10.0.1.1')
  const ask = (command: Command) => clock.advanceUntilSettled(caller.ask(a, command), 10_000)
  return { a, ask, b, site, until, world }
}

/** The group a hands the catalogue to b, which is down. Then a is killed, and b starts. */
async function missedHandOver(others: Readonly<Record<string, Group['shape']>>) {
  const { a, ask, b, site, until } = await started({ a: 'single', b: 'single', ...others })
  b.retire()
  await ask(handOver('b'))
  a.retire()
  b.start()
  return { a, b, site, until }
}

describe('a group that has missed that it is the keeper', () => {
  it('gets the page from the former keeper, although that waits after a restart', async () => {
    const { a, site, until } = await missedHandOver({})
    a.start()
    await until(() => site.isSettled && site.keeper?.name === 'b')
  })

  it('gets it from another group while the former keeper is down [sweep]', async () => {
    const { b, site, until } = await missedHandOver({ c: 'single' })
    await until(() => site.keeper?.name === 'b' && b.system?.refusal === undefined)
  })
})

describe('a revocation', () => {
  it('names a Raft leader that is cut off, also when its successor has confirmed it [sweep]', async () => {
    const { ask, site, world } = await started({ a: 'single', b: 'raft' })
    await world.clock.advance(2000)
    await ask(createUser('alice'))
    const { address } = leadingOf(site.groups[1] as Group) ?? assert.fail()
    for (const other of site.machines) world.network.partition(address, other.address)
    await world.clock.advance(500)
    assert.match((await ask(deleteUser('alice')))?.remark ?? '', RegExp(`not confirmed by ${address}:10911`))
  })
})
