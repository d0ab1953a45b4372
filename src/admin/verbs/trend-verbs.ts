import { MqError } from '../../base/errors.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { required } from '../option.ts'
import { trendOutput, trendRangeOption, trendsAt, trendTexts } from '../reports/trend-output.ts'
import { type Verb, verb } from '../verb.ts'
import { newestFirst } from '../verb-specs.ts'
import { brokerOptions } from './selection.ts'

const brokerHistoryVerb = verb('broker', 'history', {
  about: 'show the past rates, lag, size and disk usage of brokers, and when a disk will be full',
  ...trendTexts,
  options: { range: trendRangeOption, ...brokerOptions },
  api: { changes: false, rows: 'HistoryStep', record: 'Forecast' },
  mcp: {
    about: 'Past rates, lag and disk usage, newest first, and when a disk is full.',
    paging: 'skip',
    rank: newestFirst,
  },
  async run(context, { range, ...chosen }) {
    const brokers = await context.cluster.selectedBrokers(chosen)
    return trendOutput(context, await trendsAt(context, brokers, RequestCode.TERN_GET_TREND, { range }))
  },
})

const topicHistoryVerb = verb('topic', 'history', {
  about: 'show the past rates and size of a topic, and the lag of its groups',
  ...trendTexts,
  positional: ['topic'],
  options: { topic: required('topic', 'name of the topic'), range: trendRangeOption, ...brokerOptions },
  api: { changes: false, rows: 'HistoryStep', record: 'Forecast' },
  mcp: { about: 'Past rates, lag and size of one topic, newest first.', paging: 'skip', rank: newestFirst },
  async run(context, { range, topic, ...chosen }) {
    const brokers = topic === '' ? [] : await context.cluster.selectedBrokers(chosen)
    const trends = await trendsAt(context, brokers, RequestCode.TERN_GET_TREND, { range, topic })
    if (trends.length === 0) throw new MqError('topicNotExist', `topic ${topic} does not exist`)
    return trendOutput(context, trends)
  },
})

const groupHistoryVerb = verb('group', 'history', {
  about: 'show the past rates and lag of a group, and when its backlog will be gone',
  ...trendTexts,
  positional: ['group'],
  options: { group: required('group', 'name of the group'), range: trendRangeOption, ...brokerOptions },
  api: { changes: false, rows: 'HistoryStep', record: 'Forecast' },
  mcp: {
    about: 'Past rates and lag of one group, newest first, and when its backlog is gone.',
    paging: 'skip',
    rank: newestFirst,
  },
  async run(context, { group, range, ...chosen }) {
    const brokers = group === '' ? [] : await context.cluster.selectedBrokers(chosen)
    const trends = await trendsAt(context, brokers, RequestCode.TERN_GET_TREND, { range, group })
    if (trends.length === 0) throw new MqError('groupNotExist', `group ${group} does not exist`)
    return trendOutput(context, trends)
  },
})

export const trendVerbs: readonly Verb[] = [brokerHistoryVerb, topicHistoryVerb, groupHistoryVerb]
