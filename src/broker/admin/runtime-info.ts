import { tierPairsOf } from '../../protocol/body/tier-reports.ts'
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
const POOLS: readonly (readonly [string, number])[] = [
  ['send', 10_000],
  ['pull', 100_000],
  ['litePull', 100_000],
  ['query', 20_000],
  ['ack', 100_000],
]

/**
 * Returns the state of a broker (GET_BROKER_RUNTIME_INFO) under RocketMQ's names, with all values
 * as text.
 * @param holdersText see `SpaceHolders.textFor`
 */
export function runtimeInfo(broker: Broker, holdersText?: string): Map<string, string> {
  return new Map<string, string>([
    ...identity(broker),
    ...puts(broker),
    ...gets(broker),
    ...totals(broker),
    ...log(broker),
    ...disk(broker),
    ...holders(broker, holdersText),
    ...pools(),
    ...broker.features.flatMap((feature) => feature.runtimeInfo?.() ?? []),
    ...timers(broker),
    ...certificates(broker.monitors.tlsWarning?.()),
    ...tier(broker),
  ])
}

/** The part of `runtimeInfo` that alerts need. */
export function storeInfo(broker: Broker): Map<string, string> {
  return new Map([
    ...disk(broker),
    ...holders(broker),
    ...memoryInfo(broker),
    ...refusal(broker.refusal),
    ...repairs(broker.store, broker.host),
    ...tier(broker),
    ...wrongClock(broker.store.groupClock.aheadMs),
    ...certificates(broker.monitors.tlsWarning?.()),
  ])
}

type Pairs = readonly (readonly [string, string])[]

function identity(broker: Broker): Pairs {
  // read the clock first: if it was set, this moves the start time as well
  const nowMs = broker.host.clock.nowMs()
  const { startedMs } = broker.lifecycle
  return [
    ['brokerVersionDesc', versionName(BROKER_VERSION)],
    ['brokerVersion', String(BROKER_VERSION)],
    // slaves deliver no delayed messages and check no transactions
    ['brokerActive', String(!broker.role.isSlave)],
    ['bootTimestamp', String(startedMs)],
    ['startAcceptSendRequestTimeStamp', '0'],
    ['runtime', durationText(nowMs - startedMs)],
  ]
}

/** A slave counts what it has copied, as in RocketMQ. */
function puts({ counters, role, stats: { putLatency }, store: { copied } }: Broker): Pairs {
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

function gets({ counters }: Broker): Pairs {
  const rates = (counter: RatedCounter): number[] => counters.rates(counter)
  const missed = rates('pullsMissed')
  const all = rates('pullsFound').map((found, index) => found + (missed[index] ?? 0))
  return [
    ['getFoundTps', ratesText(rates('pullsFound'))],
    ['getMissTps', ratesText(missed)],
    ['getTotalTps', ratesText(all)],
    ['getTransferredTps', ratesText(rates('fetched'))],
    // the spelling of RocketMQ 4, which its mqadmin reads
    ['getTransferedTps', ratesText(rates('fetched'))],
    ['getMessageEntireTimeMax', String(counters.loadMsMax)],
  ]
}

/**
 * Numbers of messages in users' topics, at the last two midnights and now. Tools compute the
 * differences.
 */
function totals({ counters }: Broker): Pairs {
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

function log({ host, retryOwners, store }: Broker): Pairs {
  const { durableEnd, end, minOffset } = store.log
  return [
    ['commitLogMinOffset', String(minOffset)],
    ['commitLogMaxOffset', String(end)],
    ['dispatchBehindBytes', String(end - store.confirmedEnd)],
    ['dispatchMaxBuffer', '0'],
    ['remainHowManyDataToFlush', bytesText(end - durableEnd)],
    // RocketMQ's value if it has no pool of off-heap buffers
    ['remainTransientStoreBufferNumbs', '2147483647'],
    ['pageCacheLockTimeMills', '0'],
    ['earliestMessageTimeStamp', String(store.earliestStoredMs() ?? -1)],
    ...expiry(store),
    ...refusal(store.refusal),
    ...checkpoints(store.checkpointFailure, host.clock.monoMs()),
    ...unreadable(store.queues.folders.unreadable),
    ...damage(store.damaged),
    ...untraceableRetries(retryOwners),
    ...repairs(store, host),
    ...cut(store.recovery?.cut?.recordCount),
    ...future(store.time.reportedAheadMs),
    ...wrongClock(store.groupClock.aheadMs),
  ]
}

function certificates(warning = ''): Pairs {
  return warning === '' ? [] : [['tlsWarning', warning]]
}

/** Not in RocketMQ. Only present if messages are rejected. */
function refusal(reason: string | undefined): Pairs {
  return reason === undefined ? [] : [['messagesRefused', reason]]
}

/** Not in RocketMQ. Only present if checkpoints fail. */
function checkpoints(failure: MessageStore['checkpointFailure'], monoMs: number): Pairs {
  if (!failure) return []
  return [
    ['checkpointFailure', failure.reason],
    ['checkpointFailingMs', String(Math.round(monoMs - failure.sinceMs))],
  ]
}

/** Not in RocketMQ. Only present if queues cannot be read. */
function unreadable({ count, newest }: UnreadableQueues): Pairs {
  if (newest === undefined) return []
  return [
    ['unreadableQueues', String(count)],
    ['unreadableQueueNewest', newest],
  ]
}

/** Not in RocketMQ. Only present if the owner of a retry could not be found. */
function untraceableRetries({ untraceable }: Broker['retryOwners']): Pairs {
  if (!untraceable) return []
  return [
    ['untraceableRetries', String(untraceable.count)],
    ['untraceableRetryTopic', untraceable.topic],
  ]
}

/** Not in RocketMQ. Only present if segments can have messages from before `commitLogMinOffset`. */
function expiry(store: MessageStore): Pairs {
  return usesSegments(store) ? [['commitLogExpiredOffset', String(store.expiredEnd)]] : []
}

/** Not in RocketMQ. Only present if records are damaged. */
function damage({ count, newest }: DamagedRecords): Pairs {
  if (!newest) return []
  const { topic, queueId, queueOffset } = newest
  return [
    ['damagedRecords', String(count)],
    ['damagedRecordNewest', `${topic}, queue ${queueId}, offset ${queueOffset}`],
  ]
}

const LOST_TOPICS_MAX = 10

/** Not in RocketMQ. Each is only present if there is something to report. */
function repairs(
  { damage, mender, scrubber, segments }: MessageStore,
  { fileRepairs }: Broker['host'],
): Pairs {
  const values = {
    logIncomplete: damage.problem,
    logLostBytes: mender.lostBytes,
    logRepairedBytes: fileRepairs?.logBytes,
    repairedFiles: fileRepairs?.count,
    repairedFileNewest: fileRepairs?.newest?.path,
    segmentLostTopics: segments.damage.lostTopics.slice(0, LOST_TOPICS_MAX).join(', '),
    segmentRepairedBytes: fileRepairs?.segmentBytes,
    scrubFailure: scrubber.status.failure,
    scrubbedTimestamp: scrubber.status.lastPassEndMs,
  }
  return Object.entries(values).flatMap(([name, value]): Pairs => (value ? [[name, String(value)]] : []))
}

/** Not in RocketMQ. Only present if recovery has cut off records. */
function cut(recordCount = 0): Pairs {
  return recordCount > 0 ? [['cutRecords', String(recordCount)]] : []
}

/** Not in RocketMQ. Only present if the store time is ahead of the clock. */
function future(aheadMs: number | undefined): Pairs {
  return aheadMs === undefined ? [] : [['storeTimeAheadMs', String(aheadMs)]]
}

/** Not in RocketMQ. Only present if the broker uses the time of its replicas instead of that of its machine. */
function wrongClock(aheadMs: number): Pairs {
  return aheadMs === 0 ? [] : [['clockAheadMs', String(aheadMs)]]
}

/** Not in RocketMQ. Only present with a bucket. */
function tier({ store, tiering }: Broker): Pairs {
  if (!tiering) return []
  const { faults, requests, ...status } = tiering.status()
  const { cleanForciblyRatio, maxUsedRatio, warningRatio } = store.settings.retention
  const pairs = tierPairsOf({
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

/** Not in RocketMQ. Only present while the disk fills. */
function holders(broker: Broker, text = broker.retention.holders.text): Pairs {
  const { refusal: reason, store } = broker
  const isFilling = reason !== undefined || store.diskUsedRatio() >= store.settings.retention.maxUsedRatio
  return isFilling && text !== '' ? [['diskHolders', text]] : []
}

/** For TernMQ's own tools. */
export function memoryInfo({ memory }: Broker): Pairs {
  const kinds = Object.entries(memory.usage()).filter(([, bytes]) => bytes > 0)
  const texts = kinds
    .sort((one, other) => other[1] - one[1])
    .map(([kind, bytes]) => `${kind} ${bytesText(bytes)}`)
  return [
    ['memoryPercent', String(memory.percent)],
    ['memoryUse', texts.join(', ')],
  ]
}

function disk({ host, store }: Broker): Pairs {
  const { settings } = store
  const space = host.disk.space(settings.rootDir)
  const { freeBytes, totalBytes } = space
  const ratioOf = (dir: string): string => ratioText(usedRatioOf(host.disk.space(dir)))
  const [logRatio, rootRatio] = [ratioText(store.diskUsedRatio()), ratioText(usedRatioOf(space))]
  return [
    ...allLogDirs(settings).map((dir): [string, string] => [`commitLogDiskRatio_${dir}`, ratioOf(dir)]),
    ['commitLogDiskRatio', logRatio],
    ['consumeQueueDiskRatio', rootRatio],
    // not in RocketMQ; only present if the log is on another disk
    ...(rootRatio === logRatio
      ? []
      : [[`consumeQueueDiskRatio_${settings.rootDir}`, rootRatio] as [string, string]]),
    ['commitLogDirCapacity', `Total : ${bytesText(totalBytes)}, Free : ${bytesText(freeBytes)}.`],
  ]
}

function pools(): Pairs {
  const ofPools = POOLS.flatMap(
    ([name, capacity]): Pairs => [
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
function timers({ counters, role, timers: schedule }: Broker): Pairs {
  const { end, indexed, lateMs } = schedule.progress
  return [
    ['timerReadBehind', String(Math.floor(lateMs / 1000))],
    // a slave indexes them when it becomes the master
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
