import { ClientError } from '../../client/client-error.ts'
import { decodeTopicList } from '../../protocol/body/topic-list.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import {
  encodeSubscriptionGroupList,
  type SubscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import {
  deleteRight,
  deleteUser,
  flatRights,
  heldAcl,
  partsOf,
  plainUsers,
  putRight,
  putUser,
} from '../cluster/acl-file.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import {
  type ClusterFile,
  clusterFileOf,
  clusterFileText,
  groupOfEntry,
  topicOfEntry,
  WantedCluster,
} from '../cluster/cluster-file.ts'
import { entryOf } from '../cluster/file-entries.ts'
import { groupsOfBroker } from '../cluster/group-progress.ts'
import { putTopics } from '../cluster/unread-queues.ts'
import { flag, required, text } from '../option.ts'
import { counted } from '../output/rows.ts'
import { done, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { choice, topicsOf } from './topic-verbs.ts'

const file = required('file', 'YAML file with topics, groups, users and permissions')

const exporting = verb('', 'export', {
  about: 'write the topics, groups, users and permissions of a broker as YAML, without secrets',
  options: { ...choice, file: text('file', 'write to this file instead of standard output') },
  mqadmin: {
    name: 'exportMetadata',
    flags: {
      'b,brokerAddr': 'broker',
      'c,clusterName': 'cluster',
      'f,filePath': 'file',
      't,topic': '',
      'g,subscriptionGroup': '',
      's,specialTopic': '',
    },
  },
  async run({ cluster, writeFile }, input) {
    const { address, brokerName } = await cluster.firstMaster(input)
    const { file: topicsAndGroups } = await held(cluster, address)
    const content = clusterFileText({ ...topicsAndGroups, ...(await heldAcl(cluster, address)) })
    if (input.file === undefined) return done(content.trimEnd())
    writeFile(input.file, content)
    return done(`Exported ${brokerName} to ${input.file}.`)
  },
})

const diff = verb('', 'diff', {
  about: 'show what applying a file would change',
  empty: 'No differences.',
  options: { file, prune: flag('also show what --prune would delete'), ...choice },
  positional: ['file'],
  async run(context, input) {
    return table(await changes(context, input, undefined), COLUMNS)
  },
})

const apply = verb('', 'apply', {
  about: 'change the topics, groups, users and permissions of brokers to those of a file',
  empty: 'No differences. Nothing was changed.',
  options: {
    file,
    prune: flag('delete everything that is not in the file'),
    dryRun: flag('only show the changes'),
    ...choice,
  },
  positional: ['file'],
  destroys: (input) => (input.prune && !input.dryRun ? input.file : undefined),
  effect: (input) => `This deletes all topics, groups, users and permissions that are not in ${input.file}.`,
  async run(context, input) {
    const notes: string[] = []
    const rows = await changes(context, input, input.dryRun ? undefined : notes)
    const end = input.dryRun ? 'Nothing was changed.' : `Applied ${counted(rows.length, 'change')}.`
    return table(rows, COLUMNS, [...notes, ...(rows.length > 0 ? [end] : [])].join('\n') || undefined)
  },
})

export const clusterFileVerbs: readonly Verb[] = [exporting, diff, apply]

const COLUMNS = ['broker', 'change', 'what', 'name', 'before', 'now']

/** Topics and groups of a broker, as the broker returns them and in the format of the file. */
interface Held {
  readonly topics: ReadonlyMap<string, TopicConfig>
  readonly groups: ReadonlyMap<string, SubscriptionGroupConfig>
  readonly file: ClusterFile
}

async function held(cluster: Cluster, address: string): Promise<Held> {
  const topics = await topicsOf(cluster, address)
  const groups = await groupsOfBroker(cluster, address)
  const { body } = await cluster.broker(address, RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER)
  const own = new Set(decodeTopicList(body).topics)
  const created = [...topics.values()].filter(({ topicName }) => !own.has(topicName))
  return { topics, groups, file: clusterFileOf(created, groups.values()) }
}

/**
 * Compares brokers with the file, and makes the changes.
 * @param notes receives notes for the user. Undefined: nothing is changed
 * @returns one row per change
 */
async function changes(
  { cluster, readFile }: VerbContext,
  input: {
    readonly file: string
    readonly prune: boolean
    readonly cluster?: string | undefined
    readonly broker?: string | undefined
  },
  notes: string[] | undefined,
): Promise<Row[]> {
  const isApplied = notes !== undefined
  const file = new WantedCluster(readFile(input.file))
  // a failed export leaves such a file
  if (input.prune && file.isEmpty)
    throw new ClientError(
      'invalidParameter',
      `${input.file} is empty. To delete everything, write topics: {} in it.`,
    )
  // a mistake in the file changes no broker
  const plans: { broker: BrokerAddress; now: Held; acl: Acl | undefined; wanted: ClusterFile }[] = []
  for (const broker of await cluster.masters(input)) {
    const now = await held(cluster, broker.address)
    const acl = file.hasAcl ? await requireAcl(cluster, broker) : undefined
    plans.push({ broker, now, acl, wanted: file.of({ ...now.file, ...acl }) })
  }
  const rows: Row[] = []
  for (const { acl, broker, now, wanted } of plans) {
    const topics = compared('topic', now.file.topics, wanted.topics, input.prune)
    const groups = compared('group', now.file.groups, wanted.groups, input.prune)
    const ofAcl = acl
      ? await aclChanges(cluster, broker, { now: acl, wanted, prune: input.prune, isApplied })
      : []
    notes?.push(...keptPasswords(broker, acl, wanted))
    notes?.push(...(await applyTo(cluster, broker, { now, wanted, changed: [...topics, ...groups] })))
    for (const row of [...topics, ...groups, ...ofAcl]) rows.push({ broker: broker.brokerName, ...row })
  }
  return rows
}

/** A difference between a broker and the file. */
interface Change extends Row {
  readonly change: 'create' | 'change' | 'delete'
  readonly what: 'topic' | 'group' | 'user' | 'right'
  readonly name: string
}

function compared(
  what: Change['what'],
  now: Readonly<Record<string, unknown>>,
  wanted: Readonly<Record<string, unknown>>,
  prune: boolean,
): Change[] {
  const made = Object.entries(wanted).flatMap(([name, entry]): Change[] => {
    const [before, after] = [JSON.stringify(entryOf(now, name)), JSON.stringify(entry)]
    if (before === after) return []
    return [{ change: before === undefined ? 'create' : 'change', what, name, before, now: after }]
  })
  const gone = Object.entries(now).filter(([name]) => prune && !Object.hasOwn(wanted, name))
  return [
    ...made,
    ...gone.map(([name, entry]): Change => ({ change: 'delete', what, name, before: JSON.stringify(entry) })),
  ]
}

type Acl = NonNullable<Awaited<ReturnType<typeof heldAcl>>>

async function requireAcl(cluster: Cluster, { address, brokerName }: BrokerAddress): Promise<Acl> {
  const acl = await heldAcl(cluster, address)
  if (acl) return acl
  throw new ClientError(
    'notSupported',
    `${brokerName} has no users and permissions: set authenticationEnabled and authorizationEnabled on it`,
  )
}

/** Brokers do not return passwords, so those of the file cannot be compared. */
function keptPasswords(
  { brokerName }: BrokerAddress,
  now: Acl | undefined,
  { users = {} }: ClusterFile,
): string[] {
  const names = Object.keys(users).filter((name) => users[name]?.password && entryOf(now?.users, name))
  if (names.length === 0) return []
  return [
    `Passwords of existing users on ${brokerName} were not compared or changed: ${names.join(', ')}. To change one, run ternmq acl update-user.`,
  ]
}

/** Compares users and permissions, and makes the changes. */
async function aclChanges(
  cluster: Cluster,
  { address }: BrokerAddress,
  { now, wanted, prune, isApplied }: { now: Acl; wanted: ClusterFile; prune: boolean; isApplied: boolean },
): Promise<Change[]> {
  const { users, rights } = wanted
  const wantedRights = rights && flatRights(rights)
  const ofUsers = users ? compared('user', plainUsers(now.users), plainUsers(users), prune) : []
  const ofRights = wantedRights ? compared('right', flatRights(now.rights), wantedRights, prune) : []
  if (!isApplied) return [...ofUsers, ...ofRights]
  // permissions require their user: users are created before them, and deleted after them
  await putUsers(cluster, address, users ?? {}, ofUsers)
  await applyRights(cluster, address, {
    rights: wantedRights ?? {},
    changed: ofRights,
    known: Object.keys(now.rights),
  })
  for (const { name, change } of ofUsers) if (change === 'delete') await deleteUser(cluster, address, name)
  return [...ofUsers, ...ofRights]
}

async function putUsers(
  cluster: Cluster,
  address: string,
  users: NonNullable<ClusterFile['users']>,
  changed: readonly Change[],
): Promise<void> {
  for (const { name: username, change } of changed) {
    const user = entryOf(users, username)
    if (user) await putUser(cluster, address, { username, user, isNew: change === 'create' })
  }
}

/** @param known subjects that have permissions already */
async function applyRights(
  cluster: Cluster,
  address: string,
  {
    rights,
    changed,
    known,
  }: { rights: ReturnType<typeof flatRights>; changed: readonly Change[]; known: Iterable<string> },
): Promise<void> {
  const subjects = new Set(known)
  for (const { name } of changed) {
    const right = rights[name]
    const [subject] = partsOf(name)
    if (right) await putRight(cluster, address, { name, right, isNew: !subjects.has(subject) })
    else await deleteRight(cluster, address, name)
    subjects.add(subject)
  }
}

/** @returns notes for the user */
async function applyTo(
  cluster: Cluster,
  broker: BrokerAddress,
  { now, wanted, changed }: { now: Held; wanted: ClusterFile; changed: readonly Change[] },
): Promise<string[]> {
  const { address } = broker
  const named = (what: Change['what']): string[] =>
    changed.filter((each) => each.what === what && each.change !== 'delete').map(({ name }) => name)
  const topics = named('topic').flatMap((name) => {
    const entry = wanted.topics[name]
    return entry ? [topicOfEntry(name, entry, now.topics.get(name))] : []
  })
  const groups = named('group').flatMap((name) => {
    const entry = wanted.groups[name]
    return entry ? [groupOfEntry(name, entry, now.groups.get(name))] : []
  })
  const notes = await putTopics(cluster, broker, { configs: topics, known: now.topics })
  if (groups.length > 0)
    await cluster.broker(
      address,
      RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
      {},
      encodeSubscriptionGroupList(groups),
    )
  for (const { what, name } of changed.filter(({ change }) => change === 'delete')) {
    if (what === 'topic') {
      await cluster.broker(address, RequestCode.DELETE_TOPIC_IN_BROKER, { topic: name })
      notes.push(...(await cluster.cleanNamesrvs([[RequestCode.DELETE_TOPIC_IN_NAMESRV, { topic: name }]])))
    } else
      await cluster.broker(address, RequestCode.DELETE_SUBSCRIPTIONGROUP, {
        groupName: name,
        cleanOffset: false,
      })
  }
  return notes
}
