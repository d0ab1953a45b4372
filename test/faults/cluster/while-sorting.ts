import { RetentionKills } from '../../crash/retention-kills.ts'
import { until } from '../../harness/eventually.ts'
import { ServerProcess } from '../../harness/server-process.ts'
import { KAFKA_PORT } from '../../simulation/kafka/kafka-link.ts'
import type { Seat } from '../../simulation/retention/leader-link.ts'
import { loadSettings } from '../../simulation/retention/retention-load.ts'
import type { Lab } from '../lab.ts'
import { Group, type Member } from './group.ts'
import { startNameServer } from './nameserver.ts'
import { HUB } from './network.ts'
import { PATIENCE_MS } from './patience.ts'
import type { Plan } from './scenario.ts'

/** Kills members and changes the leader while segments are written. Then each member leads, and is read. */
export async function whileSorting(lab: Lab, { changeCount = 1, network, seed }: Plan): Promise<void> {
  const namesrvAddr = await startNameServer(lab, HUB)
  const group = await Group.start(lab, {
    brokerName: 'broker-a',
    machines: [await network.add(), await network.add(), await network.add()],
    namesrvAddr,
    flags: { ...loadSettings, kafkaListenPort: String(KAFKA_PORT), raftLingerMs: '0' },
  })
  const { members } = group
  const kills = new RetentionKills(lab.cleanup, {
    seed,
    seats: members.map(seatOf),
    leader: () => leaderOf(group),
  })
  const strike = async ({ site }: Member, how: 'kill' | 'stop' | 'erase'): Promise<void> => {
    await kills.whileWriting(site.dir, () => (how === 'stop' ? site.broker.stop() : site.broker.kill()))
    if (how === 'erase') site.erase()
    await site.start()
    await group.untilWhole()
  }
  await kills.start()
  for (let round = 0; round < changeCount / 20; round++) {
    await strike(group.leader, 'kill')
    await strike(group.followers[round % 2] as Member, 'erase')
    await strike(group.leader, 'stop')
  }
  for (const member of [group.leader, ...group.followers])
    await lab.check(`${member.name} has all that is kept, and no more`, async () => {
      await until(() => handTo(lab, group, member, namesrvAddr), {
        what: `a hand-over to ${member.name}`,
        withinMs: PATIENCE_MS,
      })
      return kills.audit([member.site.dir])
    })
}

/** Runs `ternmq broker promote` on the machine of a member, unless it leads. @returns whether it does */
async function handTo(lab: Lab, group: Group, member: Member, namesrv: string): Promise<boolean> {
  await group.untilWhole()
  if (group.leader === member) return true
  const args = ['broker', 'promote', member.address, '--force', '-n', namesrv]
  await new ServerProcess(lab.cleanup, args, { prefix: member.machine.prefix }).ended
  return false
}

function seatOf({ machine, site }: Member): Seat {
  return { host: machine.host, port: site.ports.broker, kafkaPort: KAFKA_PORT }
}

async function leaderOf(group: Group): Promise<Seat | undefined> {
  for (const member of group.members)
    if ((await group.statusAt(member))?.leader === member.name) return seatOf(member)
  return undefined
}
