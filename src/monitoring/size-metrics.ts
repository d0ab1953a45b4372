import { messageOf } from '../base/errors.ts'
import { gauge, type Metric, type Samples, singleSample, withDistinctLabels } from '../base/metric.ts'
import type { Broker } from '../broker/broker.ts'
import { shownRetention } from '../broker/retention/retention-rule.ts'
import { localBytesOf, type Size, type StoreSize } from '../broker/retention/topic-sizes.ts'
import type { Retention } from '../protocol/body/topic-retention.ts'

/** How long a scrape waits for new sizes before it uses the previous ones. The measurement continues. */
const WAIT_MS_MAX = 1000

/** Only this many of the largest topics get size series. */
const TOPICS_MAX = 1000

/** The store and topic sizes for one scrape. */
export interface Sizes {
  readonly store: StoreSize | undefined
  readonly topics: readonly (readonly [string, Size])[]
}

interface Source {
  readonly broker: Broker
  readonly sizes: Promise<Sizes>
}

export async function sizesOf(broker: Broker): Promise<Sizes> {
  const { host, scope } = broker
  const { sizes } = broker.retention
  const measuring = sizes.recent().then(
    () => undefined,
    (error) => {
      if (!scope.isClosed) host.log.warn({ error: messageOf(error) }, 'could not measure the sizes of topics')
    },
  )
  await scope.sleep(WAIT_MS_MAX, measuring)
  const bytesOf = ([, size]: readonly [string, Size]): number => size.liveBytes + size.deadBytes
  const topics = [...(sizes.last?.topics ?? [])].sort((first, other) => bytesOf(other) - bytesOf(first))
  return { store: sizes.last, topics: topics.slice(0, TOPICS_MAX) }
}

export const sizeMetrics: readonly Metric<Source>[] = [
  storeSizeGauge('ternmq_store_live_bytes', 'Bytes of the messages that are kept', 'liveBytes'),
  storeSizeGauge(
    'ternmq_store_dead_bytes',
    'Bytes of deleted messages and topics that are not free yet',
    'deadBytes',
  ),
  topicSizeGauge('ternmq_topic_size_bytes', 'Bytes of the messages', ({ liveBytes }) => liveBytes),
  topicSizeGauge(
    'ternmq_topic_dead_bytes',
    'Bytes of deleted messages that are not free yet',
    ({ deadBytes }) => deadBytes,
  ),
  ifTiered(
    storeSizeGauge(
      'ternmq_store_remote_bytes',
      'Bytes of the messages that only the bucket has',
      'remoteBytes',
    ),
  ),
  ifTiered(topicSizeGauge('ternmq_topic_local_bytes', 'Bytes of the messages on the disk', localBytesOf)),
  ifTiered(
    topicSizeGauge(
      'ternmq_topic_remote_bytes',
      'Bytes of the messages that only the bucket has',
      ({ remoteBytes }) => remoteBytes,
    ),
  ),
  topicSizeGauge('ternmq_topic_retention_seconds', 'Time for which messages are kept, or -1', (_, { ms }) =>
    ms < 0 ? -1 : ms / 1000,
  ),
  topicSizeGauge(
    'ternmq_topic_retention_bytes',
    'Bytes that each queue keeps, or -1',
    (_, { bytes }) => bytes ?? -1,
  ),
]

function ifTiered(metric: Metric<Source>): Metric<Source> {
  return { ...metric, samples: (source) => (source.broker.tiering ? metric.samples(source) : []) }
}

function storeSizeGauge(name: string, help: string, field: keyof Size): Metric<Source> {
  return gauge(name, help, [], async ({ sizes }) => {
    const { store } = await sizes
    return store ? singleSample(store[field]) : []
  })
}

function topicSizeGauge(
  name: string,
  help: string,
  value: (size: Size, retention: Retention) => number,
): Metric<Source> {
  const samples = async ({ broker: { policies, store }, sizes }: Source): Promise<Samples> => {
    const brokerMs = store.keptMs
    return (await sizes).topics.map(([topic, size]) => ({
      labels: { topic },
      value: value(size, shownRetention(policies.of(topic), brokerMs)),
    }))
  }
  return withDistinctLabels(gauge(name, `${help}, for the ${TOPICS_MAX} largest topics`, ['topic'], samples))
}
