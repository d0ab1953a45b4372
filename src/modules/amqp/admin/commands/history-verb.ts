import { required } from '../../../../admin/option.ts'
import {
  trendOutput,
  trendRangeOption,
  trendsAt,
  trendTexts,
} from '../../../../admin/reports/trend-output.ts'
import { type Verb, verb } from '../../../../admin/verb.ts'
import { newestFirst } from '../../../../admin/verb-specs.ts'
import { amqpCalls } from '../calls.ts'
import { hostsAddress, vhostOptions } from './vhost-calls.ts'

const queueHistoryVerb = verb('queue', 'history', {
  about: 'show the past rates, length and size of a queue, and when it will be empty',
  ...trendTexts,
  positional: ['queue'],
  options: { queue: required('queue', 'name of the queue'), range: trendRangeOption, ...vhostOptions },
  api: { changes: false, rows: 'HistoryStep', record: 'Forecast' },
  mcp: { about: 'Past rates and length of one AMQP queue, newest first.', paging: 'skip', rank: newestFirst },
  async run(context, { broker, cluster, ...fields }) {
    const code = amqpCalls.TERN_GET_QUEUE_TREND
    const address = await hostsAddress(context, { broker, cluster, vhost: fields.vhost })
    // Ask the leader first, because only the leader knows whether the queue exists.
    await context.cluster.broker(address, amqpCalls.TERN_GET_QUEUE, fields)
    const all = await context.cluster.brokers()
    const owner = all.find((each) => each.address === address)?.brokerName
    const replicas = owner
      ? all.filter(({ brokerName }) => brokerName === owner)
      : [{ address, brokerName: address }]
    return trendOutput(context, await trendsAt(context, replicas, code, fields))
  },
})

export const queueHistoryVerbs: readonly Verb[] = [queueHistoryVerb]
