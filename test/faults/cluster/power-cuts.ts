import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { eventually } from '../../harness/eventually.ts'
import type { Lab } from '../lab.ts'
import { Machines } from './catalogue/machines.ts'
import type { Supervisor } from './catalogue/supervisor.ts'
import { Loops } from './loops.ts'
import { MixedLoad } from './mixed/mixed-load.ts'
import type { Plan } from './scenario.ts'

const BOOT_ID = '/proc/sys/kernel/random/boot_id'
const DISK_BYTES = 2 * 1024 ** 3

/** The machines of each cut. */
const CUTS = [['m0', 'm1', 'm2'], ['m0'], ['m1', 'm2'], ['m0', 'm1', 'm2']]

/** Changes of the catalogue, each with the command that lists their results. */
const CHANGES = [
  { make: (name: string) => `topic create ${name}`, list: 'topic list' },
  { make: (name: string) => `acl create-user ${name} --password secret-of-${name}`, list: 'acl users' },
]

/** Cuts the power of machines with two Raft groups, under the load of all protocols. */
export async function powerCuts(lab: Lab, plan: Plan): Promise<void> {
  const machines = await Machines.start(lab, plan, { groupCount: 2, lastingCount: 3, diskBytes: DISK_BYTES })
  const load = await MixedLoad.start(lab, machines, plan.seed)
  const random = new SeededRandom(`${plan.seed} power cuts`)
  const loops = new Loops(lab.cleanup)
  const confirmed = CHANGES.map(({ list, make }) => {
    const names: string[] = []
    let count = 0
    loops.add(1000, async () => {
      const name = `made${count++}x`
      if (await machines.succeeds(make(name))) names.push(name)
    })
    return { list, names }
  })
  for (const names of CUTS) {
    await pause(5000 + randomBelow(random, 10_000))
    const beganMs = performance.now()
    const victims = names.map((name) => machines.find(name))
    await cutAndBoot(lab, victims)
    await lab.check(`${names.join(', ')}: the groups become whole, and clients continue`, async () => {
      await machines.untilWhole()
      await load.progress()
      return `longest pauses (failed sends): ${load.figures(beganMs)}`
    })
  }
  await loops.stop()
  await lab.check('no confirmed topic or user is lost', async () => {
    for (const { list, names } of confirmed) {
      const listed = await machines.insist(`${list} --json`)
      assert.ok(names.length > 0, `nothing was confirmed for ${list}`)
      assert.deepEqual(
        names.filter((name) => !listed.includes(`"${name}"`)),
        [],
      )
    }
    return `${confirmed.flatMap(({ names }) => names).length} changes`
  })
  await load.audit(lab)
}

/** The processes end first, because a sync that runs during the shutdown of ext4 can succeed without its data. */
async function cutAndBoot(lab: Lab, victims: readonly Supervisor[]): Promise<void> {
  const disks = victims.map(({ disk }) => disk ?? assert.fail('the machine has no disk'))
  await Promise.all(victims.map((each) => each.kill()))
  await Promise.all(disks.map((disk) => disk.cutPower()))
  // a killed member can still have open files for a moment
  for (const disk of disks) await eventually(() => disk.restart(), { what: 'a mounted disk' })
  // only the run has this mount, and a process reads the id at its start
  const bootId = join(lab.newDir('boot'), 'id')
  writeFileSync(bootId, `${randomUUID()}\n`)
  execFileSync('mount', ['--bind', bootId, BOOT_ID])
  lab.cleanup.after(() => void execFileSync('umount', [BOOT_ID]))
  await Promise.all(victims.map((each) => each.start()))
}
