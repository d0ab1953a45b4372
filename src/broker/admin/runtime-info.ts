import { tierInfoEntries } from '../../protocol/body/tier-reports.ts'
import { BROKER_VERSION, versionName } from '../../protocol/frame/client-version.ts'
import type { UnreadableQueues } from '../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { DamagedRecords } from '../../store/read/damaged-records.ts'
import { usedRatioOf } from '../../store/retention/retention-plan.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import { allLogDirs } from '../../store/store-settings.ts'
import type { Broker } from '../broker.ts'
import type { RatedCounter } from '../topics/stats/broker-counters.ts'

/**
 * RocketMQ's statistics of its thread pools. TernMQ does not queue requests for threads, so the
 * queues are always empty.
 */
const THREAD_POOLS: readonly (readonly [string, number])[] = [
  ['send', 10_000],
  ['pull', 100_000],
  ['litePull', 100_000],
  ['query', 20_000],
  ['ack', 100_000],
]

/**
 * Returns the state of a broker (GET_BROKER_RUNTIME_INFO) under RocketMQ's names, with all values as text.
 * @param holdersText the largest users of disk space, from `SpaceHolders.textFor`
 */
export function runtimeInfo(broker: Broker, holdersText?: string): Map<string, string> {
  return new Map<string, string>([
    ...identityInfo(broker),
    ...sendStatsInfo(broker),
    ...fetchStatsInfo(broker),
    ...dailyTotalsInfo(broker),
    ...commitLogInfo(broker),
    ...diskInfo(broker),
    ...spaceHoldersInfo(broker, holdersText),
    ...threadPoolInfo(),
    ...broker.features.flatMap((feature) => feature.runtimeInfo?.() ?? []),
    ...timerInfo(broker),
    ...securityInfo(broker),
    ...tierInfo(broker),
  ])
}

/** The part of `runtimeInfo` that alerts need. */
export function storeInfo(broker: Broker): Map<string, string> {
  return new Map([
    ...diskInfo(broker),
    ...spaceHoldersInfo(broker),
    ...memoryInfo(broker),
    ...refusalInfo(broker.refusal),
    ...repairInfo(broker.store, broker.host),
    ...tierInfo(broker),
    ...clockErrorInfo(broker.store.groupClock.aheadMs),
    ...securityInfo(broker),
  ])
}

type InfoPairs = readonly (readonly [string, string])[]

function identityInfo(broker: Broker): InfoPairs {
  // Read the clock first: if it has jumped, reading it also corrects the start time.
  const nowMs = broker.host.clock.nowMs()
  const { startedMs } = broker.lifecycle
  return [
    ['brokerVersionDesc', versionName(BROKER_VERSION)],
    ['brokerVersion', String(BROKER_VERSION)],
    // A slave counts as inactive, because it delivers no delayed messages and checks no transactions.
    ['brokerActive', String(!broker.role.isSlave)],
    ['bootTimestamp', String(startedMs)],
    ['startAcceptSendRequestTimeStamp', '0'],
    ['runtime', durationText(nowMs - startedMs)],
  ]
}

/** Statistics of stored messages. A slave counts what it has replicated, as in RocketMQ. */
function sendStatsInfo({ counters, role, stats: { putLatency }, store: { copied } }: Broker): InfoPairs {
  const { putFailed } = counters
  const { isSlave } = role
  const [put, putRecordBytes] = isSlave
    ? [copied.count, copied.bytes]
    : [counters.put, counters.putRecordBytes]
  return [
    ['putTps', ratesText(counters.rates(isSlave ? 'copied' : 'put'))],
    ['putMessageTimesTotal', String(put)],
    ['putMessageSizeTotal', String(putRecordBytes)],
    ['putMessageAverageSize', doubleText(put > 0 ? putRecordBytes / put : 0)],
    ['putMessageFailedTimes', String(putFailed)],
    ['putMessageEntireTimeMax', String(putLatency.maxMs)],
    ['putMessageDistributeTime', putLatency.distribution],
    ['putLatency99', putLatency.percentile(0.99).toFixed(2)],
    ['putLatency999', putLatency.percentile(0.999).toFixed(2)],
  ]
}

function fetchStatsInfo({ counters }: Broker): InfoPairs {
  const rates = (counter: RatedCounter): number[] => counters.rates(counter)
  const missed = rates('pullsMissed')
  const all = rates('pullsFound').map((found, index) => found + (missed[index] ?? 0))
  return [
    ['getFoundTps', ratesText(rates('pullsFound'))],
    ['getMissTps', ratesText(missed)],
    ['getTotalTps', ratesText(all)],
    ['getTransferredTps', ratesText(rates('fetched'))],
    // RocketMQ 4 and its mqadmin use this misspelled name.
    ['getTransferedTps', ratesText(rates('fetched'))],
    ['getMessageEntireTimeMax', String(counters.loadMsMax)],
  ]
}

/** Numbers of messages in users' topics, at the last two midnights and now. Tools compute the differences. */
function dailyTotalsInfo({ counters }: Broker): InfoPairs {
  const { todayMorning, userFetched, userPut, yesterdayMorning } = counters
  return [
    ['msgPutTotalYesterdayMorning', String(yesterdayMorning.put)],
    ['msgPutTotalTodayMorning', String(todayMorning.put)],
    ['msgPutTotalTodayNow', String(userPut)],
    ['msgGetTotalYesterdayMorning', String(yesterdayMorning.fetched)],
    ['msgGetTotalTodayMorning', String(todayMorning.fetched)],
    ['msgGetTotalTodayNow', String(userFetched)],
  ]
}

function commitLogInfo({ host, retryOwners, store }: Broker): InfoPairs {
  const { durableEnd, end, minOffset } = store.log
  return [
    ['commitLogMinOffset', String(minOffset)],
    ['commitLogMaxOffset', String(end)],
    ['dispatchBehindBytes', String(end - store.confirmedEnd)],
    ['dispatchMaxBuffer', '0'],
    ['remainHowManyDataToFlush', bytesText(end - durableEnd)],
    // RocketMQ reports this value when it has no pool of off-heap buffers.
    ['remainTransientStoreBufferNumbs', '2147483647'],
    ['pageCacheLockTimeMills', '0'],
    ['earliestMessageTimeStamp', String(store.earliestStoredMs() ?? -1)],
    ...expiredOffsetInfo(store),
    ...refusalInfo(store.refusal),
    ...checkpointFailureInfo(store.checkpointFailure, host.clock.monoMs()),
    ...unreadableQueuesInfo(store.queues.folders.unreadable),
    ...damageInfo(store.damaged),
    ...untraceableRetries(retryOwners),
    ...repairInfo(store, host),
    ...truncationInfo(store.recovery?.cut?.recordCount),
    ...storeTimeAheadInfo(store.time.reportedAheadMs),
    ...clockErrorInfo(store.groupClock.aheadMs),
  ]
}

function securityInfo({ monitors: { certificates, identityProviders } }: Broker): InfoPairs {
  return Object.entries({
    tlsWarning: certificates?.warning ?? '',
    identityWarning: identityProviders?.warning ?? '',
    identityDigest: identityProviders?.digest ?? '',
  }).filter(([, value]) => value !== '')
}

/** Reports why messages are rejected, if they are. Not in RocketMQ. */
function refusalInfo(reason: string | undefined): InfoPairs {
  return reason === undefined ? [] : [['messagesRefused', reason]]
}

/** Reports failing checkpoints, if any. Not in RocketMQ. */
function checkpointFailureInfo(failure: MessageStore['checkpointFailure'], monoMs: number): InfoPairs {
  if (!failure) return []
  return [
    ['checkpointFailure', failure.reason],
    ['checkpointFailingMs', String(Math.round(monoMs - failure.sinceMs))],
  ]
}

/** Reports unreadable queues, if any. Not in RocketMQ. */
function unreadableQueuesInfo({ count, newest }: UnreadableQueues): InfoPairs {
  if (newest === undefined) return []
  return [
    ['unreadableQueues', String(count)],
    ['unreadableQueueNewest', newest],
  ]
}

/** Reports retries whose consumer group could not be determined, if any. Not in RocketMQ. */
function untraceableRetries({ untraceable }: Broker['retryOwners']): InfoPairs {
  if (!untraceable) return []
  return [
    ['untraceableRetries', String(untraceable.count)],
    ['untraceableRetryTopic', untraceable.topic],
  ]
}

/** Reports up to which offset the log has expired, as segments can keep older messages. Not in RocketMQ. */
function expiredOffsetInfo(store: MessageStore): InfoPairs {
  return usesSegments(store) ? [['commitLogExpiredOffset', String(store.expiredEnd)]] : []
}

/** Reports damaged records, if any. Not in RocketMQ. */
function damageInfo({ count, newest }: DamagedRecords): InfoPairs {
  if (!newest) return []
  const { topic, queueId, queueOffset } = newest
  return [
    ['damagedRecords', String(count)],
    ['damagedRecordNewest', `${topic}, queue ${queueId}, offset ${queueOffset}`],
  ]
}

const LOST_TOPICS_MAX = 10

/** Reports lost data, file repairs and scrub results, if any. Not in RocketMQ. */
function repairInfo(
  { damage, repairWriter, scrubber, segments }: MessageStore,
  { fileRepairs }: Broker['host'],
): InfoPairs {
  const values = {
    logIncomplete: damage.problem,
    logLostBytes: repairWriter.lostBytes,
    logRepairedBytes: fileRepairs?.logBytes,
    repairedFiles: fileRepairs?.count,
    repairedFileNewest: fileRepairs?.newest?.path,
    segmentLostTopics: segments.damage.lostTopics.slice(0, LOST_TOPICS_MAX).join(', '),
    segmentRepairedBytes: fileRepairs?.segmentBytes,
    scrubFailure: scrubber.status.failure,
    scrubbedTimestamp: scrubber.status.lastPassEndMs,
  }
  return Object.entries(values).flatMap(([name, value]): InfoPairs => (value ? [[name, String(value)]] : []))
}

/** Reports how many records recovery has truncated, if any. Not in RocketMQ. */
function truncationInfo(recordCount = 0): InfoPairs {
  return recordCount > 0 ? [['cutRecords', String(recordCount)]] : []
}

/** Reports how far the store time is ahead of the clock, if it is. Not in RocketMQ. */
function storeTimeAheadInfo(aheadMs: number | undefined): InfoPairs {
  return aheadMs === undefined ? [] : [['storeTimeAheadMs', String(aheadMs)]]
}

/** Reports the clock error if the broker uses its replicas' time instead of its machine's. Not in RocketMQ. */
function clockErrorInfo(aheadMs: number): InfoPairs {
  return aheadMs === 0 ? [] : [['clockAheadMs', String(aheadMs)]]
}

/** Reports the state of tiered storage, if the broker has a bucket. Not in RocketMQ. */
function tierInfo({ store, tiering }: Broker): InfoPairs {
  if (!tiering) return []
  const { faults, requests, ...status } = tiering.status()
  const { cleanForciblyRatio, maxUsedRatio, warningRatio } = store.settings.retention
  const pairs = tierInfoEntries({
    ...status,
    isOn: store.tier?.isOn === true,
    damagedObjects: faults.length,
    firstDamage: faults[0],
    keptMs: store.keptMs,
    diskPercent: Math.round(100 * Math.min(maxUsedRatio, cleanForciblyRatio, warningRatio)),
  })
  for (const [kind, { bytes, count, failures }] of Object.entries(requests))
    pairs.push([`tierRequests_${kind}`, `${count}, ${failures} failed, ${bytesText(bytes)}`])
  return pairs
}

/** Reports the largest users of disk space while the disk is filling up. Not in RocketMQ. */
function spaceHoldersInfo(broker: Broker, text = broker.retention.holders.text): InfoPairs {
  const { refusal: reason, store } = broker
  const isFilling = reason !== undefined || store.diskUsedRatio() >= store.settings.retention.maxUsedRatio
  return isFilling && text !== '' ? [['diskHolders', text]] : []
}

/** Reports the use of the heap budget, for TernMQ's own tools. */
export function memoryInfo({ memory }: Broker): InfoPairs {
  const kinds = Object.entries(memory.usage()).filter(([, bytes]) => bytes > 0)
  const texts = kinds
    .sort((one, other) => other[1] - one[1])
    .map(([kind, bytes]) => `${kind} ${bytesText(bytes)}`)
  return [
    ['memoryPercent', String(memory.percent)],
    ['memoryUse', texts.join(', ')],
  ]
}

function diskInfo({ host, store }: Broker): InfoPairs {
  const { settings } = store
  const space = host.disk.space(settings.rootDir)
  const { freeBytes, totalBytes } = space
  const ratioOf = (dir: string): string => ratioText(usedRatioOf(host.disk.space(dir)))
  const [logRatio, rootRatio] = [ratioText(store.diskUsedRatio()), ratioText(usedRatioOf(space))]
  return [
    ...allLogDirs(settings).map((dir): [string, string] => [`commitLogDiskRatio_${dir}`, ratioOf(dir)]),
    ['commitLogDiskRatio', logRatio],
    ['consumeQueueDiskRatio', rootRatio],
    // Report the usage of the store root's disk only if the log is on another disk. Not in RocketMQ.
    ...(rootRatio === logRatio
      ? []
      : [[`consumeQueueDiskRatio_${settings.rootDir}`, rootRatio] as [string, string]]),
    ['commitLogDirCapacity', `Total : ${bytesText(totalBytes)}, Free : ${bytesText(freeBytes)}.`],
  ]
}

function threadPoolInfo(): InfoPairs {
  const ofPools = THREAD_POOLS.flatMap(
    ([name, capacity]): InfoPairs => [
      [`${name}ThreadPoolQueueSize`, '0'],
      [`${name}ThreadPoolQueueCapacity`, String(capacity)],
      [`${name}ThreadPoolQueueHeadWaitTimeMills`, '0'],
    ],
  )
  return [...ofPools, ['EndTransactionQueueSize', '0'], ['EndTransactionThreadPoolQueueCapacity', '100000']]
}

/**
 * Lag of timer messages in seconds, number of messages not indexed yet, number of waiting messages,
 * and rates of the last ten seconds.
 */
function timerInfo({ counters, role, timers: schedule }: Broker): InfoPairs {
  const { end, indexed, lateMs } = schedule.progress
  return [
    ['timerReadBehind', String(Math.floor(lateMs / 1000))],
    // A slave reports no lag, because it indexes timer messages only when it becomes the master.
    ['timerOffsetBehind', String(role.isSlave ? 0 : end - indexed)],
    ['timerCongestNum', String(schedule.counts().total)],
    ['timerEnqueueTps', (counters.rates('timersIn')[0] ?? 0).toFixed(1)],
    ['timerDequeueTps', (counters.rates('timersOut')[0] ?? 0).toFixed(1)],
  ]
}

function ratesText(rates: readonly number[]): string {
  return rates.map(doubleText).join(' ')
}

/** Formats a double as Java does, with a decimal for whole numbers. */
function doubleText(value: number): string {
  return Number.isInteger(value) ? value.toFixed(1) : String(value)
}

/** Formats the used share of a disk in whole percent, rounded up. */
function ratioText(ratio: number): string {
  return doubleText(Math.ceil(ratio * 100) / 100)
}

/** Formats a number of bytes as RocketMQ does: `226.6 GiB`. */
function bytesText(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`
  const exponent = Math.min(Math.floor(Math.log(bytes) / Math.log(1024)), 6)
  return `${(bytes / 1024 ** exponent).toFixed(1)} ${'KMGTPE'[exponent - 1]}iB`
}

function durationText(ms: number): string {
  const seconds = Math.floor(ms / 1000)
  const [days, hours, minutes] = [
    Math.floor(seconds / 86_400),
    Math.floor(seconds / 3600) % 24,
    Math.floor(seconds / 60) % 60,
  ]
  return `[ ${days} days, ${hours} hours, ${minutes} minutes, ${seconds % 60} seconds ]`
}

/** The message counts and rates of all protocols. RocketMQ's fields, such as `putTps`, cover only topics. */
export function trafficInfoOf({ counters }: Pick<Broker, 'counters'>): Record<string, string> {
  const [counts, rates] = [counters.ofAllProtocols(), counters.ratesOfAllProtocols()]
  return {
    allInTotal: String(counts.inCount),
    allOutTotal: String(counts.outCount),
    allInTps: rates.inCount.toFixed(2),
    allOutTps: rates.outCount.toFixed(2),
  }
}
