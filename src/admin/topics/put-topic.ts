import { RequestCode } from '../../protocol/frame/request-code.ts'
import { EXPLICIT_VALUES_FIELD } from '../../protocol/model/change-scope.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { type TopicConfig, topicConfig } from '../../protocol/model/topic-config.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import type { ScopedCluster } from '../cluster/scoped-cluster.ts'
import type { OrderedTopic } from './queue-lists.ts'
import { reduceReadQueues } from './unread-queues.ts'

/** The topic settings that the user specified. All other settings keep their values. */
interface RequestedTopic {
  readonly topic: string
  readonly queues?: number | undefined
  readonly readQueues?: number | undefined
  readonly writeQueues?: number | undefined
  readonly perm?: number | undefined
  readonly order?: string | undefined
  readonly attributes?: string | undefined
}

/**
 * Creates or changes a topic at a master, unless its catalogue already has the change.
 * @param known the topic's config before the command
 */
export async function putTopicAt(
  cluster: ScopedCluster,
  master: BrokerAddress,
  wanted: RequestedTopic,
  known: TopicConfig | undefined,
): Promise<{ readonly notes: string[]; readonly ordered: OrderedTopic | undefined }> {
  const { attributes, perm, queues, readQueues: read = queues, topic, writeQueues: write = queues } = wanted
  const now = known ?? topicConfig(topic, { readQueueNums: 8, writeQueueNums: 8 })
  const order = wanted.order === undefined ? now.order : wanted.order === 'true'
  const writeQueueNums = write ?? now.writeQueueNums
  const stated = Object.entries({ read, write, perm }).flatMap(([name, value]) =>
    value === undefined ? [] : name,
  )
  const put = async (readQueueNums: number): Promise<void> => {
    if (cluster.hasReached(master)) return
    await cluster.broker(master.address, RequestCode.UPDATE_AND_CREATE_TOPIC, {
      topic,
      defaultTopic: SystemTopic.AUTO_CREATE,
      readQueueNums,
      writeQueueNums,
      perm: perm ?? now.perm,
      topicFilterType: now.topicFilterType,
      topicSysFlag: now.topicSysFlag,
      order,
      attributes,
      [EXPLICIT_VALUES_FIELD]: stated.join(',') || undefined,
    })
  }
  const ordered = order ? { ...master, topic, queues: writeQueueNums, wasOrdered: now.order } : undefined
  const [before, after] = [now.readQueueNums, read ?? now.readQueueNums]
  if (known && after < before) {
    const isExplicit = wanted.readQueues !== undefined
    return {
      notes: await reduceReadQueues(cluster, master, { topic, before, after, isExplicit, put }),
      ordered,
    }
  }
  await put(after)
  return { notes: [], ordered }
}
