import { asLocalChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { both, ifPresent, onCluster, onGroup, onTopic } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { clientCounts } from '../../../../broker/admin/reports/client-counts.ts'
import { memoryInfo, runtimeInfo } from '../../../../broker/admin/runtime-info.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { NameClaim } from '../../../../cluster/registration/name-claim.ts'
import { encodeBrokerStats } from '../../../../protocol/body/broker-stats-data.ts'
import {
  CLIENTS_INFO,
  EXTENDED_INFO,
  PERMISSION_INFO,
  SAME_NAME_INFO,
  UNREGISTERED_INFO,
} from '../../../../protocol/body/cluster-info.ts'
import { encodeConsumeQueueRange } from '../../../../protocol/body/consume-queue-data.ts'
import { encodeKvTable } from '../../../../protocol/body/kv-table.ts'
import {
  encodeReplicationStatus,
  type ReplicationStatus,
} from '../../../../protocol/body/replication-status.ts'
import { putInt64 } from '../../../../protocol/bytes/big-endian.ts'
import { ClientVersion } from '../../../../protocol/frame/client-version.ts'
import { Language } from '../../../../protocol/frame/language.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { DELETED_COUNT, RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { FastJson } from '../../../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { dataVersionJson } from '../../../../protocol/model/data-version.ts'
import { ConsumeQueueQuery } from '../../model/admin/consume-queue-query.ts'

export const brokerInfoRequests = {
  GET_BROKER_RUNTIME_INFO: asQuery(onCluster('Get'), { atMember: 'own' }),
  VIEW_BROKER_STATS_DATA: asQuery(onCluster('Get'), { atMember: 'own' }),
  QUERY_CONSUME_QUEUE: asQuery(
    both(onTopic('topic', 'Get'), ifPresent('consumerGroup', onGroup('consumerGroup', 'Get'))),
  ),
  CLEAN_EXPIRED_CONSUMEQUEUE: asLocalChange(onCluster('Update'), { atMember: 'own' }),
  DELETE_EXPIRED_COMMITLOG: asLocalChange(onCluster('Update'), { atMember: 'own' }),
  GET_BROKER_HA_STATUS: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_GET_REPLICATION: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_GET_SLAVE_READS: asQuery(both(onTopic('topic', 'Get'), onGroup('group', 'Get'))),
  TERN_GET_EXPIRED_ENDS: asQuery(onCluster('Get')),
  GET_TIMER_CHECK_POINT: asQuery(onCluster('Get')),
  GET_TIMER_METRICS: asQuery(onCluster('Get')),
} satisfies RequestDeclarations

/**
 * Handles requests for the broker's state, statistics and files (docs/protocol/requests.md#offsets-and-messages and
 * #administration).
 * @param groupBefore see `ReplicationStatus`
 * @param extendedFacts returns the runtime info fields that only a request with `EXTENDED_INFO` gets
 * @param holdersFor returns what uses the disk space, as far as the sender may see it
 */
export function brokerInfoHandlers(
  broker: Broker,
  claim: Pick<NameClaim, 'conflict' | 'waitsFor'>,
  groupBefore: () => string | undefined = () => undefined,
  extendedFacts: () => Readonly<Record<string, string>> = () => ({}),
  holdersFor?: (request: Request) => string,
): HandlersByCode {
  return {
    ...fileHandlers(broker),
    ...replicaHandlers(broker, () => ({ waitsFor: claim.waitsFor, groupBefore: groupBefore() })),
    [RequestCode.GET_BROKER_RUNTIME_INFO]: async (request) => {
      const { language, version } = request
      const info = runtimeInfo(broker, holdersFor?.(request))
      // Omit `brokerVersion` for mqadmin 5.5 and later, to match RocketMQ's output. Older tools still need the field.
      if (language === Language.JAVA && version >= ClientVersion.V5_5_0) info.delete('brokerVersion')
      if (request.optionalText(EXTENDED_INFO) === 'true')
        await addExtendedInfo(info, broker, { ...extendedFacts(), ...Object.fromEntries(memoryInfo(broker)) })
      if (claim.conflict !== undefined) info.set(SAME_NAME_INFO, claim.conflict)
      for (const { error, namesrv } of broker.registrations())
        if (error !== undefined) info.set(UNREGISTERED_INFO + namesrv, error)
      return { body: encodeKvTable(info) }
    },
    [RequestCode.VIEW_BROKER_STATS_DATA]: (request) => {
      const [name, key] = [request.text('statsName'), request.text('statsKey')]
      const stats = broker.stats.find(name, key)
      if (stats) return { body: encodeBrokerStats(stats) }
      return { code: ResponseCode.SYSTEM_ERROR, remark: `The stats <${name}> <${key}> not exist` }
    },
  }
}

async function addExtendedInfo(
  info: Map<string, string>,
  broker: Broker,
  facts: Readonly<Record<string, string>>,
): Promise<void> {
  const { features, settings } = broker
  for (const [name, value] of Object.entries(facts)) info.set(name, value)
  for (const [name, value] of features.flatMap((feature) => feature.toolInfo?.() ?? [])) info.set(name, value)
  info.set(PERMISSION_INFO, String(settings.brokerPermission))
  for (const [kind, count] of await clientCounts(broker)) info.set(CLIENTS_INFO + kind, String(count))
}

/** Requests for queues and files of the store. */
function fileHandlers(broker: Broker): HandlersByCode {
  const { files } = broker
  const ranges = new ConsumeQueueQuery(broker)
  return {
    [RequestCode.QUERY_CONSUME_QUEUE]: (request) => {
      const queue = { topic: request.text('topic'), queueId: request.integer('queueId') }
      const range = ranges.read(queue, {
        first: request.integer('index'),
        count: request.integer('count'),
        group: request.optionalText('consumerGroup'),
      })
      if (range) return { body: encodeConsumeQueueRange(range) }
      return { code: ResponseCode.SYSTEM_ERROR, remark: `${queue.queueId}@${queue.topic} is not exist!` }
    },
    [RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE]: async () => ({
      extFields: { [DELETED_COUNT]: String(await files.deleteExpiredQueues()) },
    }),
    [RequestCode.DELETE_EXPIRED_COMMITLOG]: async () => ({
      extFields: { [DELETED_COUNT]: String(await files.deleteExpiredLog()) },
    }),
  }
}

/**
 * Handles requests about replication, and requests from slaves to their master.
 * @param nameFacts returns status fields on whether this broker holds its broker name
 */
function replicaHandlers(
  broker: Broker,
  nameFacts: () => Pick<ReplicationStatus, 'waitsFor' | 'groupBefore'>,
): HandlersByCode {
  return {
    [RequestCode.GET_BROKER_HA_STATUS]: () => ({ body: haStatus(broker) }),
    [RequestCode.TERN_GET_REPLICATION]: () => {
      if (!broker.replication) throw new MqError('notSupported', 'this broker does not replicate')
      return {
        body: encodeReplicationStatus({
          ...broker.replication.status(),
          ...nameFacts(),
          timeMs: broker.host.clock.nowMs(),
        }),
      }
    },
    [RequestCode.TERN_GET_SLAVE_READS]: (request) => {
      const queue = { group: request.text('group'), topic: request.text('topic') }
      const range = broker.slaveReads.rangeOf({ ...queue, queueId: request.integer('queueId') })
      return { extFields: range ? { from: String(range.from), to: String(range.to) } : {} }
    },
    [RequestCode.TERN_GET_EXPIRED_ENDS]: async (request) => {
      const page = { logStart: request.integer('logStart'), after: request.optionalText('after') ?? '' }
      return { body: await broker.store.expiredQueues.page(page) }
    },
    [RequestCode.GET_TIMER_CHECK_POINT]: () => ({ body: timerCheckpoint(broker) }),
    [RequestCode.GET_TIMER_METRICS]: () => ({ body: timerMetrics(broker) }),
  }
}

/**
 * Returns the state of replication in the form that mqadmin haStatus prints. As in RocketMQ, the
 * fields of the other role are 0.
 */
function haStatus({ files, replication, role }: Broker): Buffer {
  const status = replication?.status()
  const isSlave = role.isSlave
  const slaves = status?.slaves.filter(({ problem }) => problem === '') ?? []
  return fastJsonBytes({
    haClientRuntimeInfo: {
      lastReadTimestamp: status?.masterReadMs ?? 0,
      lastWriteTimestamp: status?.masterWriteMs ?? 0,
      ...(isSlave && { masterAddr: status?.masterHaAddress ?? '' }),
      masterFlushOffset: 0,
      maxOffset: isSlave ? files.logEnd : 0,
      transferredByteInSecond: isSlave ? (status?.self.bytesPerSecond ?? 0) : 0,
    },
    haConnectionInfo: slaves.map(
      ({ address, bytesPerSecond, connectedFrom, isInSync, lagBytes, logEnd }) => ({
        addr: connectedFrom ?? address,
        diff: lagBytes,
        inSync: isInSync,
        slaveAckOffset: logEnd,
        transferFromWhere: logEnd,
        transferredByteInSecond: bytesPerSecond,
      }),
    ),
    inSyncSlaveNums: slaves.filter(({ isInSync }) => isInSync).length,
    master: !isSlave,
    masterCommitLogMaxOffset: isSlave ? 0 : files.logEnd,
  })
}

/**
 * Returns the progress of timer messages in the RocketMQ format's TimerCheckpoint: seven int64.
 * These are the time up to which messages are delivered, the flushed position of RocketMQ's timer
 * log, the indexed offset of the timer topic (twice, once for the master), and a data version.
 */
function timerCheckpoint({ host, timers }: Broker): Buffer {
  const { indexed, lateMs } = timers.progress
  const body = Buffer.alloc(56)
  putInt64(body, 0, host.clock.nowMs() - lateMs)
  putInt64(body, 16, indexed)
  putInt64(body, 24, indexed)
  return body
}

/** Returns the number of waiting timer messages by target topic (RocketMQ's TimerMetrics). */
function timerMetrics({ timers }: Broker): Buffer {
  const { version, waiting } = timers.counts()
  const counts = waiting.map(({ topic, count, changedMs }): [string, FastJson] => [
    topic,
    { count, timeStamp: changedMs },
  ])
  return fastJsonBytes({ dataVersion: dataVersionJson(version), timingCount: new Map(counts) })
}
