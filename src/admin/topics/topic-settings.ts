import { TOPIC_RULES } from '../../base/release.ts'
import { nearestName } from '../../base/written/nearest-name.ts'
import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import { permissionText } from '../../protocol/model/permission.ts'
import { REMOTE_STORAGE } from '../../protocol/model/remote-storage.ts'
import { encodeTopicConfigList, type TopicConfig } from '../../protocol/model/topic-config.ts'
import { topicAt } from '../cluster/broker-tables.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { statusAt } from '../cluster/refused-brokers.ts'
import { partitionsAt } from '../cluster/topic-partitions.ts'
import { propertyPairs } from '../formats/message-fields.ts'
import { JsonOnly, type Row, type VerbContext } from '../verb.ts'

/** A new value for a protocol-specific topic setting. An empty value restores the default. */
interface SettingChange {
  readonly dialect: Dialect
  readonly name: string
  readonly value: string
}

/**
 * Lists a topic's settings under the names that `ternmq diff` uses.
 * @param offered dialects whose common settings are listed even if unset
 */
export function settingRows(
  config: TopicConfig,
  dialects: readonly Dialect[],
  offered: readonly Dialect[],
): Row[] {
  const rows: Row[] = [
    { setting: 'readQueues', value: String(config.readQueueNums) },
    { setting: 'writeQueues', value: String(config.writeQueueNums) },
    { setting: 'perm', value: permissionText(config.perm) },
    { setting: 'order', value: String(config.order) },
  ]
  for (const dialect of dialects) {
    const { changes, of, prefix } = dialect.topicSettings ?? {}
    const values = of?.(config)
    if (!values) continue
    const usual = changes && offered.includes(dialect) ? changes.usual : []
    for (const name of [...new Set([...values.keys(), ...usual])].sort())
      rows.push({
        setting: `${prefix}.${name}`,
        value: values.get(name),
        ...noteCell(dialect, name, values.get(name)),
        ...(changes && { config: new JsonOnly(name) }),
      })
  }
  return rows
}

function noteCell({ topicSettings }: Dialect, name: string, value: string | undefined): { note?: string } {
  const note = value && topicSettings?.caveatOf?.(name, value)
  return note ? { note } : {}
}

/** Warns once about each changed topic setting that the broker stores but does not fully implement. */
export function warnOfUnhonouredSettings({ warn }: VerbContext, changes: readonly SettingChange[]): void {
  const sentences = changes.flatMap(({ dialect, name, value }) => {
    const { note } = noteCell(dialect, name, value)
    return note ? `${name} ${note}.` : []
  })
  for (const sentence of new Set(sentences)) warn(sentence)
}

/** Extracts the setting changes from a cluster file's topic entry, where each protocol has its own prefix. */
export function entryChanges(
  dialects: readonly Dialect[],
  { before, now }: { readonly before: object | undefined; readonly now: object | undefined },
): SettingChange[] {
  return dialects.flatMap((dialect) => {
    const valuesOf = (entry: object = {}): Record<string, string> =>
      Reflect.get(entry, dialect.topicSettings?.prefix ?? '') ?? {}
    return Object.entries(valuesOf(now))
      .filter(([name, value]) => value !== valuesOf(before)[name])
      .map(([name, value]) => ({ dialect, name, value }))
  })
}

/**
 * @param config comma-separated `name=value` pairs. A name may have its protocol prefix
 * @throws MqError invalidParameter
 */
export function settingChanges(dialects: readonly Dialect[], config: string | undefined): SettingChange[] {
  if (!config) return []
  const all = dialects.flatMap((dialect) =>
    (dialect.topicSettings?.changes?.names ?? []).map((name) => ({ dialect, name })),
  )
  return propertyPairs('--config', config).map(([given, value]) => {
    const found = all.find(({ dialect, name }) =>
      [name, `${dialect.topicSettings?.prefix}.${name}`].includes(given),
    )
    if (!found) {
      const meant = nearestName(
        given,
        all.map(({ name }) => name),
      )
      throw new ClientError(
        'invalidParameter',
        `Topics have no setting "${given.slice(0, 100)}".${meant ? ` Did you mean ${meant}?` : ''}`,
      )
    }
    if (value !== '') found.dialect.topicSettings?.changes?.check(found.name, value)
    return { ...found, value }
  })
}

/**
 * Changes settings of an existing topic. Its other settings stay.
 * @throws ClientError topicNotExist, notSupported
 */
export async function changeSettings(
  cluster: Cluster,
  { address, brokerName }: BrokerAddress,
  topic: string,
  changes: readonly SettingChange[],
): Promise<void> {
  if (changes.length === 0) return
  const found = await topicAt(cluster, address, topic, { withKafka: true })
  if (!found) throw new ClientError('topicNotExist', `topic ${topic} does not exist on ${brokerName}`)
  // Start with no attributes, because an update request lists only the attributes that change.
  const config: TopicConfig = { ...found.config, attributes: new Map() }
  for (const { dialect, name, value } of changes) {
    const present = dialect.topicSettings?.of(config)
    if (!present)
      throw new ClientError(
        'notSupported',
        `${brokerName} has topic ${topic} now, but does not support ${dialect.title} settings such as ${name}`,
      )
    const values = new Map(present).set(name, value)
    if (value === '') values.delete(name)
    Object.assign(config, dialect.topicSettings?.changes?.replacing(values))
  }
  const namedSettings = changes.map(({ name }) => name).join(',')
  await cluster.broker(
    address,
    RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
    { namedSettings },
    encodeTopicConfigList([config]),
  )
}

/** Warns if a broker has stored `remote.storage.enable=false`, but would still upload the topic. */
export async function warnIfStillUploaded(
  { cluster, warn }: VerbContext,
  changes: readonly SettingChange[],
  masters: readonly BrokerAddress[],
): Promise<void> {
  if (!changes.some(({ name, value }) => name === REMOTE_STORAGE && value.toLowerCase() === 'false')) return
  for (const { address, brokerName } of masters)
    if (((await statusAt(cluster, address))?.self.features?.level ?? Number.NaN) < TOPIC_RULES.level)
      warn(
        `${REMOTE_STORAGE}=false has no effect on ${brokerName}, which is below feature level ${TOPIC_RULES.level}. Run ternmq cluster upgrade, and set it again.`,
      )
}

/** Warns if a topic seems meant for a protocol, such as Kafka, whose clients cannot use it across these brokers. */
export async function warnIfSpread(
  { cluster, spelling, warn }: VerbContext,
  { changes, topic }: { readonly topic: string; readonly changes: readonly SettingChange[] },
  brokers: readonly object[],
  address: string | undefined,
): Promise<void> {
  const dialect = changes[0]?.dialect ?? spelling.dialectOf('topic', spelling.cachedShownName(topic))
  if (
    dialect?.numbersPartitions &&
    brokers.length > 1 &&
    !(address && (await partitionsAt(cluster, address, topic)))
  )
    warn(`${dialect.title} clients cannot use a topic that is on several brokers. Create it with --broker.`)
}
