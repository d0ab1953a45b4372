import type { BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { messageOf } from '../../../../base/errors.ts'
import type { VhostPage } from '../../model/types/vhost-reports.ts'
import { amqpCalls } from '../calls.ts'
import { askHosts, hostsEntry } from './vhost-calls.ts'

/** A broker reports counts, such as `queues`, only for the virtual hosts of its own group. */
type VhostRow = { readonly vhost: string; readonly broker: string; readonly queues?: number }

/** Lists the virtual hosts of all groups, or of the chosen one. Counts are missing if a group is down. */
export async function listVhosts(
  context: VerbContext,
  input: BrokerChoice & Fields,
): Promise<VhostPage<VhostRow>> {
  const ask = (fields: BrokerChoice & Fields): Promise<VhostPage<VhostRow>> =>
    askHosts(context, amqpCalls.TERN_LIST_VHOSTS, { ...input, ...fields })
  if (input.broker !== undefined) return ask({})
  const { items, total } = await ask({ broker: await hostsEntry(context, input), ofAllGroups: true })
  const bare = items.filter(({ queues }) => queues === undefined)
  const rowsOf = async (broker: string): Promise<readonly VhostRow[]> => {
    try {
      return (await ask({ broker, skip: 0, from: bare.find((row) => row.broker === broker)?.vhost })).items
    } catch (error) {
      context.warn(`the figures of the virtual hosts on ${broker} are missing: ${messageOf(error)}`)
      return []
    }
  }
  const keyOf = ({ broker, vhost }: VhostRow): string => `${broker} ${vhost}`
  const full = (await Promise.all([...new Set(bare.map(({ broker }) => broker))].map(rowsOf))).flat()
  const byKey = new Map(full.map((row) => [keyOf(row), row]))
  return { items: items.map((row) => byKey.get(keyOf(row)) ?? row), total }
}
