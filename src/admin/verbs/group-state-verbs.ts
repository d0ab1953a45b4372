import { pushAll } from '../../base/lists.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { type ConsumerConnection, mismatchAdvice } from '../../protocol/body/consumer-connection.ts'
import type { ConsumerRunningInfo } from '../../protocol/body/consumer-running-info.ts'
import { decodeProducerConnection, decodeProducerTable } from '../../protocol/body/producer-connection.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import type { BrokerAddress, BrokerChoice, Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { blockedQueuesOfGroup, CONSUMERS_WAIT_TEXT, warnOfBlockedQueues } from '../groups/blocked-queues.ts'
import {
  assertGroupExists,
  clientAddresses,
  consumersOf,
  mapGroups,
  progressOf,
  queueOwners,
  runningInfo,
} from '../groups/group-progress.ts'
import { flag, required, text } from '../option.ts'
import { CLIENT_COLUMNS, type ClientRow, clientTable } from '../output/client-rows.ts'
import { byTopicAndQueue, timeCells } from '../output/rows.ts'
import { topicMustExist } from '../topics/missing-topic.ts'
import { type Output, type Row, table, type Verb, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const list = verb('group', 'list', {
  about: 'list all consumer groups with their lag',
  empty: 'No groups exist. Create one with ternmq group create.',
  options: { ...brokerOptions, system: flag('add the system groups of the brokers') },
  api: { changes: false, rows: 'GroupLag' },
  run: ({ cluster }, input) => groupOverview(cluster, input, input.system ? () => false : isSystemGroup),
})

const progress = verb('group', 'progress', {
  about: 'show offsets and lag of a group per queue, or the lag of all groups',
  empty: ({ group, topic }) =>
    group === undefined
      ? 'No groups exist.'
      : `Group ${group} has no committed offsets ${topic === undefined ? 'yet' : `in topic ${topic}`}.`,
  options: {
    group: text('group', 'name of the group'),
    topic: text('topic', 'only this topic'),
    ...brokerOptions,
    clients: flag('add the client that consumes each queue'),
  },
  positional: ['group'],
  mqadmin: {
    name: 'consumerProgress',
    flags: {
      'g,groupName': 'group',
      't,topicName': 'topic',
      's,showClientIP': 'clients',
      'c,cluster': 'cluster',
    },
  },
  api: { changes: false, rows: 'GroupProgress' },
  async run({ cluster, clock, warn }, { group, ...input }) {
    if (input.topic !== undefined) await topicMustExist(cluster, input.topic, input)
    if (group === undefined) return groupOverview(cluster, input, isSystemGroup)
    const owners = input.clients ? await queueOwners({ cluster, warn }, group, input) : undefined
    const { rows, lag, tps } = await progressOf(cluster, group, input)
    if (rows.length === 0) await assertGroupExists(cluster, group, input)
    warnOfBlockedQueues({ warn }, await blockedQueuesOfGroup({ cluster, warn }, rows), CONSUMERS_WAIT_TEXT)
    const shown = rows.toSorted(byTopicAndQueue).map(({ lastTimestamp, ...row }) => ({
      ...row,
      ...timeCells('lastConsumed', Number(lastTimestamp), clock),
      ...(owners && { client: owners.get(`${row.topic}/${row.broker}/${row.queue}`) ?? '' }),
    }))
    const columns = ['topic', 'broker', 'queue', 'committed', 'maxOffset', 'lag', 'lastConsumed']
    const note = `lag ${lag}, ${tps} messages per second`
    const spare = ['lastConsumed', 'maxOffset', 'committed']
    return { ...table(shown, owners ? [...columns, 'client'] : columns, note), spare }
  },
})

const clients = verb('group', 'clients', {
  about: 'show the connected clients of a group and its subscriptions',
  empty: ({ group }) => `No consumer of group ${group} is connected.`,
  options: { group: required('group', 'name of the group'), ...brokerOptions },
  positional: ['group'],
  mqadmin: { name: 'consumerConnection', flags: { 'g,consumerGroup': 'group', 'b,brokerAddr': 'broker' } },
  api: { changes: false, rows: 'ConsumerConnection' },
  async run({ cluster, spelling }, input) {
    const ofBrokers = await consumersOf(cluster, input.group, input)
    const withClients = ofBrokers.filter(({ connections }) => connections.length > 0)
    const divided = withClients.find(({ contradictions }) => contradictions)
    if (divided) return conflictingMembersOutput(divided)
    const [first] = withClients
    const subscriptions = withClients.flatMap(({ subscriptionTable }) => [...subscriptionTable.values()])
    await spelling.loadFor(
      'topic',
      subscriptions.map(({ topic }) => topic),
    )
    const topics = subscriptions.map(
      ({ topic, subString }) => `${spelling.shownName('topic', topic)}(${subString})`,
    )
    // Deduplicate by client id, because most clients are connected to all brokers.
    const rows = new Map<string, ClientRow>()
    for (const connection of withClients.flatMap(({ connections }) => connections))
      if (!rows.has(connection.clientId)) rows.set(connection.clientId, { connection })
    // Kafka consumers do not report their start position.
    const isKafka = first?.connections[0]?.protocol === 'kafka'
    return clientTable(
      [...rows.values()],
      CLIENT_COLUMNS,
      first &&
        `${first.messageModel}, ${isKafka ? '' : `${first.consumeFromWhere}, `}subscribed to ${[...new Set(topics)].toSorted().join(', ')}`,
    )
  },
})

/** The output for a consumer group whose members disagree, which lists each member's own subscriptions. */
function conflictingMembersOutput({ connections, contradictions = [] }: ConsumerConnection): Output {
  const contradiction = contradictions.map(({ kind }) => kind).join(', ')
  const notes = contradictions.map(({ kind, text }) => {
    const { effect, todo } = mismatchAdvice[kind]
    return `The members contradict each other: ${text}. ${effect}. To correct it, ${todo}.`
  })
  return clientTable(
    connections.map((connection) => ({
      connection,
      cells: { subscribed: connection.subscribed, contradiction },
    })),
    [...CLIENT_COLUMNS, 'subscribed', 'contradiction'],
    notes,
  )
}

const status = verb('group', 'status', {
  about: 'show queues, cached messages and threads of the clients of a group',
  empty: ({ group }) => `No queues are assigned to the clients of group ${group}.`,
  options: {
    group: required('group', 'name of the group'),
    client: text('id', 'only this client'),
    stack: flag('add the stacks of their threads'),
    ...brokerOptions,
  },
  positional: ['group'],
  mqadmin: {
    name: 'consumerStatus',
    flags: {
      'g,consumerGroup': 'group',
      'i,clientId': 'client',
      's,jstack': 'stack',
      'b,brokerAddr': 'broker',
    },
  },
  api: { changes: false, rows: 'MemberQueue' },
  async run({ cluster, print, warn }, input) {
    const addresses = await clientAddresses(cluster, input.group, input)
    const ids = input.client === undefined ? [...addresses.keys()] : [input.client]
    // For an unknown client id, ask the first broker anyway, so that the user gets that broker's error.
    const [first] = await cluster.readableBrokers(input)
    const rows: Row[] = []
    const silent: string[] = []
    const infos = await mapConcurrently(ids, async (clientId) => {
      const request = { group: input.group, clientId, withStack: input.stack }
      const address = addresses.get(clientId) ?? (first as BrokerAddress).address
      return {
        clientId,
        info: await runningInfo(cluster, address, request, addresses.has(clientId) ? warn : undefined),
      }
    })
    for (const { clientId, info } of infos) {
      if (!info) {
        silent.push(clientId)
        continue
      }
      pushAll(rows, queueRows(clientId, info))
      if (info.jstack) print({ client: clientId, stack: info.jstack }, stackLines(clientId, info.jstack))
    }
    const columns = ['client', 'topic', 'broker', 'queue', 'commitOffset', 'cached', 'perSecond']
    if (ids.length === 0)
      return { ...table(rows, columns), empty: `No consumer of group ${input.group} is connected.` }
    const note = silent.length > 0 ? `No valid response from ${firstFew(silent).join(', ')}.` : undefined
    if (rows.length === 0 && infos.every(({ info }) => info?.properties.get('protocol') === 'grpc')) {
      const empty = `The clients of group ${input.group} use gRPC, and share all queues. See them with: ternmq group clients ${input.group}`
      return { ...table(rows, columns), empty }
    }
    return table(rows, columns, note)
  },
})

/** Indents a client's stack trace, so that its lines cannot be mistaken for the command's own output. */
function stackLines(clientId: string, stack: string): string[] {
  const lines = stack.trimEnd().split(/\r?\n/)
  return [`Threads of ${clientId}:`, ...lines.map((line) => `  ${line.replaceAll('\t', '    ')}`)]
}

/** Returns rows for a client's assigned queues, followed by the queues from which it has popped messages. */
function queueRows(client: string, { mqTable, mqPopTable, statusTable }: ConsumerRunningInfo): Row[] {
  const perSecond = (topic: string): number =>
    Math.round((statusTable.get(topic)?.consumeOKTPS ?? 0) * 10) / 10
  const held = [...mqTable].map(([{ topic, brokerName, queueId }, { commitOffset, cachedMsgCount }]) => {
    const place = { client, topic, broker: brokerName, queue: queueId }
    return { ...place, commitOffset, cached: cachedMsgCount, perSecond: perSecond(topic) }
  })
  const popped = [...mqPopTable].map(([{ topic, brokerName, queueId }, { waitAckCount }]) => {
    return { client, topic, broker: brokerName, queue: queueId, cached: waitAckCount }
  })
  return [...held.toSorted(byTopicAndQueue), ...popped.toSorted(byTopicAndQueue)]
}

const producers = verb('group', 'producers', {
  about: 'list connected producers',
  empty: ({ group }) =>
    group === undefined ? 'No producers are connected.' : `No producers of group ${group} are connected.`,
  options: { group: text('group', 'only this producer group'), ...brokerOptions },
  positional: ['group'],
  mqadmin: [
    { name: 'producer', flags: { 'b,broker': 'broker' } },
    { name: 'producerConnection', flags: { 'g,producerGroup': 'group', 't,topic': '' } },
  ],
  api: { changes: false, rows: 'ProducerConnection' },
  async run({ cluster }, input) {
    const rows: ClientRow[] = []
    for (const { address, brokerName: broker } of await cluster.readableBrokers(input)) {
      if (input.group === undefined) {
        const { body } = await cluster.broker(address, RequestCode.GET_ALL_PRODUCER_INFO)
        for (const [group, members] of decodeProducerTable(body))
          for (const member of members) {
            const clientAddr = member.remoteIP.replace(/^\//, '')
            rows.push({ connection: { ...member, clientAddr }, cells: { broker, group } })
          }
        continue
      }
      const fields = { producerGroup: input.group }
      const { body } = await cluster.broker(address, RequestCode.GET_PRODUCER_CONNECTION_LIST, fields)
      for (const connection of decodeProducerConnection(body))
        rows.push({ connection, cells: { broker, group: input.group } })
    }
    return clientTable(rows, ['broker', 'group', ...CLIENT_COLUMNS])
  },
})

/** The commands that show the progress and the members of consumer groups. */
export const groupStateVerbs: readonly Verb[] = [list, progress, clients, status, producers]

/** Returns a table with the lag and client count of each consumer group, except those that `isHidden` matches. */
async function groupOverview(
  cluster: Cluster,
  where: BrokerChoice,
  isHidden: (group: string) => boolean,
): Promise<Output> {
  const rows = await mapGroups<Row>(
    cluster,
    { ...where, isHidden },
    ({ clients, group, lag, topics, tps }) => ({ group, clients, topics: topics.size, lag, tps }),
    (group) => ({ group, clients: undefined, topics: undefined, lag: undefined, tps: undefined }),
  )
  return table(rows, ['group', 'clients', 'topics', 'lag', 'tps'])
}
