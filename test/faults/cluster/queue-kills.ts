import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { TestEnd } from '../../harness/test-end.ts'
import type { Lab } from '../lab.ts'
import { killed, type Scene, stopped, suspended } from './faults.ts'
import { Group } from './group.ts'
import { Loops } from './loops.ts'
import { startNameServer } from './nameserver.ts'
import { HUB } from './network.ts'
import type { Plan } from './scenario.ts'

/** Confirms between two faults. */
const MESSAGES_MIN = 20

/** One of these follows the first kill of the leader, and each tenth after it. */
const OTHER_FAULTS = [stopped, allKilled, (scene: Scene) => suspended(scene, 0), followerErased]

/** Clients of the queue engine. */
export interface QueueLoad {
  /** What `audit` checks. */
  readonly promise: string
  start(loops: Loops, namesrv: string): Promise<void>
  untilAcked(count: number): Promise<void>
  /** @returns the counts for the report */
  audit(loops: Loops): Promise<string>
}

interface LoadKind {
  /** Settings of the brokers. */
  readonly flags: Readonly<Record<string, string>>
  new (group: Group, random: Random, cleanup: TestEnd): QueueLoad
}

/** Kills the leader under a load, until it was replaced often enough. */
export async function queueKills(
  lab: Lab,
  { changeCount = 2, network, print, seed }: Plan,
  Load: LoadKind,
): Promise<void> {
  const namesrvAddr = await startNameServer(lab, HUB)
  const group = await Group.start(lab, {
    brokerName: 'broker-a',
    machines: [await network.add(), await network.add(), await network.add()],
    namesrvAddr,
    flags: {
      ...Load.flags,
      mappedFileSizeCommitLog: String(1024 * 1024),
      raftLingerMs: '0',
    },
  })
  const loops = new Loops(lab.cleanup)
  const load = new Load(group, new SeededRandom(`${seed} load`), lab.cleanup)
  const scene = { group, load, network, random: new SeededRandom(seed) }
  /** @returns whether another member leads afterwards */
  const strike = async (fault: (scene: Scene) => Promise<void>): Promise<boolean> => {
    await group.untilWhole()
    const { leader } = group
    await fault(scene)
    await group.untilWhole()
    await load.untilAcked(MESSAGES_MIN)
    return group.leader !== leader
  }
  await load.start(loops, namesrvAddr)
  await load.untilAcked(MESSAGES_MIN)
  await lab.check('the clients continue after each fault', async () => {
    let [kills, changes, others] = [0, 0, 0]
    while (changes < changeCount) {
      print(
        `  ${new Date().toISOString()} kill ${++kills}, leader ${group.leader.name} in term ${group.term}`,
      )
      if (await strike(killed)) changes++
      if (kills % 10 === 1) await strike(OTHER_FAULTS[others++ % OTHER_FAULTS.length] ?? stopped)
    }
    return `${kills} kills of the leader, ${changes} of them with a change; ${others} other faults`
  })
  await lab.check(load.promise, () => load.audit(loops))
}

async function allKilled({ group: { members } }: Scene): Promise<void> {
  await Promise.all(members.map(({ site }) => site.broker.kill()))
  await Promise.all(members.map(({ site }) => site.start()))
}

async function followerErased({ group }: Scene): Promise<void> {
  for (const { site } of group.followers.slice(0, 1)) {
    await site.broker.kill()
    site.erase()
    await site.start()
  }
}
