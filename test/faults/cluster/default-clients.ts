// Events that producers with default settings must not notice.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import type { Lab } from '../lab.ts'
import { DefaultLoad } from './default-load.ts'
import { Group } from './group.ts'
import { startNameServer } from './nameserver.ts'
import { HUB, type Network } from './network.ts'
import type { Plan } from './scenario.ts'

const PAUSE_MS = 500
const PAUSE_COUNT = 10
const KILLS_PER_GROUP = 3

/** How long a killed leader stays down. The first time, until the clients have read their routes again. */
const DOWN_MS = 3000
const FIRST_DOWN_MS = 32_000

export async function shortPauses(lab: Lab, { network }: Plan): Promise<void> {
  const { group, load } = await oneGroup(lab, network)
  await lab.check(`${PAUSE_COUNT} SIGSTOPs of ${PAUSE_MS} ms start no election`, async () => {
    await group.untilWhole()
    const { leader, term } = group
    for (let count = 1; count <= PAUSE_COUNT; count++) {
      const beganMs = performance.now()
      leader.site.broker.process.signal('SIGSTOP')
      await pause(PAUSE_MS)
      leader.site.broker.process.signal('SIGCONT')
      const tookMs = Math.round(performance.now() - beganMs)
      await load.untilAcked()
      await group.untilWhole()
      assert.ok(group.term === term, `pause ${count} of ${tookMs} ms has started an election`)
    }
    return load.finish()
  })
}

export async function rollingRestart(lab: Lab, { network }: Plan): Promise<void> {
  const { group, load } = await oneGroup(lab, network)
  await lab.check('no send of Java or Go fails while each member restarts', async () => {
    const left = new Set(group.members)
    const stopsMs = []
    while (left.size > 0) {
      // the leader whenever possible, as the harder case
      const [member = group.leader] = left.has(group.leader) ? [] : left
      left.delete(member)
      const beganMs = performance.now()
      await member.site.broker.stop()
      stopsMs.push(Math.round(performance.now() - beganMs))
      await member.site.start()
      await group.untilWhole()
      await load.untilAcked()
    }
    return `${await load.finish()}; the stops took ${stopsMs.join(', ')} ms`
  })
}

/** Each of three machines has a NameServer and a member of each group. */
export async function twoGroups(lab: Lab, { network }: Plan): Promise<void> {
  const machines = [await network.add(), await network.add(), await network.add()]
  const namesrvs = await Promise.all(machines.map((machine) => startNameServer(lab, machine)))
  const groups: Group[] = []
  for (const brokerName of ['broker-a', 'broker-b'])
    groups.push(await Group.start(lab, { brokerName, machines, namesrvAddr: namesrvs.join(';') }))
  const load = await DefaultLoad.start(lab, namesrvs, groups, ['java'])
  await lab.check(`no send of Java fails while each leader is killed ${KILLS_PER_GROUP} times`, async () => {
    for (let count = 0; count < KILLS_PER_GROUP; count++) {
      for (const group of groups) {
        await group.untilWhole()
        const { site } = group.leader
        await site.broker.kill()
        await Promise.all([
          group.untilReplaced(),
          pause(count === 0 && group === groups[0] ? FIRST_DOWN_MS : DOWN_MS),
        ])
        await site.start()
        await group.untilWhole()
        await load.untilAcked()
      }
    }
    return load.finish()
  })
}

async function oneGroup(lab: Lab, network: Network): Promise<{ group: Group; load: DefaultLoad }> {
  const namesrvAddr = await startNameServer(lab, HUB)
  const machines = [await network.add(), await network.add(), await network.add()]
  const group = await Group.start(lab, { brokerName: 'broker-a', machines, namesrvAddr })
  return { group, load: await DefaultLoad.start(lab, [namesrvAddr], [group], ['java', 'go']) }
}
