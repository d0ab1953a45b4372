import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import type { NameKind } from '../../protocol/model/dialect.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import type { NameTranslator } from '../dialects/name-translator.ts'
import type { VerbContext } from '../verb.ts'
import { fetchAcl } from './acl-file.ts'
import { fetchBrokerContents, type TopicsAndGroups } from './broker-contents.ts'
import { type ByName, entryOf, sortedTable } from './file-entries.ts'
import { fetchModuleParts, missingPaths } from './module-parts.ts'

/** The content of a cluster file: entries by section and name. */
type ExportedParts = ByName<ByName<object>>

/** @throws ClientError */
export async function exportedParts(cluster: Cluster, address: string): Promise<ExportedParts> {
  return { ...(await fetchBrokerContents(cluster, address)).created, ...(await fetchAcl(cluster, address)) }
}

/** Returns the parts with the names that users know in place of stored aliases. `apply` reads both forms. */
export async function partsWithoutAliases(
  spelling: NameTranslator,
  parts: ExportedParts,
): Promise<ExportedParts> {
  const { topics = {}, groups = {} } = parts as Partial<TopicsAndGroups>
  await spelling.loadFor('topic', Object.keys(topics))
  await spelling.loadFor('group', Object.keys(groups))
  const renamed = <Entry>(
    kind: NameKind,
    entries: ByName<Entry>,
    shown = (entry: Entry): Entry => entry,
  ): ByName<Entry> =>
    sortedTable(
      Object.entries(entries).map(([name, entry]) => [spelling.shownName(kind, name), shown(entry)]),
    )
  return {
    ...parts,
    topics: renamed('topic', topics),
    groups: renamed('group', groups, (group) => ({
      ...group,
      unreadable: group.unreadable.map((topic) => spelling.shownName('topic', topic)),
      modes: renamed('topic', group.modes),
    })),
  }
}

/** Describes in a sentence how a broker's contents differ from the exported ones. Undefined if they are equal. */
export async function differenceOf(
  { context, cluster }: { readonly context: VerbContext; readonly cluster: Cluster },
  { address, brokerName }: BrokerAddress,
  exported: { readonly own: ExportedParts; readonly ofModules: object },
): Promise<string | undefined> {
  try {
    const ofModules = await fetchModuleParts(context, { broker: address })
    const found = [
      ...differences(exported.own, await exportedParts(cluster, address)),
      ...missingPaths(ofModules, exported.ofModules, '').map((path) => `has other entries in ${path}`),
    ]
    return found.length === 0 ? undefined : `${brokerName} ${firstFew(found).join(', ')}.`
  } catch (error) {
    if (error instanceof ClientError) return `${brokerName} could not be compared: ${error.message}.`
    throw error
  }
}

function differences(exported: ExportedParts, other: ExportedParts): string[] {
  return Object.keys({ ...exported, ...other }).flatMap((part) =>
    Object.keys({ ...other[part], ...exported[part] }).flatMap((name) => {
      const [here, there] = [entryOf(exported[part], name), entryOf(other[part], name)]
      if (!here) return [`also has ${part}.${name}`]
      if (!there) return [`lacks ${part}.${name}`]
      return JSON.stringify(here) === JSON.stringify(there) ? [] : [`has other values in ${part}.${name}`]
    }),
  )
}
