import type { BrokerChoice } from '../../../../admin/cluster/cluster.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { hostsEntry } from './vhost-calls.ts'
import { locateVhost, masterOf, vhostMasterOf } from './vhost-location.ts'

interface VhostRequestTarget {
  /** The broker that gets the request. */
  readonly broker: string
  /** The broker group that the user has chosen, if that group is in a catalogue. */
  readonly group?: string
}

/**
 * Picks the broker that gets a request to create or delete a virtual host. With a catalogue, any broker will do.
 * @param mayMove whether to pick the virtual host's current group if the user has chosen another group
 */
export async function chooseRequestTarget(
  context: VerbContext,
  { broker, cluster, vhost }: BrokerChoice & { readonly vhost: string },
  mayMove: boolean,
): Promise<VhostRequestTarget> {
  const chosen = broker && (broker.includes(':') ? broker : await masterOf(context.cluster, broker))
  const entry = chosen ?? (await hostsEntry(context, { cluster }))
  if (broker === undefined) return { broker: entry }
  const { elsewhere, ownGroup } = await locateVhost(context.cluster, entry, vhost)
  if (ownGroup === undefined) return { broker }
  const group = chosen ? ownGroup : broker
  const isMove = mayMove && elsewhere !== undefined && elsewhere !== group
  return { broker: isMove ? await vhostMasterOf(context.cluster, vhost, elsewhere) : entry, group }
}
