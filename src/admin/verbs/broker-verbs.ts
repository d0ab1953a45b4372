import { messageOf } from '../../base/errors.ts'
import { booleanOf } from '../../base/written/values.ts'
import { ClientError } from '../../client/client-error.ts'
import { decodeBrokerStats } from '../../protocol/body/broker-stats-data.ts'
import { javaPropertiesText } from '../../protocol/bytes/java-properties.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { DELETED_COUNT, RequestCode } from '../../protocol/frame/request-code.ts'
import { DYNAMIC_SETTINGS } from '../../protocol/model/unused-settings.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { topicsOf } from '../cluster/broker-tables.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { runtimeInfo } from '../cluster/runtime-info.ts'
import { progressPagesAt } from '../groups/broker-progress.ts'
import { lagRow } from '../groups/group-progress.ts'
import { flag, integer, required, text, timeMs, timeOption } from '../option.ts'
import { countText, namesOf, timeCells } from '../output/rows.ts'
import { settingChanged, settingRows, settingsTable } from '../output/setting-rows.ts'
import { JoinedServers, oncePerCatalogue } from '../users/joined-servers.ts'
import { done, JsonOnly, type Row, shownNames, table, type Value, type Verb, verb } from '../verb.ts'
import { brokerOptions, groupsOf, systemTopics } from './selection.ts'

const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const

const listVerb = verb('broker', 'list', {
  about: 'list all brokers with their current rates',
  options: { cluster: brokerOptions.cluster, more: flag('show the counts of yesterday and today instead') },
  mqadmin: {
    name: 'clusterList',
    flags: { 'c,clusterName': 'cluster', 'm,moreStats': 'more', 'i,interval': '' },
  },
  api: { changes: false, rows: 'Broker' },
  async run({ cluster }, input) {
    const rows: Row[] = []
    const errors: unknown[] = []
    for (const broker of await cluster.selectedBrokers(input)) {
      try {
        const info = await runtimeInfo(cluster, broker.address)
        rows.push({ ...brokerIdentityCells(broker), ...(input.more ? countsOf(info) : ratesOf(info)) })
      } catch (error) {
        errors.push(error)
        rows.push({ ...brokerIdentityCells(broker), error: messageOf(error) })
      }
    }
    if (errors.length === rows.length) throw errors[0]
    const columns = [...new Set(rows.flatMap(shownNames))]
    const failure =
      errors.length > 0 ? `${errors.length} of ${rows.length} brokers do not respond` : undefined
    const shown = {
      diskRatio: { heading: 'disk', text: (ratio: Value) => `${Math.round(Number(ratio) * 100)} %` },
    }
    return { ...table(rows, columns), shown, failure, spare: ['version', 'active', 'cluster'] }
  },
})

const statusVerb = verb('broker', 'status', {
  about: 'show the runtime information of brokers',
  options: brokerOptions,
  mqadmin: { name: 'brokerStatus', flags: brokerFlags },
  api: { changes: false, rows: 'BrokerFigure' },
  async run(context, input) {
    const { cluster } = context
    const { items, failure } = await listOfAll(
      context,
      await cluster.readableBrokers(input),
      async ({ address, brokerName }) =>
        [...(await runtimeInfo(cluster, address))]
          .toSorted(byName)
          .map(([name, value]) => ({ broker: brokerName, name, value })),
    )
    return { ...table(items), failure }
  },
})

const configVerb = verb('broker', 'config', {
  about: 'show the settings of brokers',
  empty: ({ name }) => `No broker has the setting ${name}.`,
  options: { ...brokerOptions, name: text('name', 'only this setting') },
  mqadmin: { name: 'getBrokerConfig', flags: brokerFlags },
  api: { changes: false, rows: 'BrokerSetting' },
  mcp: { about: 'The settings of brokers. Give name for one setting.', paging: 'skip' },
  async run(context, input) {
    const { cluster } = context
    const { items, failure } = await listOfAll(
      context,
      await cluster.readableBrokers(input),
      async ({ address, brokerName }) => {
        const { body, extFields } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
        const dynamic = extFields[DYNAMIC_SETTINGS]?.split(',')
        return settingRows(body)
          .filter(({ name }) => name === (input.name ?? name))
          .map((row) => ({
            broker: brokerName,
            ...row,
            isDynamic: new JsonOnly(dynamic?.includes(String(row.name))),
          }))
      },
    )
    return { ...settingsTable(items, 'broker'), failure }
  },
})

const setVerb = verb('broker', 'set', {
  about: 'change a setting of running brokers',
  options: {
    name: required('name', 'name of the setting'),
    value: required('value', 'new value'),
    ...brokerOptions,
  },
  positional: ['name', 'value'],
  mqadmin: {
    name: 'updateBrokerConfig',
    flags: { ...brokerFlags, 'k,key': 'name', 'v,value': 'value', 'a,updateAllBroker': '' },
  },
  api: { changes: true, record: 'ChangedSetting', present: { words: 'broker config' } },
  mcp: { about: 'Changes a setting of running brokers. It stays after a restart.' },
  async run(context, input) {
    const { cluster } = context
    const body = Buffer.from(javaPropertiesText([[input.name, input.value]]))
    const joined = input.name === 'quotas' ? await JoinedServers.of(context, input) : []
    const masters = oncePerCatalogue(await cluster.masters(input), joined)
    const responses: RemotingCommand[] = []
    for (const { address } of masters)
      responses.push(await cluster.broker(address, RequestCode.UPDATE_BROKER_CONFIG, {}, body))
    const text = `${input.name} is now ${input.value || 'empty'} on ${namesOf(masters)}.`
    return settingChanged(responses, input, text)
  },
})

const lagVerb = verb('broker', 'lag', {
  about: 'show the lag of all groups of a broker',
  empty: 'No group has committed offsets with this lag.',
  options: {
    ...brokerOptions,
    min: integer(0, { min: 0, max: Number.MAX_SAFE_INTEGER }, 'only queues with at least this lag'),
    orderly: flag('only groups that consume in order'),
  },
  mqadmin: {
    name: 'brokerConsumeStats',
    flags: { 'b,brokerAddr': 'broker', 'l,level': 'min', 'o,order': 'orderly', 't,timeoutMillis': '' },
  },
  async run({ cluster }, input) {
    const rows: Row[] = []
    let total = 0
    for (const { address } of await cluster.readableBrokers(input)) {
      for await (const stats of progressPagesAt(cluster, address, input.orderly)) {
        total += stats.totalDiff
        for (const [group, ofTopics] of stats.consumeStats) {
          const all = ofTopics.flatMap(({ offsetTable }) => [...offsetTable])
          const behind = all.map(([queue, offsets]) => lagRow(queue, offsets))
          for (const row of behind) if (row.lag >= input.min) rows.push({ group, ...row })
        }
      }
    }
    return table(rows, ['group', 'topic', 'broker', 'queue', 'committed', 'maxOffset', 'lag'], `lag ${total}`)
  },
})

const statsVerb = verb('broker', 'stats', {
  about: 'show rates and counts of all topics and the groups that consume them',
  empty: 'No topics match.',
  options: {
    topic: text('topic', 'only this topic'),
    active: flag('only topics and groups with traffic'),
    system: flag('add the system topics of the brokers'),
  },
  mqadmin: { name: 'statsAll', flags: { 't,topic': 'topic', 'a,activeTopic': 'active' } },
  async run({ cluster }, { topic, active, system }) {
    const names = await topicNames(cluster, topic, system)
    const rows = (await mapConcurrently(names.toSorted(), (name) => trafficOf(cluster, name))).flat()
    const shown = active ? rows.filter(({ inTps, outTps }) => inTps > 0 || (outTps ?? 0) > 0) : rows
    return table(shown, ['topic', 'group', 'inTps', 'outTps', 'in24h', 'out24h'])
  },
})

const earliestVerb = verb('broker', 'earliest', {
  about: 'show when the oldest message of each queue was stored, and the offset for a time',
  empty: ({ topic }) => `Topic ${topic} has no queues.`,
  options: {
    topic: required('topic', 'name of the topic'),
    at: timeOption('add the offset for this time'),
  },
  positional: ['topic'],
  async run({ cluster, clock }, { topic, at }) {
    const addresses = new Map(
      (await cluster.readableBrokersOf(topic)).map(({ brokerName, address }) => [brokerName, address]),
    )
    const rows = await mapConcurrently(await cluster.physicalQueues(topic), async (queue) => {
      const { brokerName, queueId } = queue
      const fields = { topic, queueId, lo: false }
      const { extFields } = await cluster.broker(
        addresses.get(brokerName) ?? '',
        RequestCode.GET_EARLIEST_MSG_STORETIME,
        fields,
      )
      const storedMs = Number(extFields.timestamp ?? -1)
      const offset =
        at === undefined
          ? undefined
          : await cluster.client.admin.searchOffset(queue, timeMs(at, clock.nowMs()))
      return { broker: brokerName, queue: queueId, ...timeCells('earliest', storedMs, clock), offset }
    })
    return table(
      rows,
      at === undefined ? ['broker', 'queue', 'earliest'] : ['broker', 'queue', 'earliest', 'offset'],
    )
  },
})

/** Defines a command that makes each selected master delete expired files. */
function cleanupVerb(
  name: string,
  code: number,
  parts: { about: string; files: string; mqadmin: string },
): Verb {
  return verb('broker', name, {
    about: parts.about,
    options: brokerOptions,
    mqadmin: { name: parts.mqadmin, flags: { 'b,brokerAddr': 'broker', 'c,cluster': 'cluster' } },
    async run({ cluster }, input) {
      const masters = await cluster.masters(input)
      const lines: string[] = []
      for (const { address, brokerName } of masters)
        lines.push(`${brokerName}: ${deletedText(await deleteAll(cluster, address, code), parts.files)}`)
      return done(lines)
    },
  })
}

/**
 * Repeats the request until it deletes nothing, because a broker deletes only some log files at a time.
 * @returns the number of files. Undefined for RocketMQ brokers, which do not return it
 */
async function deleteAll(cluster: Cluster, address: string, code: number): Promise<number | undefined> {
  for (let sum = 0; ; ) {
    const count = Number((await cluster.broker(address, code)).extFields[DELETED_COUNT])
    if (Number.isNaN(count)) return undefined
    if (count <= 0) return sum
    sum += count
  }
}

function deletedText(count: number | undefined, files: string): string {
  if (count === undefined) return `accepted the request. Its log shows which ${files} files it deletes`
  return count === 0
    ? `deleted no ${files} files. None has expired, or the broker still needs them`
    : `deleted ${countText(count, `expired ${files} file`)}`
}

const cleanQueues = cleanupVerb('clean-queues', RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE, {
  about: 'delete consume queue files whose messages have expired',
  files: 'consume queue',
  mqadmin: 'cleanExpiredCQ',
})

const cleanLog = cleanupVerb('clean-log', RequestCode.DELETE_EXPIRED_COMMITLOG, {
  about: 'free the disk space of expired and deleted messages now',
  files: 'commit log',
  mqadmin: 'deleteExpiredCommitLog',
})

export const brokerVerbs: readonly Verb[] = [
  ...[listVerb, statusVerb, configVerb, setVerb, lagVerb, statsVerb, earliestVerb, cleanQueues, cleanLog],
]

function brokerIdentityCells({ cluster, brokerName, brokerId, address }: BrokerAddress): Row {
  return { cluster, broker: brokerName, id: brokerId, address }
}

function ratesOf(info: ReadonlyMap<string, string>): Row {
  // The value lists the rates of the last ten seconds, minute and ten minutes. Use the first.
  const first = (name: string): number => Math.round(Number(info.get(name)?.split(' ')[0] ?? 0) * 10) / 10
  return {
    version: info.get('brokerVersionDesc'),
    inTps: first('putTps'),
    outTps: first('getTransferredTps'),
    diskRatio: Number(info.get('commitLogDiskRatio') ?? 0),
    active: info.get('brokerActive'),
    isActive: new JsonOnly(booleanOf(info.get('brokerActive') ?? '')),
  }
}

function countsOf(info: ReadonlyMap<string, string>): Row {
  const number = (name: string): number => Number(info.get(name) ?? 0)
  return {
    inYesterday: number('msgPutTotalTodayMorning') - number('msgPutTotalYesterdayMorning'),
    outYesterday: number('msgGetTotalTodayMorning') - number('msgGetTotalYesterdayMorning'),
    inToday: number('msgPutTotalTodayNow') - number('msgPutTotalTodayMorning'),
    outToday: number('msgGetTotalTodayNow') - number('msgGetTotalTodayMorning'),
  }
}

/** Sum of one statistic over brokers. Zero if nothing was counted. */
export async function statsOf(
  cluster: Cluster,
  addresses: readonly string[],
  which: { readonly statsName: string; readonly statsKey: string },
): Promise<{ tps: number; sum: number }> {
  let [tps, sum] = [0, 0]
  for (const address of addresses) {
    try {
      const { body } = await cluster.broker(address, RequestCode.VIEW_BROKER_STATS_DATA, which)
      const { statsMinute, statsDay } = decodeBrokerStats(body)
      tps += statsMinute.tps
      sum += statsDay.sum
    } catch (error) {
      // The broker returns an error if nothing has been counted yet.
      if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
    }
  }
  return { tps: Math.round(tps * 100) / 100, sum }
}

/** Names of all topics, or of the given one if it exists. System topics only if requested. */
async function topicNames(cluster: Cluster, topic: string | undefined, system: boolean): Promise<string[]> {
  const brokers = await cluster.readableBrokers()
  if (topic !== undefined) {
    const configs = await mapConcurrently(brokers, ({ address }) => cluster.topicConfig(address, topic))
    return configs.some((config) => config !== undefined) ? [topic] : []
  }
  const hidden = system ? new Set<string>() : await systemTopics(cluster)
  const names = new Set<string>()
  for (const { address } of brokers)
    for (const name of (await topicsOf(cluster, address)).keys()) if (!hidden.has(name)) names.add(name)
  return [...names]
}

/** An output row with the traffic into a topic, and out of it to one consumer group. */
interface TrafficRow extends Row {
  readonly inTps: number
  readonly outTps: number | undefined
}

/** One row per group that consumes the topic, or one row if there is none. */
async function trafficOf(cluster: Cluster, topic: string): Promise<TrafficRow[]> {
  const addresses = (await cluster.readableBrokersOf(topic)).map(({ address }) => address)
  const put = await statsOf(cluster, addresses, { statsName: 'TOPIC_PUT_NUMS', statsKey: topic })
  const groups = await groupsOf(cluster, topic)
  const rows: TrafficRow[] = []
  for (const group of groups.length > 0 ? groups : ['']) {
    const key = { statsName: 'GROUP_GET_NUMS', statsKey: `${topic}@${group}` }
    const got = group === '' ? undefined : await statsOf(cluster, addresses, key)
    rows.push({ topic, group, inTps: put.tps, outTps: got?.tps, in24h: put.sum, out24h: got?.sum })
  }
  return rows
}

function byName([one]: readonly [string, string], [other]: readonly [string, string]): number {
  return one < other ? -1 : 1
}
