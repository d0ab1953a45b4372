import { messageOf } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { decodeTopicList } from '../../protocol/body/topic-list.ts'
import { parseOrderTopicConf } from '../../protocol/body/topic-route-data.ts'
import { decodeTopicStats } from '../../protocol/body/topic-stats.ts'
import { DELETED_COUNT, RequestCode } from '../../protocol/frame/request-code.ts'
import { allocateAveragely } from '../../protocol/model/allocate-queues.ts'
import { Permission, permissionText } from '../../protocol/model/permission.ts'
import { encodeTopicConfigList } from '../../protocol/model/topic-config.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { topicAt, topicsOf, visibleNamesAt } from '../cluster/broker-tables.ts'
import { type Cluster, isForbidden } from '../cluster/cluster.ts'
import { checkInParts, mapConcurrently } from '../cluster/many-requests.ts'
import { deleteKey } from '../cluster/namesrv-keys.ts'
import { ScopedCluster } from '../cluster/scoped-cluster.ts'
import { partitionsAt } from '../cluster/topic-partitions.ts'
import { deletion } from '../deletion.ts'
import {
  flag,
  listOption,
  oneOf,
  optional,
  optionalBoolean,
  optionalInteger,
  permission,
  required,
  text,
} from '../option.ts'
import { byBrokerAndQueue, countText, namesOf, timeCells } from '../output/rows.ts'
import { topicLosses } from '../reports/losses.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { STORAGE_COLUMNS, storageOfAll, storageRows } from '../reports/topic-storage.ts'
import { mastersForTopic } from '../topics/kafka-topics.ts'
import { putTopicAt } from '../topics/put-topic.ts'
import {
  ensureQueueLists,
  ORDER_NAMESPACE,
  type OrderedTopic,
  orderedTopics,
  putQueueList,
  queueListOf,
} from '../topics/queue-lists.ts'
import { retentionConfig, retentionOptions } from '../topics/retention-options.ts'
import { refuseStaticQueues } from '../topics/static-mappings.ts'
import { routeOf, staleRouteNotes, topicPartOf } from '../topics/topic-part.ts'
import {
  changeSettings,
  settingChanges,
  settingRows,
  warnIfSpread,
  warnIfStillUploaded,
  warnOfUnhonouredSettings,
} from '../topics/topic-settings.ts'
import { putTopics } from '../topics/unread-queues.ts'
import { done, NothingDeletedError, type Row, table, type Verb, verb } from '../verb.ts'
import { brokerOptions, groupsOf, systemTopics } from './selection.ts'
import { checkRetriesDeleted } from './skipped-retries.ts'

const QUEUE_COUNT_RANGE = { min: 1, max: 65_536 }
const PERM_HELP = 'permissions. 4 or R: read, 2 or W: write, 6 or RW: both'

const createVerb = verb('topic', 'create', {
  about: 'create or change a topic',
  options: {
    topic: required('topic', 'name of the topic'),
    ...brokerOptions,
    spread: flag(
      'put the topic on all broker groups that take topics. More queues move the keys of an existing topic',
    ),
    queues: optionalInteger(QUEUE_COUNT_RANGE, 'queues per broker (default for a new topic: 8)'),
    readQueues: optionalInteger(QUEUE_COUNT_RANGE, 'queues that consumers read, if the number differs'),
    writeQueues: optionalInteger(
      { ...QUEUE_COUNT_RANGE, min: 0 },
      'queues that producers send to, if the number differs',
    ),
    perm: optional(permission(`${PERM_HELP} (default for a new topic: 6)`)),
    order: optionalBoolean('whether clients use a fixed list of queues, for ordered messages'),
    ...retentionOptions,
    attributes: listOption(',', 'attributes', 'attributes, such as +message.type=FIFO,-cleanup.policy'),
    config: listOption(
      ',',
      'name=value',
      "a protocol's settings, such as Kafka's cleanup.policy=compact. No value restores the default",
    ),
  },
  positional: ['topic'],
  mqadmin: {
    name: 'updateTopic',
    flags: {
      't,topic': 'topic',
      'b,brokerAddr': 'broker',
      'c,clusterName': 'cluster',
      'r,readQueueNums': 'readQueues',
      'w,writeQueueNums': 'writeQueues',
      'p,perm': 'perm',
      'o,order': 'order',
      'a,attributes': 'attributes',
      'u,unit': '',
      's,hasUnitSub': '',
    },
  },
  api: { changes: true, record: 'ChangedTopic', present: { words: 'topic summary' } },
  mcp: {
    about:
      'Creates a topic, or changes it. Settings that you leave out stay. A lower retention deletes messages.',
  },
  async run(context, input) {
    const [{ dialects }, { topic }] = [context, input]
    if (input.spread && input.broker !== undefined)
      throw new ClientError('invalidParameter', 'Give --spread or --broker, not both.')
    const cluster = new ScopedCluster(context, input)
    const changes = settingChanges(dialects.all, input.config)
    const limits = settingChanges(dialects.all, retentionConfig(input))
    const { masters, notes } = await mastersForTopic(context, input)
    await refuseStaticQueues(cluster, masters, input)
    const ordered: OrderedTopic[] = []
    const before = await mapConcurrently(masters, ({ address }) => cluster.topicConfig(address, topic))
    const isNew = before.includes(undefined)
    for (const [index, master] of masters.entries()) {
      const isReached = cluster.hasReached(master)
      const put = await putTopicAt(cluster, master, input, before[index])
      pushAll(notes, put.notes)
      if (isReached) continue
      if (put.ordered) ordered.push(put.ordered)
      await changeSettings(cluster, master, topic, [...changes, ...limits])
    }
    const places = cluster.changedGroups(masters)
    warnOfUnhonouredSettings(context, changes)
    await warnIfStillUploaded(context, changes, masters)
    await warnIfSpread(context, { topic, changes }, places, masters[0]?.address)
    if (input.order === 'true') await putQueueList(cluster, topic, ordered)
    else pushAll(notes, await ensureQueueLists(cluster, ordered))
    const text = [`${isNew ? 'Created' : 'Changed'} topic ${topic} on ${namesOf(places)}.`, ...notes]
    return done(text, {
      topic,
      brokers: places.length,
      ...(notes.length > 0 && { notes: notes.join('; ') }),
    })
  },
})

const createManyVerb = verb('topic', 'create-many', {
  about: 'create or change the topics in a JSON file',
  options: {
    file: required(
      'file',
      'JSON list with the RocketMQ keys: topicName, readQueueNums, writeQueueNums, perm and more (docs/reference/files.md)',
    ),
    ...brokerOptions,
  },
  positional: ['file'],
  mqadmin: {
    name: 'updateTopicList',
    flags: { 'f,filename': 'file', 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' },
  },
  async run(context, input) {
    const cluster = new ScopedCluster(context, input)
    // Import the parser lazily, because loading it takes longer than most commands.
    const { readTopicList } = await import('../cluster-file/config-lists.ts')
    const configsFor = readTopicList(context.readFile(input.file))
    const count = configsFor(new Map()).length
    const ordered: OrderedTopic[] = []
    const masters = await cluster.masters(input)
    const notes: string[] = []
    const created = new Set<string>()
    const plans = await mapConcurrently(masters, async (master) => {
      const known = await topicsOf(cluster, master.address)
      const configs = configsFor(known)
      const isChecked = await checkInParts(configs, encodeTopicConfigList, (body) =>
        cluster.broker(master.address, RequestCode.TERN_CHECK_TOPIC_LIST, {}, body),
      )
      return { master, known, configs, isChecked }
    })
    for (const { configs, isChecked, known, master } of plans) {
      pushAll(ordered, orderedTopics(master, configs, known))
      for (const { topicName } of configs) if (!known.has(topicName)) created.add(topicName)
      pushAll(notes, await putTopics(cluster, master, { configs, known, isChecked }))
    }
    pushAll(notes, await ensureQueueLists(cluster, ordered))
    const changed = count - created.size
    const counts = [
      ...(created.size > 0 || changed === 0 ? [`${countText(created.size, 'topic')} created`] : []),
      ...(changed > 0 ? [`${countText(changed, 'topic')} changed`] : []),
    ]
    const text = [`${counts.join(', ')} on ${namesOf(cluster.changedGroups(masters))}.`, ...firstFew(notes)]
    return done(text, { topics: count, ...(notes.length > 0 && { notes: notes.join('; ') }) })
  },
})

function deletionText({
  broker,
  topic,
}: {
  readonly topic: string
  readonly broker?: string | undefined
}): string {
  return `This deletes topic ${topic} and its messages${broker === undefined ? '' : ` on ${broker}`}.`
}

const deleteVerb = deletion('topic', 'delete', {
  about: 'delete a topic with its messages, its route and its fixed queue list',
  options: { topic: required('topic', 'name of the topic'), ...brokerOptions },
  positional: ['topic'],
  destroys: ({ topic }) => topic,
  effect: deletionText,
  question: (context, input) => topicLosses(context, input, deletionText(input)),
  mqadmin: { name: 'deleteTopic', flags: { 't,topic': 'topic', 'c,clusterName': 'cluster' } },
  api: { changes: true, record: 'ChangedTopic', present: { words: 'topic summary' } },
  mcp: { about: 'Deletes a topic with all its messages. This cannot be undone.' },
  async run(context, { topic, cluster: name, broker }) {
    const { cluster } = context
    const masters = await cluster.masters({ cluster: name, broker })
    const part = broker === undefined ? undefined : await topicPartOf(cluster, topic, broker)
    const before = await mapConcurrently(masters, ({ address }) => cluster.topicConfig(address, topic))
    const scoped = new ScopedCluster(context, { broker })
    // Send the deletion to every master, not only the first: others may have the topic outside the catalogue.
    for (const { address } of masters)
      await scoped.broker(address, RequestCode.DELETE_TOPIC_IN_BROKER, { topic })
    const running = masters.filter((_, index) => before[index])
    await checkRetriesDeleted(cluster, running, topic)
    const having = scoped.changedGroups(running)
    const hadOnlyRoute = having.length === 0 && !part && (await routeOf(cluster, topic)) !== undefined
    const notes = part
      ? await staleRouteNotes(context, part)
      : await cluster.cleanNamesrvs([
          [RequestCode.DELETE_TOPIC_IN_NAMESRV, { topic, clusterName: name }],
          [RequestCode.DELETE_KV_CONFIG, { namespace: ORDER_NAMESPACE, key: topic }],
        ])
    if (hadOnlyRoute && !(await routeOf(cluster, topic)))
      return done(
        [`Removed the route of topic ${topic}, which does not exist on ${namesOf(masters)}.`, ...notes],
        { topic, brokers: 0 },
      )
    if (having.length === 0) {
      if (!part) for (const note of notes) context.warn(note)
      throw new NothingDeletedError('topicNotExist', `topic ${topic} does not exist on ${namesOf(masters)}`)
    }
    return done([`Deleted topic ${topic} on ${namesOf(having)}.`, ...notes], {
      topic,
      brokers: having.length,
      ...(notes.length > 0 && { notes: notes.join('; ') }),
    })
  },
})

const setPerm = verb('topic', 'perm', {
  about: 'change the permissions of a topic',
  options: {
    topic: required('topic', 'name of the topic'),
    perm: permission(PERM_HELP),
    ...brokerOptions,
  },
  positional: ['topic', 'perm'],
  mqadmin: {
    name: 'updateTopicPerm',
    flags: { 't,topic': 'topic', 'p,perm': 'perm', 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' },
  },
  api: { changes: true, rows: 'ChangedPerm', present: { words: 'topic summary' } },
  mcp: { about: 'Allows or forbids all clients to read or write a topic.' },
  async run(context, input) {
    const { topic, perm } = input
    const cluster = new ScopedCluster(context, input)
    const masters = await cluster.masters(input)
    const before = await mapConcurrently(masters, ({ address }) => cluster.topicConfig(address, topic))
    const rows: Row[] = []
    for (const [index, master] of masters.entries()) {
      const known = before[index]
      if (!known) continue
      await putTopicAt(cluster, master, { topic, perm }, known)
      if (!cluster.hasReached(master) || (await context.cluster.topicConfig(master.address, topic)))
        rows.push({
          broker: master.brokerName,
          before: permissionText(known.perm),
          now: permissionText(perm),
        })
    }
    if (!before.some(Boolean))
      throw new ClientError('topicNotExist', `topic ${topic} does not exist on these brokers`)
    return table(rows)
  },
})

const listVerb = verb('topic', 'list', {
  about: 'list all topics',
  empty: 'No topics exist. Create one with ternmq topic create.',
  options: {
    cluster: text('cluster', 'only topics of this cluster'),
    groups: flag('add the groups that consume each topic'),
    system: flag('add the system topics of the brokers'),
    sizes: flag('add the size and the retention of each topic'),
  },
  mqadmin: { name: 'topicList', flags: { 'c,clusterModel': 'groups' } },
  api: { changes: false, rows: 'TopicName' },
  async run(context, { cluster: name, groups, sizes, system }) {
    const { cluster } = context
    const all = await topicNames(cluster, name)
    const hidden = system ? new Set<string>() : await systemTopics(cluster)
    const topics = all.filter((topic) => !hidden.has(topic)).toSorted()
    // If the list is empty, look the cluster up, so that an unknown cluster name is an error.
    if (topics.length === 0 && name !== undefined) await cluster.selectedBrokers({ cluster: name })
    const storage = sizes ? await storageOfAll(new ReportingCluster(context), { cluster: name }) : undefined
    const rowOf = (topic: string): Row => ({ topic, ...storage?.get(topic) })
    const isTiered = topics.some((topic) => storage?.get(topic)?.remoteBytes !== undefined)
    const places = isTiered ? ['localBytes', 'remoteBytes'] : []
    const columns = sizes ? ['topic', 'sizeBytes', ...places, 'retention'] : ['topic']
    if (!groups) return { ...table(topics.map(rowOf), columns), shown: STORAGE_COLUMNS }
    const rows = await mapConcurrently(topics, async (topic) => {
      try {
        return { ...rowOf(topic), groups: (await groupsOf(cluster, topic)).join(' ') }
      } catch (error) {
        if (isForbidden(error)) return rowOf(topic)
        throw error
      }
    })
    return { ...table(rows, [...columns, 'groups']), shown: STORAGE_COLUMNS }
  },
})

const describeVerb = verb('topic', 'describe', {
  about: 'show the settings, the retention and the size of a topic on each broker',
  options: {
    topic: required('topic', 'name of the topic'),
    unset: flag('add the usual settings that the topic does not have'),
  },
  positional: ['topic'],
  api: { changes: false, rows: 'TopicSetting' },
  mcp: { about: 'The settings of one topic, such as its retention and compaction.', paging: 'skip' },
  async run(context, { topic, unset }) {
    const { cluster, dialects } = context
    const offered = (unset && (await dialects.served())) || []
    const brokers = await cluster.readableBrokersOf(topic)
    const { items, failure } = await listOfAll(context, brokers, async (broker) => {
      const found = await topicAt(cluster, broker.address, topic, { withKafka: true })
      if (!found) return []
      const storage = await storageRows(cluster, broker, topic)
      return [...settingRows(found.config, dialects.all, offered), ...storage].map(
        (row): Row => ({ broker: broker.brokerName, ...row }),
      )
    })
    const more = items.some((row) => 'note' in row) ? ['note'] : []
    return { ...table(items, ['broker', 'setting', 'value', ...more]), failure }
  },
})

const routeVerb = verb('topic', 'route', {
  about: 'show the brokers and queues of a topic, as clients see them',
  empty: ({ topic }) => `No broker has topic ${topic}.`,
  options: { topic: required('topic', 'name of the topic') },
  positional: ['topic'],
  mqadmin: { name: 'topicRoute', flags: { 't,topic': 'topic', 'l,list': '' } },
  api: { changes: false, rows: 'TopicRoute' },
  async run({ cluster }, { topic }) {
    const data = await cluster.client.admin.route(topic)
    const brokers = new Map(data.brokerDatas.map((broker) => [broker.brokerName, broker]))
    const down = parseOrderTopicConf(data).flatMap(([brokerName, writeQueueNums]) =>
      brokers.has(brokerName) ? [] : { brokerName, readQueueNums: 0, writeQueueNums, perm: Permission.WRITE },
    )
    return table(
      [...data.queueDatas, ...down].map(({ brokerName, readQueueNums, writeQueueNums, perm }) => ({
        broker: brokerName,
        cluster: brokers.get(brokerName)?.cluster,
        addresses: [...(brokers.get(brokerName)?.brokerAddrs ?? [])]
          .map(([id, at]) => `${id}=${at}`)
          .join(' '),
        readQueues: readQueueNums,
        writeQueues: writeQueueNums,
        perm: permissionText(perm),
      })),
    )
  },
})

const statusVerb = verb('topic', 'status', {
  about: 'show offsets and the number of messages of each queue of a topic',
  empty: ({ topic }) => `Topic ${topic} has no queues.`,
  options: { topic: required('topic', 'name of the topic') },
  positional: ['topic'],
  mqadmin: { name: 'topicStatus', flags: { 't,topic': 'topic', 'c,cluster': '' } },
  api: { changes: false, rows: 'TopicQueue' },
  mcp: {
    about: 'The first and last offset of each queue of one topic, and the time of its last message.',
    paging: 'skip',
  },
  async run(context, { topic }) {
    const { cluster, clock } = context
    const brokers = await cluster.readableBrokersOf(topic)
    const groups = new Set<string>()
    const { items, failure } = await listOfAll(context, brokers, async ({ address }) => {
      const { body } = await cluster.broker(address, RequestCode.GET_TOPIC_STATS_INFO, { topic })
      const map = (await partitionsAt(cluster, address, topic))?.map
      for (const group of map?.groups ?? []) groups.add(group)
      return Array.from(decodeTopicStats(body).offsetTable, ([{ brokerName, queueId }, offsets]): Row => {
        const { minOffset, maxOffset, lastUpdateTimestamp } = offsets
        return {
          broker: brokerName,
          queue: queueId,
          ...(map && map.groups.length > 1 && { partition: map.partitionOf(brokerName, queueId) }),
          minOffset,
          maxOffset,
          messages: maxOffset - minOffset,
          ...timeCells('lastStored', lastUpdateTimestamp, clock),
        }
      })
    })
    // A broker group that has had no leader since the NameServers started is in no route.
    const missing = [...groups].filter((group) => !brokers.some(({ brokerName }) => brokerName === group))
    const lack =
      missing.length > 0 ? `The result is not complete: it lacks ${missing.join(', ')}.` : undefined
    return { ...table(items.toSorted(byBrokerAndQueue)), failure: failure ?? lack }
  },
})

const clustersVerb = verb('topic', 'clusters', {
  about: 'list the clusters that have a topic',
  empty: ({ topic }) => `No cluster has topic ${topic}.`,
  options: { topic: required('topic', 'name of the topic') },
  positional: ['topic'],
  mqadmin: { name: 'topicClusterList', flags: { 't,topic': 'topic' } },
  async run({ cluster }, { topic }) {
    const { brokerDatas } = await cluster.client.admin.route(topic)
    return table([...new Set(brokerDatas.map((broker) => broker.cluster))].map((name) => ({ cluster: name })))
  },
})

const orderVerb = deletion('topic', 'order', {
  about: 'show or change the fixed queue list of an ordered topic',
  empty: ({ topic }) => `Topic ${topic} has no fixed queue list.`,
  options: {
    topic: required('topic', 'name of the topic'),
    method: oneOf('get', ['get', 'put', 'delete'], 'action'),
    value: text('queues', 'queues for put, such as broker-a:4;broker-b:4'),
  },
  positional: ['topic'],
  mqadmin: {
    name: 'updateOrderConf',
    flags: { 't,topic': 'topic', 'm,method': 'method', 'v,orderConf': 'value' },
  },
  async run({ cluster }, { topic, method, value }) {
    const fields = { namespace: ORDER_NAMESPACE, key: topic }
    if (method === 'get') {
      const queues = await queueListOf(cluster, topic)
      return table(queues === undefined ? [] : [{ topic, queues }], ['topic', 'queues'])
    }
    if (method === 'delete') {
      await deleteKey(cluster, fields, `Topic ${topic} has no fixed queue list.`)
      return done(`Deleted the fixed queue list of topic ${topic}.`)
    }
    if (value === undefined)
      throw new ClientError('invalidParameter', 'Missing queues: put requires --value, such as broker-a:4')
    await cluster.eachNamesrv(RequestCode.PUT_KV_CONFIG, { ...fields, value })
    return done(`The fixed queue list of topic ${topic} is ${value}.`)
  },
})

const allocateVerb = verb('topic', 'allocate', {
  about: 'show how the queues of a topic would be assigned to clients (strategy AVG)',
  empty: ({ topic }) => `Topic ${topic} has no queues.`,
  options: {
    topic: required('topic', 'name of the topic'),
    clients: required('ids', 'client ids, joined by commas'),
  },
  positional: ['topic', 'clients'],
  mqadmin: { name: 'allocateMQ', flags: { 't,topic': 'topic', 'i,ipList': 'clients' } },
  async run({ cluster }, { topic, clients }) {
    const queues = await cluster.client.admin.queues(topic)
    const clientIds = clients.split(',').toSorted()
    const rows = clientIds.flatMap((clientId) =>
      allocateAveragely({ clientId, queues, clientIds }).map(({ brokerName, queueId }) => ({
        client: clientId,
        broker: brokerName,
        queue: queueId,
      })),
    )
    return table(rows, ['client', 'broker', 'queue'])
  },
})

const cleanUnused = verb('topic', 'clean-unused', {
  about: 'delete the queues of topics that no longer exist',
  options: brokerOptions,
  mqadmin: { name: 'cleanUnusedTopic', flags: { 'b,brokerAddr': 'broker', 'c,cluster': 'cluster' } },
  async run({ cluster }, input) {
    const lines: string[] = []
    for (const { address, brokerName } of await cluster.masters(input)) {
      const { extFields } = await cluster.broker(address, RequestCode.CLEAN_UNUSED_TOPIC)
      const count = extFields[DELETED_COUNT]
      lines.push(
        count === undefined
          ? `${brokerName}: accepted the request. Its log shows which queues it deletes`
          : `${brokerName}: deleted the queues of ${countText(Number(count), 'topic')}`,
      )
    }
    return done(lines)
  },
})

export const topicVerbs: readonly Verb[] = [
  ...[
    createVerb,
    createManyVerb,
    deleteVerb,
    setPerm,
    listVerb,
    describeVerb,
    routeVerb,
    statusVerb,
    clustersVerb,
    orderVerb,
    allocateVerb,
    cleanUnused,
  ],
]

/**
 * Returns the names of all topics.
 * @param name a cluster's name, or undefined for all clusters
 */
async function topicNames(cluster: Cluster, name: string | undefined): Promise<readonly string[]> {
  try {
    const { body } =
      name === undefined
        ? await cluster.namesrv(RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER)
        : await cluster.namesrv(RequestCode.GET_TOPICS_BY_CLUSTER, { cluster: name })
    return decodeTopicList(body).topics
  } catch (error) {
    if (!mayBeTooLarge(error)) throw error
    // The NameServer's list must fit into one frame, so fall back to the brokers, which page their topics.
    const brokers = await cluster.readableBrokers({ cluster: name })
    const tables = await mapConcurrently(brokers, ({ address }) => visibleNamesAt(cluster, address, 'topic'))
    return [...new Set(tables.flat())]
  }
}

/** Whether an error may mean that the response was too large: TernMQ says so, but RocketMQ just disconnects. */
function mayBeTooLarge(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false
  return /the response has \d+ bytes|was lost/.test(`${error.message} ${messageOf(error.cause)}`)
}
