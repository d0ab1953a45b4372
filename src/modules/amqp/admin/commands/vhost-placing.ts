import type { BrokerChoice } from '../../../../admin/cluster/cluster.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { hostsEntry } from './host-calls.ts'
import { masterOf, ownerOf, placeOf } from './host-place.ts'

interface Placing {
  /** The broker to ask. */
  readonly broker: string
  /** The chosen group, if it is in a catalogue. */
  readonly group?: string
}

/**
 * In a catalogue, any broker creates and deletes the hosts of all groups, also of one that is down.
 * @param mayMove whether to ask the present group of the host instead, if another one is chosen
 */
export async function placing(
  context: VerbContext,
  { broker, cluster, vhost }: BrokerChoice & { readonly vhost: string },
  mayMove: boolean,
): Promise<Placing> {
  const chosen = broker && (broker.includes(':') ? broker : await masterOf(context.cluster, broker))
  const entry = chosen ?? (await hostsEntry(context, { cluster }))
  if (broker === undefined) return { broker: entry }
  const { elsewhere, ownGroup } = await placeOf(context.cluster, entry, vhost)
  if (ownGroup === undefined) return { broker }
  const group = chosen ? ownGroup : broker
  const isMove = mayMove && elsewhere !== undefined && elsewhere !== group
  return { broker: isMove ? await ownerOf(context.cluster, vhost, elsewhere) : entry, group }
}
