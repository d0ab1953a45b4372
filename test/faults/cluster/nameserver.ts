import { type Client, connect } from '#ternmq/client/index.ts'
import { retryRequest } from '../../crash/retry-request.ts'
import { until } from '../../harness/eventually.ts'
import type { Lab } from '../lab.ts'
import type { Group } from './group.ts'
import type { Machine } from './network.ts'
import { PATIENCE_MS } from './patience.ts'

/** Starts a NameServer of TernMQ, and returns its address. */
export async function startNameServer(lab: Lab, { host, prefix }: Machine): Promise<string> {
  const { ports } = await lab.broker({
    command: 'namesrv',
    dir: lab.newDir('namesrv'),
    settings: { bindAddress: host },
    args: ['--insecure-open'],
    prefix,
  })
  return `${host}:${ports.namesrv}`
}

/** Waits until a NameServer has the leader of each group with the id 0, and the others with their number + 1. */
export async function untilRegistered(namesrv: string, groups: readonly Group[]): Promise<void> {
  await using client = await connect({ namesrv })
  let found = ''
  const isRegistered = async (group: Group): Promise<boolean> => {
    await group.untilWhole()
    const { brokerAddrTable } = await retryRequest(() => client.admin.clusterInfo())
    const entries = [...(brokerAddrTable.get(group.brokerName)?.brokerAddrs ?? [])]
    found = String(entries.map((entry) => entry.join(' ')).sort())
    return found === String(entriesOf(group))
  }
  for (const group of groups) {
    await until(() => isRegistered(group), {
      what: `the members at ${namesrv}`,
      withinMs: PATIENCE_MS,
    }).catch((error: Error) => {
      throw new Error(`${error.message}: expected ${entriesOf(group)}, found ${found}`, { cause: error })
    })
  }
}

/** Ids and addresses of the members, as DLedger registers them. */
export function entriesOf({ leader, members }: Group): string[] {
  return members.map((member, number) => `${member === leader ? 0 : number + 1} ${member.address}`).sort()
}

/** Creates a topic in all groups, and waits until each NameServer has its whole route. */
export async function createTopic(
  namesrvs: readonly string[],
  groups: readonly Group[],
  topic: { readonly topic: string; readonly queueCount: number },
): Promise<void> {
  const isRouted = async ({ admin }: Client): Promise<boolean> => {
    await retryRequest(() => admin.createTopic(topic), 'notFound')
    const { queueDatas } = await retryRequest(() => admin.route(topic.topic), 'topicNotExist')
    return queueDatas.length === groups.length
  }
  for (const namesrv of namesrvs) {
    await untilRegistered(namesrv, groups)
    await using client = await connect({ namesrv })
    await until(() => isRouted(client), { what: `the route of ${topic.topic}`, withinMs: PATIENCE_MS })
  }
}
