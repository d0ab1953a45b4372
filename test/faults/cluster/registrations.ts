import { join } from 'node:path'
import { until } from '../../harness/eventually.ts'
import type { Lab } from '../lab.ts'
import { Group } from './group.ts'
import { interop } from './interop.ts'
import { entriesOf, startNameServer, untilRegistered } from './nameserver.ts'
import { PATIENCE_MS } from './patience.ts'

/** RocketMQ's NameServer listens there. */
const LOOPBACK = { host: '127.0.0.1', device: 'lo' }

/** A group is registered at a NameServer of TernMQ and at one of RocketMQ, while its leader changes. */
export async function registrations(lab: Lab): Promise<void> {
  const ours = await startNameServer(lab, LOOPBACK)
  const dir = lab.newDir('mqadmin')
  const target = { namesrv: ours, traits: {} }
  const tools = new interop.LineProgram({
    ...interop.javaProgram({ module: 'client5', serialization: 'JSON', program: 'tools', dir, target }),
    name: 'mqadmin',
    logFile: join(dir, 'client.log'),
    limitMs: 5 * PATIENCE_MS,
  })
  lab.cleanup.after(() => tools.kill())
  const startTheirs = async (): Promise<string> => {
    const server = await interop.Target.start({
      kind: 'rocketmq',
      dir: lab.newDir('rocketmq'),
      runs: 'namesrv',
    })
    lab.cleanup.after(() => server.kill())
    return server.namesrv
  }
  const [theirs] = await Promise.all([startTheirs(), tools.started])
  const group = await Group.start(lab, {
    brokerName: 'broker-a',
    machines: [LOOPBACK, LOOPBACK, LOOPBACK],
    namesrvAddr: `${ours};${theirs}`,
    settings: { raftLingerMs: '0' },
  })

  const listAt = async (namesrv: string): Promise<string[]> => {
    const response = await tools.request(['mqadmin', String(PATIENCE_MS), 'clusterList', '-n', namesrv])
    const rows = Buffer.from(response.slice('@output '.length), 'base64').toString()
    return [...rows.matchAll(/^DefaultCluster +broker-a +(\d+) +(\S+) +V\d/gm)].map(
      ([, id, at]) => `${id} ${at}`,
    )
  }
  const untilListed = async (): Promise<string> => {
    for (const namesrv of [ours, theirs]) {
      const isListed = async (): Promise<boolean> => {
        await untilRegistered(namesrv, [group])
        return String((await listAt(namesrv)).sort()) === String(entriesOf(group))
      }
      await until(isListed, { what: `the members in clusterList -n ${namesrv}`, withinMs: PATIENCE_MS })
    }
    return `leader ${group.leader.name}: ${entriesOf(group).join(', ')}`
  }

  await lab.check('clusterList shows the ids of DLedger at both NameServers', untilListed)
  for (const how of ['kill', 'stop'] as const) {
    await lab.check(`both follow a ${how} of the leader`, async () => {
      const { site } = group.leader
      await site.broker[how]()
      await group.untilReplaced()
      await site.start()
      return untilListed()
    })
  }
}
