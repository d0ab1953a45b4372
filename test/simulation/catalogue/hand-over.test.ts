import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { silent } from '../schedules.ts'
import { Caller } from './caller.ts'
import { JoinedGroups } from './joined-groups.ts'
import { handOver } from './requests.ts'

/** The group a hands the catalogue to b, which is down. Then a is killed, and b starts. */
async function missedHandOver(others: readonly string[]) {
  const [clock, random] = [new VirtualClock(1_795_000_000_000), new SeededRandom('hand-over')]
  const world = { clock, random, log: silent, network: new SimulatedNetwork(clock, random) }
  const site = new JoinedGroups(world)
  const until = async (isSo: () => boolean): Promise<void> =>
    assert.ok(await clock.advanceUntil(isSo, 20_000), site.state)
  for (const name of ['a', 'b', ...others]) site.add(name, 'single')
  const [a, b] = site.machines as [ServerMachine, ServerMachine]
  await until(() => site.isSettled)
  b.retire()
  await clock.advanceUntilSettled(new Caller(world, '10.0.1.1').ask(a, handOver('b')), 10_000)
  a.retire()
  b.start()
  return { a, b, site, until }
}

describe('a group that has missed that it is the keeper', () => {
  it('gets the page from the former keeper, although that waits after a restart', async () => {
    const { a, site, until } = await missedHandOver([])
    a.start()
    await until(() => site.isSettled && site.keeper?.name === 'b')
  })

  it('gets it from another group while the former keeper is down', async () => {
    const { b, site, until } = await missedHandOver(['c'])
    await until(() => site.keeper?.name === 'b' && b.system?.refusal === undefined)
  })
})
