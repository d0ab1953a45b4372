import type { BrokerAddress } from '../../../../admin/cluster/cluster.ts'
import { mapConcurrently, splitIntoRequests } from '../../../../admin/cluster/many-requests.ts'
import type { BrokerContents } from '../../../../admin/cluster-file/broker-contents.ts'
import { putTopicsOfGroup } from '../../../../admin/cluster-file/broker-plan.ts'
import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import { type FileGroup, groupOfEntry } from '../../../../admin/cluster-file/group-entry.ts'
import {
  type FileTopic,
  kafkaSettingsDiffer,
  topicEntry,
  topicOfEntry,
} from '../../../../admin/cluster-file/topic-entry.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { groupOfTopic, PUBLIC_STREAM_PREFIX } from '../../../../protocol/model/names.ts'
import { REMOTE_STORAGE } from '../../../../protocol/model/remote-storage.ts'
import { RESERVE_TIME } from '../../../../protocol/model/reserve-time.ts'
import {
  encodeSubscriptionGroupList,
  type SubscriptionGroupConfig,
} from '../../../../protocol/model/subscription-group-config.ts'
import { encodeTopicConfigList, type TopicConfig } from '../../../../protocol/model/topic-config.ts'
import { attemptOrReport, type ImportJob, isRefused } from './import-job.ts'

/** A master of the target cluster, with its topic and group tables. */
export interface TargetTables {
  readonly broker: BrokerAddress
  readonly held: BrokerContents
}

/** A request that takes a list of topics or groups. */
interface ListRequest<Config> {
  readonly what: 'topic' | 'group'
  readonly code: number
  /** Code of the request that only validates the list, for a dry run. */
  readonly checkCode: number
  readonly encode: (configs: readonly Config[]) => Buffer
  readonly nameOf: (config: Config) => string
}

const TOPIC_LIST_REQUEST: ListRequest<TopicConfig> = {
  what: 'topic',
  code: RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  checkCode: RequestCode.TERN_CHECK_TOPIC_LIST,
  encode: encodeTopicConfigList,
  nameOf: ({ topicName }) => topicName,
}

const GROUP_LIST_REQUEST: ListRequest<SubscriptionGroupConfig> = {
  what: 'group',
  code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
  checkCode: RequestCode.TERN_CHECK_GROUP_LIST,
  encode: encodeSubscriptionGroupList,
  nameOf: ({ groupName }) => groupName,
}

/** Names of the topics or groups that a broker has created, and of those that it has refused. */
interface PutResult {
  readonly created: readonly string[]
  readonly refused: readonly string[]
}

/** Creates the topics that a broker lacks, and adds missing queues to existing topics. */
export async function importTopics(
  job: ImportJob,
  target: TargetTables,
  wanted: readonly TopicConfig[],
): Promise<PutResult> {
  const { held } = target
  const changes = wanted.flatMap((config) => {
    const { topicName: name } = config
    const now = entryOf(held.topics, name)
    const entry = fittedToStream(job, name, [topicEntry(config), now])
    reportKafkaDifference(job, held, name, [entry, now])
    if (!now) warnOfLimits(job, name, entry)
    else if (isRemoteStorageOff(entry) && !isRemoteStorageOff(now))
      job.context.warn(
        `${name} has ${REMOTE_STORAGE}=false only at the source. A target with a bucket uploads its messages.`,
      )
    if (!now || held.isSystem(name)) return [topicOfEntry(name, entry, undefined)]
    const isSmall = now.readQueues < entry.readQueues || now.writeQueues < entry.writeQueues
    const readQueues = Math.max(now.readQueues, entry.readQueues)
    const kept = { ...now, readQueues, writeQueues: Math.max(now.writeQueues, entry.writeQueues) }
    // Do not report different topic permissions, because operators change them at the source to stop producers.
    if (groupOfTopic(name) === undefined)
      reportDifference(job, 'topic', name, [{ ...entry, readQueues, perm: now.perm, kafka: now.kafka }, kept])
    return isSmall ? [topicOfEntry(name, kept, now)] : []
  })
  const { created, refused } = await putAll(job, target, TOPIC_LIST_REQUEST, changes)
  return { created: created.filter((name) => !held.configs.has(name)), refused }
}

/** Creates the groups that a broker lacks, and adds missing read bans and pull/pop modes. */
export async function importGroups(
  job: ImportJob,
  target: TargetTables,
  wanted: ReadonlyMap<string, FileGroup>,
): Promise<PutResult> {
  const { broker, held } = target
  const missing = [...wanted].filter(([name]) => !entryOf(held.groups, name))
  const put = await putAll(
    job,
    target,
    GROUP_LIST_REQUEST,
    missing.map(([name, entry]) => groupOfEntry(name, entry, undefined)),
  )
  const refused = new Set(put.refused)
  await mapConcurrently(
    [...wanted].filter(([name]) => !refused.has(name)),
    async ([group, entry]) => {
      const now = entryOf(held.groups, group)
      if (now)
        reportDifference(job, 'group', group, [
          { ...entry, unreadable: now.unreadable, modes: now.modes },
          now,
        ])
      if (job.options.dryRun) return
      const unreadable = [...entry.unreadable, ...(now?.unreadable ?? [])]
      const both = { ...entry, unreadable, modes: { ...entry.modes, ...now?.modes } }
      await attemptOrReport(job, { what: 'group', name: group }, () =>
        putTopicsOfGroup(job.context.cluster, broker.address, { group, wanted: both, now }),
      )
    },
  )
  return put
}

/** The topic of a stream takes no further write queues, but the source's messages still fit into further read queues. */
function fittedToStream(
  { context }: ImportJob,
  topic: string,
  [entry, now]: readonly [FileTopic, FileTopic | undefined],
): FileTopic {
  if (!topic.startsWith(PUBLIC_STREAM_PREFIX) || !now || now.writeQueues > 1 || entry.writeQueues <= 1)
    return entry
  if (now.readQueues < entry.readQueues)
    context.warn(
      `${topic} has ${entry.readQueues} queues at the source. All are copied, but its stream reads only the first, and producers can send only to that.`,
    )
  return { ...entry, writeQueues: 1 }
}

function isRemoteStorageOff({ kafka }: FileTopic): boolean {
  return kafka?.[REMOTE_STORAGE]?.toLowerCase() === 'false'
}

/** Warns that the target will enforce retention limits which RocketMQ and TernMQ before 0.12.0 only store. */
function warnOfLimits({ context }: ImportJob, topic: string, { attributes, kafka }: FileTopic): void {
  const limits = Object.entries({
    [RESERVE_TIME]: attributes[RESERVE_TIME],
    'retention.bytes': kafka?.['retention.bytes'],
  })
  for (const [name, value] of limits)
    if (Number(value) > 0)
      context.warn(
        `${topic} has ${name}=${value}. The target deletes messages beyond that, also if the source does not.`,
      )
}

/** Reports differing Kafka topic settings. They control retention, so imported records could be lost. */
function reportKafkaDifference(
  { report }: ImportJob,
  { knowsKafka }: BrokerContents,
  topic: string,
  [entry, now]: readonly [FileTopic, FileTopic | undefined],
): void {
  const leave = (reason: string): void =>
    report.addSkipped({ what: 'topic', name: `${topic} (Kafka's settings)`, reason })
  const textOf = ({ kafka = {} }: FileTopic): string =>
    Object.entries(kafka)
      .map((pair) => pair.join('='))
      .join(' ') || 'none'
  if (entry.kafka && !knowsKafka)
    leave(
      `The target is an earlier TernMQ, which lacks ${textOf(entry)}: the records expire with its log files. Update it, and set these with ternmq apply.`,
    )
  else if (entry.kafka && now && kafkaSettingsDiffer(entry, now))
    leave(
      `The source has ${textOf(entry)}. The topic exists at the target, and keeps its own: ${textOf(now)}. Change them with ternmq apply or kafka-configs.sh before records expire there.`,
    )
}

function reportDifference<Entry extends object>(
  { report }: ImportJob,
  what: 'topic' | 'group',
  name: string,
  [wanted, kept]: readonly [Entry, Entry],
): void {
  const fields = (Object.keys(wanted) as (keyof Entry & string)[]).filter(
    (field) => JSON.stringify(wanted[field]) !== JSON.stringify(kept[field]),
  )
  if (fields.length === 0) return
  const order = fields.includes('writeQueues' as keyof Entry & string) ? ', so keys move to other queues' : ''
  const reason = `It exists at the target, and keeps its other ${fields.join(', ')}${order}. ternmq ${what} create changes that.`
  report.addSkipped({ what, name, reason })
}

/** Creates or updates entries in batches. If a batch is refused, retries one by one to find the bad entry. */
async function putAll<Config>(
  job: ImportJob,
  { broker }: TargetTables,
  { what, code, checkCode, encode, nameOf }: ListRequest<Config>,
  configs: readonly Config[],
): Promise<PutResult> {
  const put = (list: readonly Config[]): Promise<unknown> =>
    job.context.cluster.broker(broker.address, job.options.dryRun ? checkCode : code, {}, encode(list))
  const refused = new Set<string>()
  for (const part of splitIntoRequests(configs, encode))
    try {
      await put(part)
    } catch (error) {
      if (!isRefused(error)) throw error
      for (const config of part)
        if (!(await attemptOrReport(job, { what, name: nameOf(config) }, () => put([config]))))
          refused.add(nameOf(config))
    }
  return { created: configs.map(nameOf).filter((name) => !refused.has(name)), refused: [...refused] }
}
