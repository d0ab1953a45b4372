import type { BrokerChoice } from '../../../../admin/cluster/cluster.ts'
import { isUnsupportedRequest } from '../../../../admin/cluster/unsupported-request.ts'
import type { ModuleChange } from '../../../../admin/cluster-file/change.ts'
import type { ClusterContext, ModuleParts, VerbContext } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { pushAll } from '../../../../base/lists.ts'
import { RECOVERED_PREFIX } from '../../../../broker/queues/engine-run.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'
import type { DelayCount } from '../../../../protocol/body/pending-messages.ts'
import { DEFAULT_VHOST } from '../../../../protocol/catalogue/vhosts.ts'
import { publicStreamTopicOf } from '../../../../protocol/model/names.ts'
import { virtualTopicOf } from '../../model/jms-message/destination.ts'
import { DEFAULT_DEAD_LETTER_QUEUE } from '../../model/rules/jms-rules.ts'
import { type DefinitionEntry, ENTRY_KINDS } from '../../model/types/definition-entry.ts'
import { TOPIC_EXCHANGE } from '../../model/types/definitions.ts'
import { isEqual, type Table } from '../../model/types/table.ts'
import { DEFAULT_EXCHANGE, type QueueReport, type VhostPage } from '../../model/types/vhost-reports.ts'
import { amqpCalls } from '../calls.ts'
import { allPages } from '../commands/all-pages.ts'
import { hostsAddress, hostsEntry } from '../commands/vhost-calls.ts'
import { vhostMasterOf } from '../commands/vhost-location.ts'
import { delayedCountsAt } from '../delayed-counts.ts'
import { completed, type FileEntry, filePartsOf, keyOf, readEntries } from './file-entries.ts'

type DefinitionsPage = VhostPage<DefinitionEntry> & {
  readonly brokerName: string
  /** The other groups of the catalogue that have virtual hosts, each with one of them. */
  readonly groups: readonly { readonly group: string; readonly vhost: string }[]
}

type HeldEntry = DefinitionEntry & { readonly brokerName: string }

const USER_KINDS = ['topic permission', 'permission', 'tags']

export const vhostParts: ModuleParts<'vhosts' | 'userTags'> = {
  keys: ['vhosts', 'userTags'],

  async fetch({ cluster, dialects }, choice) {
    const context = { cluster, dialects, warn: () => undefined }
    const address = await hostsEntry(context, choice)
    try {
      const entries = [...(await fetchEntries(context, address, choice)).values()]
      const { limitsOf, grantsOf, skipUsers } = choice
      const isWanted = ({ kind, name }: DefinitionEntry): boolean =>
        limitsOf || grantsOf
          ? USER_KINDS.includes(kind) &&
            (kind === 'topic permission' ? limitsOf : grantsOf)?.has(name) === true
          : !(skipUsers && USER_KINDS.includes(kind))
      return filePartsOf(entries.filter(isWanted))
    } catch (error) {
      const isOld = isUnsupportedRequest(error)
      if (!isOld && !(error instanceof MqError && error.kind === 'noPermission')) throw error
      if (!(await hasQueues(context, address))) return {}
      if (!isOld) throw error
      throw new MqError('notSupported', 'the broker is older than 0.13.0. Use ternmq definitions export')
    }
  },

  async plan(context, input, { userTags, vhosts }) {
    const wanted = new Map<string, FileEntry>()
    for (const entry of readEntries(vhosts, userTags)) {
      if (wanted.has(keyOf(entry))) throw entry.entry.error('is given twice')
      wanted.set(keyOf(entry), entry)
    }
    const address = await hostsEntry(context, input)
    const held = await fetchEntries(context, address, input)
    const changeOf = changeMaker(context, input, held)
    const puts = [...wanted].flatMap(([key, given]) => {
      const before = held.get(key)?.fields
      const now = checkedFields(given, before)
      const isEmptyTags = !before && given.kind === 'tags' && isEqual(now.tags, [])
      return isEqual(before, now) || isEmptyTags ? [] : [{ ...given, before, now }]
    })
    const named = vhosts.table()
    // The caller keeps its own rights, and `/` cannot be deleted.
    const isPruned = (entry: HeldEntry): boolean => {
      const { kind, name, vhost } = entry
      const staysHost = vhost === DEFAULT_VHOST || named.has(vhost)
      if (staysHost && (kind === 'vhost' || isAutomatic(entry))) return false
      return (
        (kind === 'tags' ? userTags : vhosts).given !== undefined &&
        !(USER_KINDS.includes(kind) && name === context.user)
      )
    }
    const deletions = [...held].flatMap(([key, entry]) =>
      input.prune && !wanted.has(key) && isPruned(entry)
        ? [{ ...entry, before: entry.fields, now: undefined }]
        : [],
    )
    const kept = deletions.find(({ fields, kind }) => kind === 'vhost' && fields.protected_from_deletion)
    if (kept) throw vhosts.error(`lacks ${kept.vhost}, which is protected from deletion`)
    const byKind = (one: DefinitionEntry, other: DefinitionEntry): number =>
      ENTRY_KINDS.indexOf(one.kind) - ENTRY_KINDS.indexOf(other.kind)
    return [...puts.sort(byKind), ...deletions.sort(byKind).reverse()].map(changeOf)
  },
}

/** Returns the entries by `keyOf`. Without a chosen broker, these are the entries of all groups of the catalogue. */
async function fetchEntries(
  { cluster }: ClusterContext,
  first: string,
  choice: BrokerChoice,
): Promise<Map<string, HeldEntry>> {
  const entries = new Map<string, HeldEntry>()
  const addresses = [first]
  for (const address of addresses) {
    const { brokerName, groups, items } = await allPages<DefinitionsPage>(
      cluster,
      address,
      amqpCalls.TERN_LIST_DEFINITIONS,
    )
    const delayed = await delayedCountsAt(cluster, address)
    for (const item of items) {
      const messages = item.messages ?? delayed.find((each) => isDelayedBy(each, item))?.pending ?? 0
      entries.set(keyOf(item), { ...item, fields: completed(item.kind, item.fields), brokerName, messages })
    }
    if (address === first && choice.broker === undefined)
      pushAll(
        addresses,
        await Promise.all(groups.map(({ group, vhost }) => vhostMasterOf(cluster, vhost, group))),
      )
  }
  return entries
}

async function hasQueues({ cluster }: ClusterContext, address: string): Promise<boolean> {
  try {
    const { body } = await cluster.broker(address, amqpCalls.TERN_REPORT_QUEUES)
    return decodeJsonReport<QueueReport>(body).queueCount > 0
  } catch (error) {
    if (isUnsupportedRequest(error)) return false
    throw error
  }
}

/** Scheduled messages wait at the default exchange, and so go with their virtual host. */
function isDelayedBy({ exchange, vhost }: DelayCount, entry: DefinitionEntry): boolean {
  const name = entry.kind === 'vhost' ? DEFAULT_EXCHANGE : entry.kind === 'exchange' && entry.name
  return vhost === entry.vhost && exchange === name
}

/** Whether the broker has created a queue or binding for its clients, such as that of a JMS subscription. */
function isAutomatic({ fields, kind, name }: DefinitionEntry): boolean {
  const isBinding = kind === 'binding' && fields.destination_type === 'queue'
  if (!isBinding && kind !== 'queue') return false
  const queue = isBinding ? String(fields.destination) : name
  if (isBinding && fields.source === TOPIC_EXCHANGE && virtualTopicOf(queue)) return true
  return queue.startsWith('jms.') || queue.startsWith(RECOVERED_PREFIX) || queue === DEFAULT_DEAD_LETTER_QUEUE
}

function checkedFields({ entry, fields, kind }: FileEntry, before: Table | undefined): Table {
  const now = completed(kind, fields, before)
  const missing = Object.keys(now).find((key) => now[key] === null)
  if (missing) throw entry.error(`needs ${missing}`)
  const changed = before && Object.keys(now).find((key) => !isEqual(now[key], before[key]))
  if (changed && (kind === 'queue' || kind === 'exchange'))
    throw entry.error(
      `exists with another value of ${changed}, which cannot be changed. Use a policy, or delete the ${kind} first`,
    )
  return now
}

type Difference = DefinitionEntry & Partial<FileEntry> & Record<'before' | 'now', Table | undefined>

function changeMaker(
  context: VerbContext,
  choice: BrokerChoice,
  held: ReadonlyMap<string, HeldEntry>,
): (difference: Difference) => ModuleChange {
  const groups = new Map([...held.values()].map(({ brokerName, vhost }) => [vhost, brokerName]))
  const addresses = new Map<string, Promise<string>>()
  const addressOf = (vhost: string): Promise<string> => {
    const address = addresses.get(vhost) ?? hostsAddress(context, { ...choice, vhost })
    addresses.set(vhost, address)
    return address
  }
  return ({ before, entry, kind, messages, name, now, vhost }) => {
    const fields = now ?? before ?? {}
    const code = now ? amqpCalls.TERN_PUT_DEFINITION : amqpCalls.TERN_DELETE_DEFINITION
    const isPublicStream = kind === 'queue' && now?.type === 'stream' && vhost === DEFAULT_VHOST
    return {
      change: now ? (before ? 'change' : 'create') : 'delete',
      what: kind,
      name: titleOf({ kind, vhost, name, fields }),
      brokerName: groups.get(vhost) ?? '-',
      ...{ before, now, entry, messages },
      streamTopic: isPublicStream ? publicStreamTopicOf(name) : undefined,
      async apply() {
        // Any group of a catalogue can create a virtual host. Its group is known only afterwards.
        const address = await (kind === 'vhost'
          ? hostsAddress(context, { ...choice, vhost })
          : addressOf(vhost || DEFAULT_VHOST))
        await context.cluster.broker(address, code, { kind, vhost, name, fields: JSON.stringify(fields) })
      },
    }
  }
}

function titleOf({ fields, kind, name, vhost }: DefinitionEntry): string {
  if (kind === 'vhost') return vhost
  const title = kind === 'binding' ? `${fields.source} → ${fields.destination} (${fields.routing_key})` : name
  return vhost === '' || vhost === DEFAULT_VHOST ? title : `${title} in ${vhost}`
}
