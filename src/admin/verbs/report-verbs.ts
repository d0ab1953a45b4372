import { mismatchAdvice } from '../../protocol/body/consumer-connection.ts'
import { LISTED_DEVICES_MAX } from '../../protocol/model/listed-client.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import { blockedQueuesOfGroup, CONSUMERS_WAIT_TEXT, warnOfBlockedQueues } from '../groups/blocked-queues.ts'
import { flag, required, text } from '../option.ts'
import { byTopicAndQueue, countText } from '../output/rows.ts'
import { brokerRow, brokerSummaries } from '../reports/broker-summaries.ts'
import { clientRows } from '../reports/client-list.ts'
import { clusterProblems } from '../reports/cluster-problems.ts'
import {
  groupHealthOf,
  inconsistentTopics,
  inFlightSecondsOf,
  isSlow,
  lagSecondsOf,
  stuckSecondsOption,
} from '../reports/group-health.ts'
import { type GroupSummary, groupSummaries, queuesOf } from '../reports/group-summaries.ts'
import { ReportingCluster, type ReportScope } from '../reports/reporting-cluster.ts'
import { STORAGE_COLUMNS } from '../reports/topic-storage.ts'
import { topicRows } from '../reports/topic-summaries.ts'
import { JsonOnly, type Row, table, type Value, type Verb, type VerbContext, verb } from '../verb.ts'
import { byLag } from '../verb-specs.ts'
import { brokerOptions } from './selection.ts'

const brokerSummary = verb('broker', 'summary', {
  about: 'show role, rates, disk and memory of all brokers, also of slaves and members that are down',
  options: { ...brokerOptions, protocols: flag('add the protocols that each broker serves') },
  api: { changes: false, rows: 'BrokerSummary' },
  mcp: {
    about: 'All brokers with role, version, rates and disk usage, also those that are down.',
    paging: 'skip',
  },
  async run(context, input) {
    const survey = new ReportingCluster(context)
    const rows = await Promise.all(
      (await brokerSummaries(survey, input)).map(async (broker): Promise<Row> => {
        const { address, info } = broker
        const served = input.protocols && info && address && (await context.dialects.protocolsAt(address))
        return { ...brokerRow(survey, broker), ...(served && { protocols: served.join(',') || 'rocketmq' }) }
      }),
    )
    const columns = [
      'broker',
      'id',
      'address',
      'role',
      'product',
      'version',
      ...(input.protocols ? ['protocols'] : []),
    ]
    const figures = ['inPerSecond', 'outPerSecond', 'diskPercent', 'memoryPercent', 'connections']
    // The memory breakdown is long, so show it only if a broker uses at least half of its memory.
    const isScarce = rows.some(({ memoryPercent }) => Number(memoryPercent) >= 50)
    return {
      ...table(rows, [...columns, ...figures, ...(isScarce ? ['memoryUse'] : []), 'problem']),
      shown: {
        inPerSecond: { heading: 'in/s' },
        outPerSecond: { heading: 'out/s' },
        diskPercent: { heading: 'disk', text: (percent: Value) => `${percent} %` },
        memoryPercent: { heading: 'memory', text: (percent: Value) => `${percent} %` },
        memoryUse: { heading: 'used by' },
        connections: { heading: 'clients' },
      },
      spare: ['version', 'product', 'connections', 'id'],
    }
  },
})

const topicSummary = verb('topic', 'summary', {
  about: 'show queues, offsets, rate, largest lag, size and retention of all topics',
  empty: 'No topics exist. Create one with ternmq topic create.',
  options: {
    topic: text('topic', 'only this topic'),
    system: flag('add system, retry and dead-letter topics'),
    ...brokerOptions,
  },
  api: { changes: false, rows: 'TopicSummary' },
  mcp: {
    about:
      'Topics, largest lag first, with their queues, number of messages, rate, and the groups that read them.',
    paging: 'skip',
    rank: byLag,
    isFirst: true,
  },
  async run(context, { system, ...scope }) {
    const rows = await topicRows(new ReportingCluster(context), scope, system)
    return {
      ...table(rows, [
        'topic',
        'type',
        'queues',
        'perm',
        'messages',
        'inPerSecond',
        'groups',
        'lag',
        'lastStored',
        'sizeBytes',
        'retention',
      ]),
      shown: { messages: { heading: 'offsets' }, inPerSecond: { heading: 'in/s' }, ...STORAGE_COLUMNS },
      spare: ['perm', 'type', 'lastStored', 'retention', 'sizeBytes'],
    }
  },
})

const groupSummary = verb('group', 'summary', {
  about: 'show state, members, lag and dead letters of all consumer groups',
  empty: ({ topic }) =>
    topic === undefined
      ? 'No groups exist. Create one with ternmq group create.'
      : `No group consumes topic ${topic}.`,
  options: {
    group: text('group', 'only this group'),
    topic: text('topic', 'only the groups of this topic, with their lag in it'),
    system: flag('add the system groups of the brokers'),
    stuckSeconds: stuckSecondsOption,
    ...brokerOptions,
  },
  api: { changes: false, rows: 'GroupSummary' },
  mcp: {
    about:
      'Consumer groups, largest lag first: unread messages (lag), age of the oldest one (lagSeconds), members, dead letters and state.',
    paging: 'skip',
    rank: byLag,
  },
  async run(context, input) {
    const all = await groupSummaries(new ReportingCluster(context), input, 'ages')
    const shown = all.filter(({ group }) => input.system || group === input.group || !isSystemGroup(group))
    const columns = [
      'group',
      'state',
      'members',
      'lag',
      'lagSeconds',
      ...inFlightColumn(shown),
      'outPerSecond',
      'retryLag',
      'deadLetters',
    ]
    return {
      ...table(
        shown.map((group) => groupRow(group, input.stuckSeconds * 1000)),
        columns,
      ),
      shown: { outPerSecond: { heading: 'out/s' } },
      spare: ['retryLag', 'outPerSecond'],
    }
  },
})

/** Returns the `inFlight` column if any row has a value for it. Only groups that use pop have one. */
function inFlightColumn(rows: readonly { readonly inFlight?: Value }[]): string[] {
  return rows.some(({ inFlight }) => inFlight) ? ['inFlight'] : []
}

function groupRow(summary: GroupSummary, stuckMs: number): Row {
  const { contradictions, group, members, topics } = summary
  return {
    group,
    state: groupHealthOf(summary, stuckMs),
    members: members?.length,
    lag: summary.lag,
    lagSeconds: lagSecondsOf(summary),
    outPerSecond: summary.outPerSecond,
    inFlight: summary.inFlight,
    inFlightSeconds: inFlightSecondsOf(summary),
    retryLag: summary.retryLag,
    deadLetters: summary.deadLetters,
    deadLettersOpen: summary.deadLettersOpen,
    topicList: new JsonOnly(
      topics.map((each) => ({ topic: each.topic, lag: each.lag, lagSeconds: lagSecondsOf(each) })),
    ),
    isEnabled: summary.isEnabled,
    isBroadcasting: summary.isBroadcasting,
    hasContradiction: contradictions && contradictions.length > 0,
  }
}

const groupOptions = {
  group: required('group', 'name of the group'),
  topic: text('topic', 'only the queues of this topic, and those for retries'),
  ...brokerOptions,
}

async function fetchGroupSummary(
  context: VerbContext,
  scope: ReportScope & { readonly group: string },
): Promise<GroupSummary> {
  return (await groupSummaries(new ReportingCluster(context), scope, 'queues'))[0] as GroupSummary
}

const groupQueues = verb('group', 'queues', {
  about: 'show the lag of a group in each queue, its age, and the member that consumes the queue',
  empty: ({ group }) => `Group ${group} has no offsets on these brokers.`,
  options: groupOptions,
  positional: ['group'],
  api: { changes: false, rows: 'GroupQueue' },
  mcp: {
    about:
      'The lag of one group in each queue, largest first, with the committed offset and the member that has the queue.',
    paging: 'skip',
    rank: byLag,
  },
  async run(context, input) {
    const rows = queuesOf(await fetchGroupSummary(context, input)).map((each): Row => {
      const { broker, client, committed, lag, maxOffset, queue, topic } = each
      return {
        topic,
        broker,
        queue,
        committed,
        maxOffset,
        lag,
        lagSeconds: lagSecondsOf(each),
        inFlight: each.inFlight,
        member: client,
      }
    })
    warnOfBlockedQueues(context, await blockedQueuesOfGroup(context, rows), CONSUMERS_WAIT_TEXT)
    const columns = [
      'topic',
      'broker',
      'queue',
      'committed',
      'maxOffset',
      'lag',
      'lagSeconds',
      ...inFlightColumn(rows),
      'member',
    ]
    return { ...table(rows.sort(byTopicAndQueue), columns), spare: ['maxOffset', 'committed'] }
  },
})

const groupMembers = verb('group', 'members', {
  about:
    'show the members of a group with their lag, and find slow ones and those that contradict the others',
  empty: ({ group }) => `No consumer of group ${group} is connected.`,
  options: groupOptions,
  positional: ['group'],
  api: { changes: false, rows: 'GroupMember' },
  mcp: {
    about:
      'The connected members of one group with their lag and filters. Shows which are slow, and whose subscriptions contradict each other.',
    paging: 'skip',
    rank: byLag,
  },
  async run(context, input) {
    const summary = await fetchGroupSummary(context, input)
    const { contradictions = [], members = [] } = summary
    const isDivided = contradictions.some(({ kind }) => kind === 'topics' || kind === 'filter')
    const disputed = isDivided ? inconsistentTopics(members) : []
    const rows = members.map((member): Row => {
      const { address, client, filters, language, protocol, queues, version } = member
      const list = filters && Object.entries(filters).map(([topic, filter]) => ({ topic, filter }))
      return {
        ...{ client, address, language, version, protocol, queues },
        lag: queues === 0 ? 0 : member.lag,
        lagSeconds: queues === 0 ? 0 : lagSecondsOf(member),
        isPopping: member.isPopping,
        inFlight: member.inFlight,
        inFlightSeconds: inFlightSecondsOf(member),
        isSlow: isSlow(member, members),
        subscribed: list?.map(({ filter, topic }) => `${topic}(${filter})`).join(', '),
        subscriptionList: new JsonOnly(list ?? []),
        contradictionList: new JsonOnly(list?.length ? disputed : []),
      }
    })
    const notes = contradictions.map(({ kind, text: how }) => {
      const { effect, todo } = mismatchAdvice[kind]
      return `The members contradict each other: ${how}. ${effect}. To correct it, ${todo}.`
    })
    const columns = [
      'client',
      'address',
      'language',
      'version',
      'queues',
      'lag',
      'lagSeconds',
      ...(members.some(({ inFlight }) => inFlight !== undefined) ? ['inFlight', 'inFlightSeconds'] : []),
      'isSlow',
      'subscribed',
    ]
    return {
      ...table(rows, columns, [...notes, ...popConsumerNotes(summary)]),
      shown: { isSlow: { heading: 'slow' } },
      spare: ['version', 'language', 'address', ...(isDivided ? [] : ['subscribed'])],
    }
  },
})

function popConsumerNotes({ inFlight = 0, lag = 0, members = [] }: GroupSummary): string[] {
  if (!members.some(({ isPopping }) => isPopping)) return []
  return [
    `Members that pop, as 5.x clients do, share all queues. The group has ${countText(lag, 'unread message')}, and ${inFlight} received but not acknowledged.`,
  ]
}

const clientList = verb('client', 'list', {
  about: 'list the connected producers and consumers, each with its groups',
  empty: ({ contains, group }) => {
    if (contains) return 'Nothing matches.'
    return group === undefined ? 'No clients are connected.' : `No client of group ${group} is connected.`
  },
  options: {
    group: text('group', 'only this producer group or consumer group'),
    contains: text(
      'text',
      'only clients with this text in their name, kind, group, address, user, uses, library, language, version or protocol',
    ),
    ...brokerOptions,
  },
  api: { changes: false, rows: 'Client' },
  mcp: {
    about: 'Connected producers and consumers with their group, address, language and version.',
    paging: 'skip',
  },
  async run(context, input) {
    const { isCut, rows } = await clientRows(new ReportingCluster(context), input)
    const known = ['user', 'uses', 'library'].filter((name) => rows.some((row) => row[name] !== undefined))
    const columns = [
      'client',
      'kind',
      'group',
      'address',
      ...known,
      'language',
      'version',
      'protocol',
      'lastHeartbeat',
    ]
    if (isCut)
      context.warn(
        `only ${LISTED_DEVICES_MAX} MQTT clients of a broker are listed. A search by name, user or address finds the others`,
      )
    return { ...table(rows, columns), spare: ['lastHeartbeat', 'protocol', 'version', 'address', 'library'] }
  },
})

const problemsVerb = verb('cluster', 'problems', {
  about: 'list what is wrong with brokers and groups now, the worst first, each with a command',
  empty: 'No problems were found.',
  options: { stuckSeconds: stuckSecondsOption, ...brokerOptions },
  api: { changes: false, rows: 'Problem' },
  mcp: {
    about:
      'Start here. Lists what is wrong now, worst first: stuck groups, slow members, dead letters, brokers that are down or behind, full disks. Each row has a finding, and the command that fixes or explains it. No rows: no known problem.',
    paging: 'skip',
    isFirst: true,
  },
  async run(context, input) {
    const found = await clusterProblems(
      new ReportingCluster(context),
      input,
      input.stuckSeconds * 1000,
      await context.modules(),
    )
    const note =
      found.leftOut > 0
        ? `Left out: ${countText(found.leftOut, 'smaller problem')} of the same kinds.`
        : undefined
    return { ...table(found.problems, ['severity', 'finding', 'command'], note), isProse: true }
  },
})

export const reportVerbs: readonly Verb[] = [
  topicSummary,
  groupSummary,
  groupQueues,
  groupMembers,
  clientList,
  brokerSummary,
  problemsVerb,
]
