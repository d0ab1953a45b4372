import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { AMQP_PORT } from '../../simulation/queues/topology.ts'
import type { Lab } from '../lab.ts'
import { AmqpLoad } from './amqp-load.ts'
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

/** Kills the leader under the load of amqplib, until it was replaced often enough. */
export async function queueKills(lab: Lab, { changeCount = 2, network, print, seed }: Plan): Promise<void> {
  const group = await Group.start(lab, {
    brokerName: 'broker-a',
    machines: [await network.add(), await network.add(), await network.add()],
    namesrvAddr: await startNameServer(lab, HUB),
    flags: {
      amqpListenPort: String(AMQP_PORT),
      mappedFileSizeCommitLog: String(1024 * 1024),
      raftLingerMs: '0',
    },
  })
  const loops = new Loops(lab.cleanup)
  const load = new AmqpLoad(group, new SeededRandom(`${seed} load`))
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
  await load.start(loops)
  await load.untilAcked(MESSAGES_MIN)
  await lab.check('the queues continue after each fault', async () => {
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
  await lab.check('no confirmed message is lost, and each repetition is flagged', async () => {
    await load.audit(loops)
    const { confirmedCount, deliveryCount, removalCount, repeatCount, sent } = load.ledger
    return (
      `${confirmedCount} of ${sent.length} messages confirmed, ${deliveryCount} deliveries, ` +
      `${repeatCount} of them repeated, ${removalCount} messages moved by transactions`
    )
  })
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
