import { MqError } from '../../base/errors.ts'
import { decodeTrend, TREND_RANGES } from '../../protocol/body/trends.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { askAll, type Server } from '../cluster/ask-all.ts'
import type { Fields } from '../cluster/cluster.ts'
import { hostOptions, hostsAddress } from '../../modules/amqp/admin/commands/host-calls.ts'
import { oneOf, required } from '../option.ts'
import { spanText, timeCells } from '../output/rows.ts'
import { diskForecast, type LagForecast, lagForecast } from '../reports/forecast.ts'
import { mergedTrend, type ReplicaTrend } from '../reports/merged-trend.ts'
import { type Output, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { impatient } from './history-verbs.ts'
import { choice } from './topic-verbs.ts'

const range = oneOf('1h', TREND_RANGES, 'how far to look back')

const common = {
  empty: 'Nothing was recorded in this range.',
  needs: 'Only TernMQ brokers from 0.12.0 on keep a history, unless historyBytesMax is 0.',
}

const ofBrokers = verb('broker', 'history', {
  about: 'show the past rates, lag, size and disk usage of brokers, and when a disk will be full',
  ...common,
  options: { range, ...choice },
  async run(context, { range, ...chosen }) {
    const brokers = await context.cluster.chosen(chosen)
    return outputOf(context, await trendsAt(context, brokers, RequestCode.TERN_GET_TREND, { range }))
  },
})

const ofTopic = verb('topic', 'history', {
  about: 'show the past rates and size of a topic, and the lag of its groups',
  ...common,
  positional: ['topic'],
  options: { topic: required('topic', 'name of the topic'), range, ...choice },
  async run(context, { range, topic, ...chosen }) {
    const brokers = topic === '' ? [] : await context.cluster.chosen(chosen)
    const trends = await trendsAt(context, brokers, RequestCode.TERN_GET_TREND, { range, topic })
    if (trends.length === 0) throw new MqError('topicNotExist', `topic ${topic} does not exist`)
    return outputOf(context, trends)
  },
})

const ofGroup = verb('group', 'history', {
  about: 'show the past rates and lag of a group, and when its backlog will be gone',
  ...common,
  positional: ['group'],
  options: { group: required('group', 'name of the group'), range, ...choice },
  async run(context, { group, range, ...chosen }) {
    const brokers = group === '' ? [] : await context.cluster.chosen(chosen)
    const trends = await trendsAt(context, brokers, RequestCode.TERN_GET_TREND, { range, group })
    if (trends.length === 0) throw new MqError('groupNotExist', `group ${group} does not exist`)
    return outputOf(context, trends)
  },
})

const ofQueue = verb('queue', 'history', {
  about: 'show the past rates, length and size of a queue, and when it will be empty',
  ...common,
  positional: ['queue'],
  options: { queue: required('queue', 'name of the queue'), range, ...hostOptions },
  async run(context, { broker, cluster, ...fields }) {
    const code = RequestCode.TERN_GET_QUEUE_TREND
    const address = await hostsAddress(context, { broker, cluster, vhost: fields.vhost })
    // only the leader knows whether the queue exists
    await context.cluster.broker(address, RequestCode.TERN_GET_QUEUE, fields)
    const all = await context.cluster.brokers()
    const owner = all.find((each) => each.address === address)?.brokerName
    const replicas = owner
      ? all.filter(({ brokerName }) => brokerName === owner)
      : [{ address, brokerName: address }]
    return outputOf(context, await trendsAt(context, replicas, code, fields))
  },
})

export const trendVerbs: readonly Verb[] = [ofBrokers, ofTopic, ofGroup, ofQueue]

/** Asks the replicas too: each has the rates of the time in which it was the leader. */
async function trendsAt(
  given: VerbContext,
  brokers: readonly Server[],
  code: number,
  fields: Fields,
): Promise<ReplicaTrend[]> {
  const context = impatient(given)
  const found = await askAll(context, brokers, async ({ address }) => {
    const { body } = await context.cluster.broker(address, code, fields)
    return body.length > 0 ? [decodeTrend(body)] : []
  })
  return found.map(({ item, server: { address, brokerName } }) => {
    if (item.isLeftOut)
      context.warn(`${brokerName} at ${address} is left out: its history is full. Raise historyBytesMax`)
    return { ...item, address, brokerName }
  })
}

function outputOf({ clock }: VerbContext, trends: readonly ReplicaTrend[]): Output {
  const { stepSeconds, steps } = mergedTrend(trends)
  const [lag, disk] = [lagForecast(steps), diskForecast(trends)]
  const rows = steps.map(
    ({ atMs, isComplete: _, ...figures }): Row => ({ ...timeCells('at', atMs, clock), ...figures }),
  )
  const isKnown = (name: string): boolean => rows.some((row) => row[name] !== undefined)
  const columns = ['at', 'inPerSecond', 'outPerSecond', 'lag', 'lagMax', 'bytes', 'diskPercent'].filter(
    isKnown,
  )
  const notes = [
    ...(steps.at(-1)?.lag ? lagNotes(lag) : []),
    ...(disk
      ? [`At this rate, the disk of ${disk.diskFullAt} is full in ${spanText(disk.diskFullSeconds * 1000)}.`]
      : []),
  ]
  return {
    ...table(rows, columns, notes.length > 0 ? notes : undefined),
    spare: ['lagMax'],
    record: { stepSeconds, ...lag, ...disk },
  }
}

function lagNotes({ lagGoneSeconds, lagPerSecond }: LagForecast): string[] {
  if (lagGoneSeconds !== undefined)
    return [`At this rate, the backlog is gone in ${spanText(lagGoneSeconds * 1000)}.`]
  if (lagPerSecond === undefined) return []
  return [
    lagPerSecond > 0 ? `The backlog grows by ${lagPerSecond} per second.` : 'The backlog is not shrinking.',
  ]
}
