import { MqError, messageOf } from '../../base/errors.ts'
import { highestOf } from '../../base/lists.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { prettyFastJson } from '../../protocol/json/fastjson-writer.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { tableSizesOf } from '../cluster/broker-tables.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { runtimeInfo } from '../cluster/runtime-info.ts'
import { mapGroups } from '../groups/group-progress.ts'
import { integer, optionalInteger, text } from '../option.ts'
import { countText, timeCells } from '../output/rows.ts'
import { done, type Output, pause, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { statsOf } from './broker-verbs.ts'
import { brokerOptions } from './selection.ts'

const COUNT_RANGE = { min: 1, max: 1_000_000 }

/** Settings that mqadmin exports (ExportConfigsCommand of RocketMQ 5.5). */
const EXPORTED_SETTINGS = [
  ...['brokerClusterName', 'brokerId', 'brokerName', 'brokerRole', 'fileReservedTime', 'filterServerNums'],
  ...['flushDiskType', 'maxMessageSize', 'messageDelayLevel', 'msgTraceTopicName', 'slaveReadEnable'],
  ...['traceOn', 'traceTopicEnable', 'useTLS', 'autoCreateTopicEnable', 'autoCreateSubscriptionGroup'],
]

const exportOptions = {
  cluster: brokerOptions.cluster,
  dir: text('folder', 'write a JSON file to this folder, as mqadmin does, instead of printing'),
}
const mqadminExportFlags = { 'c,clusterName': 'cluster', 'f,filePath': 'dir' } as const

const listVerb = verb('cluster', 'list', {
  about: 'list all clusters with their brokers',
  empty: 'No broker is registered.',
  options: {},
  api: { changes: false, rows: 'Cluster' },
  async run({ cluster }) {
    const brokers = await cluster.brokers()
    const names = [...new Set(brokers.map((broker) => broker.cluster))]
    return table(
      names.map((name) => {
        const those = brokers.filter((broker) => broker.cluster === name)
        const masters = those.filter(({ brokerId }) => brokerId === 0)
        const of = masters.map(({ brokerName }) => brokerName).join(', ')
        return {
          cluster: name,
          masters: masters.length,
          replicas: those.length - masters.length,
          brokers: of,
        }
      }),
      ['cluster', 'masters', 'replicas', 'brokers'],
    )
  },
})

const probeVerb = verb('cluster', 'probe', {
  about: 'measure the send latency of each broker with test messages',
  options: {
    cluster: brokerOptions.cluster,
    count: integer(100, COUNT_RANGE, 'messages per broker'),
    size: integer(128, { min: 1, max: 4_194_304, unit: 'bytes' }, 'bytes per message'),
  },
  mqadmin: {
    name: 'clusterRT',
    flags: {
      'a,amount': 'count',
      's,size': 'size',
      'c,cluster': 'cluster',
      'p,print log': '',
      'm,machine room': '',
      'i,interval': '',
    },
  },
  async run(context, { cluster: name, count, size }) {
    const { cluster, signal } = context
    const producer = cluster.client.producer({ group: 'ternmq-probe', retries: 0 })
    const rows: Row[] = []
    for (const { brokerName, cluster: of } of await cluster.masters({ cluster: name })) {
      // The probe sends to the topic named after the broker, which each broker has for tools.
      const took: number[] = []
      let failed = 0
      for (let i = 0; i < count && !signal.aborted; i++) {
        const beganMs = context.clock.monoMs()
        try {
          const { status } = await producer.send(
            { topic: brokerName, body: Buffer.alloc(size, 0x61) },
            { queueIndex: i },
          )
          if (status !== 'SEND_OK') throw new MqError('timeout', `the send ended with ${status}`)
          took.push(context.clock.monoMs() - beganMs)
        } catch (error) {
          failed++
          context.print({ broker: brokerName, error: messageOf(error) }, `${brokerName}: ${messageOf(error)}`)
        }
        context.progress(i + 1, count, `messages to ${brokerName}`)
      }
      const average = took.reduce((sum, ms) => sum + ms, 0) / Math.max(took.length, 1)
      rows.push({
        cluster: of,
        broker: brokerName,
        sent: took.length,
        failed,
        averageMs: roundToThousandths(average),
        maxMs: roundToThousandths(highestOf(took, 0)),
      })
    }
    const failed = rows.reduce((sum, row) => sum + Number(row.failed), 0)
    const leftOut = cluster.hasLeftOutBroker ? 'not all brokers have a master' : undefined
    return { ...table(rows), failure: failed > 0 ? `${failed} sends failed` : leftOut }
  },
})

const configsVerb = verb('cluster', 'configs', {
  about: 'show the most important settings of all brokers',
  empty: 'No broker has any of these settings.',
  options: exportOptions,
  mqadmin: { name: 'exportConfigs', flags: mqadminExportFlags },
  async run(context, input) {
    const { cluster } = context
    const brokers = await cluster.selectedBrokers({ cluster: input.cluster })
    const masters = brokers.filter(({ brokerId }) => brokerId === 0)
    const brokerConfigs: Record<string, Record<string, string>> = {}
    for (const { address, brokerName } of await cluster.readableBrokers({ cluster: input.cluster })) {
      const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
      const all = parseJavaProperties(body.toString())
      brokerConfigs[brokerName] = Object.fromEntries(
        [...all].filter(([name]) => EXPORTED_SETTINGS.includes(name)),
      )
    }
    const clusterScale = {
      namesrvSize: cluster.client.admin.namesrvAddresses.length,
      masterBrokerSize: masters.length,
      slaveBrokerSize: brokers.length - masters.length,
    }
    if (input.dir !== undefined)
      return writeJsonOutput(context, `${input.dir}/configs.json`, { brokerConfigs, clusterScale })
    const rows = Object.entries(brokerConfigs).flatMap(([broker, config]) =>
      Object.entries(config).map(([name, value]) => ({ broker, name, value })),
    )
    return table(rows, ['broker', 'name', 'value'])
  },
})

const metricsVerb = verb('cluster', 'metrics', {
  about: 'show rates, daily counts, disk usage and sizes of all brokers',
  options: exportOptions,
  mqadmin: { name: 'exportMetrics', flags: mqadminExportFlags },
  async run(context, input) {
    const rows: Record<string, string | number>[] = []
    for (const { address, brokerName } of await context.cluster.readableBrokers({ cluster: input.cluster }))
      rows.push({ broker: brokerName, ...(await metricsOf(context.cluster, address)) })
    if (input.dir === undefined) return table(rows)
    const evaluateReport = Object.fromEntries(rows.map(({ broker, ...figures }) => [String(broker), figures]))
    return writeJsonOutput(context, `${input.dir}/metrics.json`, { evaluateReport })
  },
})

const watchVerb = verb('cluster', 'watch', {
  about: 'report lagging groups repeatedly until Ctrl+C',
  options: {
    intervalSeconds: integer(60, { min: 1, max: 86_400, unit: 's' }, 'seconds between two reports'),
    min: integer(1, { min: 1, max: Number.MAX_SAFE_INTEGER }, 'smallest lag that is reported, in messages'),
    times: optionalInteger(COUNT_RANGE, 'stop after this many reports'),
    cluster: brokerOptions.cluster,
  },
  mqadmin: { name: 'startMonitoring', flags: {} },
  async run(context, { intervalSeconds, min, times, cluster: name }) {
    let rounds = 0
    while (!context.signal.aborted) {
      await reportLag(context, { cluster: name, min })
      if (++rounds === times) break
      await pause(context, intervalSeconds * 1000)
    }
    return done('', { reports: rounds })
  },
})

export const clusterVerbs: readonly Verb[] = [listVerb, probeVerb, configsVerb, metricsVerb, watchVerb]

function writeJsonOutput(
  { writeFile }: VerbContext,
  path: string,
  content: Parameters<typeof prettyFastJson>[0],
): Output {
  writeFile(path, `${prettyFastJson(content)}\n`)
  return done(`export ${path} success`, { file: path })
}

/** Fetches a broker's metrics, under the names that RocketMQ's ExportMetricsCommand uses. */
async function metricsOf(cluster: Cluster, address: string): Promise<Record<string, number>> {
  const info = await runtimeInfo(cluster, address)
  const first = (name: string): number => roundToThousandths(Number(info.get(name)?.split(' ')[0] ?? 0))
  const count = (name: string): number => Number(info.get(name) ?? 0)
  const trans = await statsOf(cluster, [address], {
    statsName: 'TOPIC_PUT_NUMS',
    statsKey: SystemTopic.TRANS_HALF,
  })
  const delayed = await statsOf(cluster, [address], {
    statsName: 'TOPIC_PUT_NUMS',
    statsKey: SystemTopic.SCHEDULE,
  })
  return {
    normalInTps: first('putTps'),
    normalOutTps: first('getTransferredTps'),
    transInTps: trans.tps,
    scheduleInTps: delayed.tps,
    normalOneDayInNum: count('msgPutTotalTodayMorning') - count('msgPutTotalYesterdayMorning'),
    normalOneDayOutNum: count('msgGetTotalTodayMorning') - count('msgGetTotalYesterdayMorning'),
    transOneDayInNum: trans.sum,
    scheduleOneDayInNum: delayed.sum,
    commitLogDiskRatio: roundToThousandths(count('commitLogDiskRatio')),
    consumeQueueDiskRatio: roundToThousandths(count('consumeQueueDiskRatio')),
    messageAverageSize: roundToThousandths(count('putMessageAverageSize')),
    ...(await tableSizesOf(cluster, address)),
  }
}

/** Prints one line for each lagging group. */
async function reportLag(
  { cluster, clock, print }: VerbContext,
  { cluster: name, min }: { cluster: string | undefined; min: number },
): Promise<void> {
  const states = await mapGroups(cluster, { cluster: name }, ({ clients, group, lag, rows }) => {
    const behind = rows.filter((row) => Number(row.lag) > 0 && Number(row.lastTimestamp) > 0)
    const oldestMs = behind.reduce((ms, row) => Math.min(ms, Number(row.lastTimestamp)), clock.nowMs())
    const delaySeconds = behind.length > 0 ? Math.round((clock.nowMs() - oldestMs) / 1000) : undefined
    return { clients, delaySeconds, group, lag }
  })
  for (const { clients, delaySeconds, group, lag } of states.filter((state) => state.lag >= min)) {
    const now = timeCells('time', clock.nowMs(), clock)
    const since = delaySeconds === undefined ? '' : `, for ${delaySeconds} s`
    print(
      { ...now, group, lag, clients, delaySeconds },
      `${now.time} ${group} is ${countText(lag, 'message')} behind${since} and has ${countText(clients, 'client')}`,
    )
  }
}

function roundToThousandths(value: number): number {
  return Math.round(value * 1000) / 1000
}
