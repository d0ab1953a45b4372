import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import { eventually } from '../../harness/eventually.ts'
import type { Lab } from '../lab.ts'
import { Machines } from './catalogue/machines.ts'
import { PORTS } from './catalogue/supervisor.ts'
import { MixedLoad } from './mixed/mixed-load.ts'
import { WITHOUT_RETRY } from './mixed/topic-streams.ts'
import type { Machine, Network } from './network.ts'
import { PATIENCE_MS } from './patience.ts'
import type { Plan } from './scenario.ts'

/** Official clients read their routes every 30 s, so a wrong route shows only after that time. */
const ROUTES_MS = 35_000

interface Scene {
  readonly machines: Machines
  readonly network: Network
  readonly load: MixedLoad
  readonly random: Random
  /** The first group has its leader on the first one, and the second group on the second one. */
  readonly places: readonly [Machine, Machine, Machine]
}

/** Each returns while the network is still broken. */
const FAULTS: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  async isolation({ load, network, places: [first, ...others] }) {
    network.cut([first], others)
    await pause(2 * ROUTES_MS)
    await load.progress()
  },
  async deaf({ load, network, places: [first, ...others] }) {
    network.cutOneWay(others, [first])
    await pause(ROUTES_MS)
    await load.progress()
  },
  async mute({ load, network, places: [first, second, third] }) {
    network.cutOneWay([second], [first, third])
    await pause(ROUTES_MS)
    await load.progress()
  },
  async bridge({ load, machines, network, places: [first, second] }) {
    network.cut([first], [second])
    await pause(ROUTES_MS)
    await load.progress()
    for (const { host } of [first, second]) {
      const problems = await machines.outputOf(`cluster problems --namesrv ${host}:${PORTS.namesrvPort}`)
      assert.match(problems.replaceAll(/\s+/g, ' '), /cannot reach each other/, `at ${host}: ${problems}`)
      assert.doesNotMatch(problems, /has no leader/)
    }
  },
  async flapping({ network, places, random }) {
    for (let left = 16; left > 0; left--) {
      const at = randomBelow(random, 3)
      const [one, others] = [places.slice(at, at + 1), places.filter((_, index) => index !== at)]
      const cuts = [
        () => network.cut(one, others),
        () => network.cutOneWay(one, others),
        () => network.cutOneWay(others, one),
        () => network.cut(one, others.slice(1)),
      ]
      network.repair()
      cuts[randomBelow(random, cuts.length + 2)]?.()
      await pause(1000 + randomBelow(random, 6000))
    }
  },
  async loss({ load, network, places: [first, ...others], random }) {
    network.lose([first], others, { random, percent: 25 })
    await pause(ROUTES_MS)
    await load.progress()
  },
  async kill({ load, machines }) {
    for (const group of machines.groups) {
      const leader = await eventually(async () => (await machines.leaderOf(group)) ?? false)
      process.kill(await pidAt(machines, leader), 'SIGKILL')
      await machines.untilWhole()
      await load.progress()
    }
  },
  'group-down': groupDown,
}

export const PARTITION_NAMES = Object.keys(FAULTS)

/** Breaks the network between three machines with two Raft groups, under the load of all protocols. */
export async function partitions(lab: Lab, plan: Plan): Promise<void> {
  const { faultNames, network, seed } = plan
  const machines = await Machines.start(lab, plan, { groupCount: 2, lastingCount: 3 })
  const load = await MixedLoad.start(lab, machines, seed)
  const place = (name: string): Machine => machines.find(name).machine
  const places = [place('m0'), place('m1'), place('m2')] as const
  const scene = { machines, network, load, places, random: new SeededRandom(`${seed} partitions`) }
  for (const name of faultNames) {
    if (await spreadLeaders(machines)) await pause(ROUTES_MS)
    await load.progress()
    await lab.check(`${name}: clients continue`, async () => {
      const beganMs = performance.now()
      plan.print(`  ${new Date().toISOString()} ${name}`)
      try {
        await FAULTS[name]?.(scene)
      } finally {
        network.repair()
      }
      await machines.untilWhole()
      await load.progress()
      return `longest pauses (failed sends): ${load.figures(beganMs)}`
    })
  }
  await load.audit(lab)
}

/** All members of the second group hang, and one machine restarts with its NameServer meanwhile. */
async function groupDown({ load, machines }: Scene): Promise<void> {
  const pids = await Promise.all(machines.all.map((each) => pidAt(machines, each.addressOf(1))))
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  try {
    await machines.find('m2').kill()
    await machines.find('m2').start({ waits: false })
    await pause(2 * ROUTES_MS)
    const keyless = load.streams.filter(({ way }) => way !== 'key')
    const [sinceMs, counts] = [performance.now(), keyless.map(({ ackedCount }) => ackedCount + 1)]
    const check = (): void => {
      for (const [at, stream] of keyless.entries()) {
        const from = counts[at] ?? 0
        assert.ok(stream.ackedCount >= from + 10, `${stream.name} fails: ${stream.failures.at(-1)?.text}`)
        assert.equal(stream.missingIn(from, from + 10), undefined)
      }
    }
    await eventually(check, { what: 'messages without a key', withinMs: PATIENCE_MS })
    const failures = keyless
      .filter(({ name }) => !WITHOUT_RETRY.test(name))
      .flatMap(({ failures, name }) =>
        failures.flatMap(({ atMs, text }) => (atMs > sinceMs ? `${name}: ${text}` : [])),
      )
    assert.deepEqual(failures.slice(0, 4), [])
  } finally {
    for (const pid of pids.slice(0, 2)) process.kill(pid, 'SIGCONT')
  }
}

/** @returns whether a leader has changed */
async function spreadLeaders(machines: Machines): Promise<boolean> {
  let hasChanged = false
  for (const [slot, group] of machines.groups.entries()) {
    const address = machines.find(`m${slot}`).addressOf(slot)
    const check = async (): Promise<boolean> => {
      if ((await machines.reportOf(group))?.leader === `n${slot}`) return true
      hasChanged = true
      await machines.run(`broker promote ${address}`)
      return false
    }
    await eventually(check, { what: `the leader ${address}`, withinMs: PATIENCE_MS, everyMs: 1000 })
  }
  return hasChanged
}

async function pidAt(machines: Machines, address: string): Promise<number> {
  return (await machines.find(address).pidAt(address)) ?? assert.fail(`${address} is down`)
}
