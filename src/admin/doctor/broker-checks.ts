import { clockOffsetText } from '../../base/group-clock.ts'
import type { Clock } from '../../base/host.ts'
import { tierInfoOf } from '../../protocol/body/tier-reports.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { DISK_PERCENT, MEMORY_PERCENT } from '../cluster/runtime-info.ts'
import { isPlannedUsage } from '../cluster/tier-health.ts'
import { localText } from '../output/rows.ts'
import type { Report } from './report.ts'

/** Clock skew up to this size is harmless and not reported. Brokers report their time in seconds. */
const CLOCK_SKEW_MS_MAX = 5000

/** The fill ratio of its request queue above which a broker is reported as overloaded. */
const QUEUE_SHARE_MAX = 0.8

/** Advice for a Raft member with a damaged store, which `ternmq store rebuild` refuses to repair. */
const RESYNC_MEMBER_ADVICE =
  'stop this member, empty its store folder, and start it: it copies its group again'

type Info = ReadonlyMap<string, string>

interface BrokerState {
  readonly info: Info
  readonly clock: Clock
  /** Whether the broker is a member of a Raft group. */
  readonly isMember: boolean
}

/** Checks clock, disks, load and store of a broker by its runtime information. */
export function checkBroker(
  { brokerName, brokerId }: BrokerAddress,
  state: BrokerState,
  report: Report,
): void {
  const { clock, info } = state
  const nowMs = clock.nowMs()
  const clockAheadMs = Number(info.get('clockAheadMs') ?? 0)
  if (clockAheadMs === 0) checkClock(brokerName, { brokerMs: brokerNowMs(info), nowMs }, report)
  else
    report(
      `clock of ${brokerName}`,
      `${clockOffsetText(clockAheadMs)} the time of its group, which the broker uses instead`,
      'synchronise the clocks of all its replicas (NTP). A master uses its own clock again after a restart',
    )
  const aheadMs = Number(info.get('storeTimeAheadMs') ?? 0)
  if (aheadMs > 0)
    report(
      `times of ${brokerName}`,
      `a message stored now gets the time ${localText(clock.localTime(nowMs + aheadMs))}, which is ${Math.round(aheadMs / 1000)} s ahead: ` +
        'its clock was wrong earlier, and times of stored messages never decrease. Delays and retention are correct',
      'set its clock if it is still wrong. Otherwise add this difference to times in searches and offset resets. ' +
        'Only a new store has correct times again',
    )
  checkDisks(brokerName, info, report)
  const [size, capacity] = ['Size', 'Capacity'].map((part) => Number(info.get(`sendThreadPoolQueue${part}`)))
  if (size !== undefined && capacity !== undefined && size > capacity * QUEUE_SHARE_MAX)
    report(
      `load of ${brokerName}`,
      `${size} of at most ${capacity} sends are waiting`,
      'reduce the load, or add brokers',
    )
  if (Number(info.get('memoryPercent')) >= MEMORY_PERCENT)
    report(
      `memory of ${brokerName}`,
      `${info.get('memoryPercent')} % of the budget is in use: ${info.get('memoryUse')}`,
      'delete what is not needed, or raise memoryBytesMax',
    )
  const tlsWarning = info.get('tlsWarning')
  if (tlsWarning) report(`TLS of ${brokerName}`, tlsWarning, 'replace the file. That needs no restart')
  const identityWarning = info.get('identityWarning')
  if (identityWarning)
    report(
      `tokens at ${brokerName}`,
      `the broker ${identityWarning}`,
      'check the provider and identityFile. That needs no restart',
    )
  checkStore(brokerName, state, report)
  checkDamage(brokerName, state, report)
  if (info.has('untraceableRetries'))
    report(
      `retries of ${brokerName}`,
      `old retries without a known owner: ${info.get('untraceableRetries')}, the last in ${info.get('untraceableRetryTopic')}. Each group that shares their topic receives them`,
      "check whether the groups in the broker's log have handled messages of other topics. The next start clears this message",
    )
  // Check only masters, because slaves always report that they are not active.
  if (brokerId === 0 && info.get('brokerActive') === 'false')
    report(`state of ${brokerName}`, 'not active', 'check its log')
}

/** Reports the store problems in a broker's runtime info, which has such entries only if something is wrong. */
function checkStore(brokerName: string, { clock, info, isMember }: BrokerState, report: Report): void {
  const refusal = info.get('messagesRefused')
  if (refusal !== undefined) {
    const { advice, reason } = partsOfProblem(refusal)
    report(
      `sends to ${brokerName}`,
      `refused: ${reason}`,
      advice ?? 'check that disk. The broker accepts messages again when the disk works',
    )
  }
  const failure = info.get('checkpointFailure')
  if (failure !== undefined) {
    const since = clock.localTime(clock.nowMs() - Number(info.get('checkpointFailingMs')))
    report(
      `checkpoints of ${brokerName}`,
      `have failed since ${localText(since)}: ${failure}`,
      'check the disk of that file. No message is lost, but a start after a crash takes longer and longer',
    )
  }
  const unreadable = info.get('unreadableQueues')
  if (unreadable !== undefined)
    report(
      `queues of ${brokerName}`,
      `messages of ${unreadable} queues cannot be read. Newest error: ${info.get('unreadableQueueNewest')}`,
      'the messages are still in the log. Stop the broker, check the file system with fsck and the permissions of that folder, and start it again. ' +
        `If both are correct, ${isMember ? RESYNC_MEMBER_ADVICE : 'run ternmq store rebuild before the start'}`,
    )
  const cut = info.get('cutRecords')
  if (cut !== undefined)
    report(
      `log of ${brokerName}`,
      `the last start has removed ${cut} complete messages that were stored after damage by a power loss`,
      'ternmq store restore lists them, and sends them again with --send. The next start clears this message',
    )
}

function checkDamage(brokerName: string, { clock, info, isMember }: BrokerState, report: Report): void {
  const incomplete = info.get('logIncomplete')
  if (incomplete !== undefined) {
    const { advice = 'check its disk', reason } = partsOfProblem(incomplete)
    report(`log of ${brokerName}`, reason, advice)
  }
  const [damaged, lostBytes] = [info.get('damagedRecords'), info.get('logLostBytes')]
  if (damaged !== undefined || lostBytes !== undefined)
    report(
      `messages of ${brokerName}`,
      damaged === undefined
        ? `some are damaged on the disk, within ${lostBytes} bytes of the log`
        : `${damaged} are damaged on the disk. Newest: ${info.get('damagedRecordNewest')}`,
      'consumers get all other messages, and the log of the broker lists the damaged ones. Check the disk. ' +
        (isMember
          ? 'No other member had them. This finding ends when their log file expires'
          : 'To remove them, stop the broker and run ternmq store rebuild'),
    )
  const lostTopics = info.get('segmentLostTopics')
  if (lostTopics !== undefined)
    report(
      `segments of ${brokerName}`,
      `messages of ${lostTopics} are damaged or missing, and have no other copy`,
      'consumers get all other messages. Check the disk',
    )
  const repairedBytes =
    Number(info.get('logRepairedBytes') ?? 0) + Number(info.get('segmentRepairedBytes') ?? 0)
  if (repairedBytes > 0)
    report(
      `repairs of ${brokerName}`,
      `${repairedBytes} damaged bytes were replaced from other replicas. Warning: its disk may be failing`,
    )
  const repairedFiles = info.get('repairedFiles')
  if (repairedFiles !== undefined)
    report(
      `files of ${brokerName}`,
      `repaired tables and state files: ${repairedFiles}. Newest: ${info.get('repairedFileNewest')}. Warning: its disk may be failing`,
    )
  const [failure, scrubbedMs] = [info.get('scrubFailure'), info.get('scrubbedTimestamp')]
  if (failure !== undefined)
    report(
      `scrubber of ${brokerName}`,
      `has failed: ${failure}`,
      'check the disk. The scrubber tries again by itself',
    )
  else if (scrubbedMs !== undefined)
    report(
      `scrubber of ${brokerName}`,
      `has checked the whole store at ${localText(clock.localTime(Number(scrubbedMs)))}`,
    )
}

const LOWER_RETENTION_ADVICE =
  'lower the retention of the largest topics (ternmq topic list --sizes). If they have none, lower fileReservedTime'

const DISK_FILLING_WARNING = `. Warning: a full disk refuses messages. With cleanFileForciblyEnable, or below feature level 12, it deletes the oldest ones first. Free disk space, or ${LOWER_RETENTION_ADVICE}`

const TIERING_ADVICE = 'see the rows about its tiered storage and its local space'

const TIERED_DISK_FILLING_WARNING = `. Warning: the broker deletes nothing early, and refuses messages when the disk is full. Free disk space, or ${TIERING_ADVICE}`

/**
 * Checks disk usage. If the log and the rest of the store are on different disks, a full one is
 * enough to refuse messages.
 */
function checkDisks(brokerName: string, info: Info, report: Report): void {
  const tier = tierInfoOf(info)
  const [filling, remedy] = tier?.isOn
    ? [TIERED_DISK_FILLING_WARNING, TIERING_ADVICE]
    : [DISK_FILLING_WARNING, LOWER_RETENTION_ADVICE]
  for (const ratioName of ['commitLogDiskRatio', 'consumeQueueDiskRatio']) {
    const prefix = `${ratioName}_`
    const dirs = [...info.keys()].filter((name) => name.startsWith(prefix))
    if (ratioName === 'consumeQueueDiskRatio' && dirs.length === 0) continue
    const percentOf = (name: string): number => Math.round(Number(info.get(name) ?? 0) * 100)
    const percent = percentOf(ratioName)
    const each = dirs.map((name) => {
      const dir = name.slice(prefix.length)
      return dirs.length === 1 ? dir : `${dir} ${percentOf(name)} %`
    })
    const isFull = percent >= DISK_PERCENT.critical
    const warning = percent >= DISK_PERCENT.warn && !isFull && !isPlannedUsage(tier, percent) ? filling : ''
    report(
      `disk of ${brokerName}`,
      `${percent} % in use${each.length === 0 ? '' : `: ${each.join(', ')}`}${warning}`,
      isFull
        ? `free disk space, or ${remedy}. Above diskSpaceWarningLevelRatio the broker refuses messages`
        : '',
    )
  }
  const holders = info.get('diskHolders')
  if (holders !== undefined && !info.get('messagesRefused')?.includes(holders))
    report(`space of ${brokerName}`, holders)
}

function checkClock(
  brokerName: string,
  { brokerMs, nowMs }: { brokerMs: number | undefined; nowMs: number },
  report: Report,
): void {
  if (brokerMs === undefined) return
  const aheadMs = brokerMs - nowMs
  const isWrong = Math.abs(aheadMs) > CLOCK_SKEW_MS_MAX
  report(
    `clock of ${brokerName}`,
    isWrong ? `${clockOffsetText(aheadMs)} this machine` : 'in sync with this machine',
    isWrong ? 'Synchronise both clocks (NTP): delays, retention and resets by time depend on them.' : '',
  )
}

/** Computes a broker's current time from its start time and uptime: `[ 0 days, 1 hours, 19 minutes, 6 seconds ]`. */
function brokerNowMs(info: Info): number | undefined {
  const parts = info.get('runtime')?.match(/\d+/g)?.map(Number)
  const startedMs = Number(info.get('bootTimestamp'))
  if (parts?.length !== 4 || !(startedMs > 0)) return undefined
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = parts
  return startedMs + (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000
}
