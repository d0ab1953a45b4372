import { PendingRecords } from '../../../../broker/admin/pending-records.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { TimerKind } from '../../../../broker/send/timer/index/timer-entry.ts'
import { recallKeyOf, recallKeysFor } from '../../../../broker/send/timer/recall-key.ts'
import { timerEntryOf } from '../../../../broker/send/timer/timer-message.ts'
import { DeletionMarks } from '../../../../broker/tables/metadata/deletion-marks.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import type { DelayCount, PendingDelay, PendingList } from '../../../../protocol/body/pending-messages.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

/** Maximum records that one request reads, separately for delay levels and for timers. */
const LIST_READS_MAX = 10_000
const COUNT_READS_MAX = 2000

/** The undelivered messages of one delay level. */
interface PendingLevel {
  readonly level: number
  readonly queue: ConsumeQueue
  next: number
  /** Due time of the entry `next`. Infinity if there is none. */
  dueMs: number
  physicalOffset: number
}

/** Lists delayed messages, earliest first. Reads a limited number of records, however many are pending. */
export async function listDelays(
  broker: Broker,
  isShown: (topic: string) => boolean,
  countMax: number,
  permit?: ReadPermit,
  showsTime?: (topic: string) => boolean,
): Promise<PendingList<PendingDelay>> {
  const isWanted = (delay: PendingDelay): boolean => isShown(delay.topic)
  const levels = await earliestLevelMessages(broker, isWanted, countMax, permit)
  const counted = broker.timers.counts().waiting.filter(({ topic }) => isShown(topic))
  const timerCount = Math.min(
    countMax,
    counted.reduce((sum, { count }) => sum + count, 0),
  )
  let count = 0
  const records = new PendingRecords(broker, LIST_READS_MAX, permit, showsTime)
  const timers =
    timerCount > 0
      ? await firstTimers(broker, records, (each) => isWanted(each) && ++count >= timerCount)
      : []
  const ofTimers = timers.filter(isWanted)
  return {
    entries: [...levels.entries, ...ofTimers].sort(byDueTime).slice(0, countMax),
    isPartial: levels.isPartial || (records.isBudgetUsedUp && count < timerCount),
    isSlave: broker.role.isSlave,
  }
}

/** Counts delayed messages by level, and timers by topic. */
export async function countDelays(
  broker: Broker,
  isShown: (topic: string) => boolean,
): Promise<PendingList<DelayCount>> {
  const levels = await countLevels(broker)
  const counts = broker.timers
    .counts()
    .waiting.map(({ count, topic }) => ({ topic, count: count - broker.timers.cancelledIn(topic) }))
    .filter(({ count, topic }) => count > 0 && isShown(topic))
  const seen = new Set<string>()
  const isLast = ({ topic }: PendingDelay): boolean => isShown(topic) && seen.add(topic).size >= counts.length
  const first =
    counts.length > 0 ? await firstTimers(broker, new PendingRecords(broker, COUNT_READS_MAX), isLast) : []
  const dueMsOf = new Map(first.reverse().map(({ topic, dueMs }) => [topic, dueMs]))
  const timers = counts.map(
    ({ topic, count }): DelayCount => ({
      kind: 'timer',
      topic,
      level: undefined,
      pending: count,
      nextDueMs: dueMsOf.get(topic),
    }),
  )
  return {
    entries: [...levels.entries, ...timers],
    isPartial: levels.isPartial,
    isSlave: broker.role.isSlave,
  }
}

/** Counts pending messages by delay level. Only records older than the last deletion are read, as it may void them. */
async function countLevels(broker: Broker): Promise<{ entries: DelayCount[]; isPartial: boolean }> {
  const records = new PendingRecords(broker, LIST_READS_MAX)
  const deletedEnd = new DeletionMarks(broker.store).highest()
  const entries: DelayCount[] = []
  for (const level of await pendingLevelsOf(broker)) {
    let pending = level.queue.maxOffset - level.next
    let nextDueMs: number | undefined
    while (Number.isFinite(level.dueMs) && level.physicalOffset < deletedEnd && !records.isBudgetUsedUp) {
      if (await records.read(level.physicalOffset)) nextDueMs ??= level.dueMs
      else pending--
      level.next++
      await readEntry(broker, level)
    }
    if (Number.isFinite(level.dueMs)) nextDueMs ??= level.dueMs
    if (pending > 0) entries.push({ kind: 'level', topic: undefined, level: level.level, pending, nextDueMs })
  }
  return { entries, isPartial: records.isBudgetUsedUp }
}

async function earliestLevelMessages(
  broker: Broker,
  isWanted: (delay: PendingDelay) => boolean,
  countMax: number,
  permit?: ReadPermit,
): Promise<{ entries: PendingDelay[]; isPartial: boolean }> {
  const records = new PendingRecords(broker, LIST_READS_MAX, permit)
  const levels = await pendingLevelsOf(broker)
  const entries: PendingDelay[] = []
  while (entries.length < countMax) {
    const [level] = levels.sort(byDueTime)
    if (!level || !Number.isFinite(level.dueMs)) break
    if (records.isBudgetUsedUp) return { entries, isPartial: true }
    const message = await records.read(level.physicalOffset)
    const delay = message && ({ ...message, kind: 'level', dueMs: level.dueMs } as const)
    if (delay && isWanted(delay)) entries.push(delay)
    level.next++
    await readEntry(broker, level)
  }
  return { entries, isPartial: false }
}

/** Returns the delay levels that have pending messages. */
export async function pendingLevelsOf(broker: Broker): Promise<PendingLevel[]> {
  const { store } = broker
  const { delays } = broker.feature(rocketmqModel)
  const progress = delays.progress()
  const levels: PendingLevel[] = []
  for (let level = 1; level <= store.delayLevels.levelMax; level++) {
    const queue = store.queues.existing(SystemTopic.SCHEDULE, level - 1)
    const next = Math.max(progress.get(level)?.next ?? 0, queue?.localStart ?? 0)
    if (queue && next < queue.maxOffset) levels.push({ level, queue, next, dueMs: 0, physicalOffset: 0 })
  }
  for (const level of levels) await readEntry(broker, level)
  return levels
}

async function readEntry({ store }: Broker, level: PendingLevel): Promise<void> {
  const { queue, next } = level
  const entry = next < queue.maxOffset ? await store.search.entry(queue, next) : undefined
  level.dueMs = entry ? store.time.wallMs(entry.tagsCode) : Number.POSITIVE_INFINITY
  level.physicalOffset = entry?.physicalOffset ?? 0
}

/**
 * Returns the next timers, except recalled ones, sorted by due time.
 * @param isLast called for each timer whose position in that order is final; true ends the search
 */
async function firstTimers(
  { store, timers }: Broker,
  records: PendingRecords,
  isLast: (timer: PendingDelay) => boolean,
): Promise<PendingDelay[]> {
  const { record, properties } = records
  const found: { readonly timer: PendingDelay; readonly outMs: number }[] = []
  const recalled = new Set<string>()
  const isPending = ({ timer: { topic, id }, outMs }: (typeof found)[number]): boolean =>
    !recallKeysFor(topic, id).some((key) => recalled.has(`${outMs} ${key}`) || timers.isDeleted(outMs, key))
  for await (const entry of timers.upcoming()) {
    if (records.isBudgetUsedUp) break
    const message = await records.read(entry.physicalOffset)
    if (!message) continue
    const outMs = Number(properties.optionalText(PropertyName.TIMER_OUT_MS))
    const recalls = properties.optionalText(PropertyName.TIMER_DEL_UNIQKEY)
    if (recalls !== undefined) {
      recalled.add(`${outMs} ${recallKeyOf(recalls, message.topic)}`)
      continue
    }
    // For a far-future timer, the index has the time at which it is stored again, not its due time.
    const isDistant = entry.kind === TimerKind.ROLL
    const { dueMs } =
      (isDistant && timerEntryOf(record, properties, store.time, Number.POSITIVE_INFINITY)) || entry
    const each = { timer: { ...message, kind: 'timer', dueMs: Math.round(dueMs) }, outMs } as const
    found.push(each)
    if (!isDistant && isPending(each) && isLast(each.timer)) break
  }
  return found
    .filter(isPending)
    .map(({ timer }) => timer)
    .sort(byDueTime)
}

function byDueTime(one: { readonly dueMs: number }, other: { readonly dueMs: number }): number {
  return one.dueMs === other.dueMs ? 0 : one.dueMs - other.dueMs
}
