import { WorkSlices } from '../../../../base/work-slices.ts'
import { PendingRecords } from '../../../../broker/admin/pending-records.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { PendingList, PendingTransaction } from '../../../../protocol/body/pending-messages.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import type { HalfMessage } from '../transaction/half-message.ts'

/** Maximum number of open transactions that a request searches. */
const SEARCHED_MAX = 200_000

/** Maximum number of records that one request reads. */
const READS_MAX = 2000

interface TransactionFilter {
  readonly group: string | undefined
  readonly isShown: (topic: string) => boolean
}

/** Lists open transactions, the oldest first. */
export async function listTransactions(
  broker: Broker,
  { group, isShown }: TransactionFilter,
  countMax: number,
): Promise<PendingList<PendingTransaction>> {
  const { host, role, store } = broker
  // Fetch more than `countMax`: some may be hidden from the caller, and only the record shows the topic.
  const { halves, isPartial } = await search(broker, group, READS_MAX)
  const records = new PendingRecords(broker, READS_MAX)
  const entries: PendingTransaction[] = []
  for (const { origin, physicalOffset, group: producers, checks } of halves) {
    if (entries.length === countMax) break
    if (records.isBudgetUsedUp) return { entries, isPartial: true, isSlave: false }
    const message = await records.read(physicalOffset)
    if (!message || !isShown(message.topic)) continue
    // Each transaction check stores a newer copy, so take the time from the original record.
    const firstMs = origin === physicalOffset ? undefined : await store.search.storedMs(origin)
    const storedMs = firstMs === undefined ? message.storedMs : store.time.wallMs(firstMs)
    const ageMs = Math.max(Math.round(host.clock.nowMs() - storedMs), 0)
    entries.push({ ...message, storedMs, group: producers, checks, ageMs })
  }
  const isCut = halves.length === READS_MAX && entries.length < countMax
  return { entries, isPartial: isPartial || isCut, isSlave: role.isSlave }
}

async function search(
  broker: Broker,
  group: string | undefined,
  countMax: number,
): Promise<{ halves: HalfMessage[]; isPartial: boolean }> {
  const { host } = broker
  const { transactions } = broker.feature(rocketmqModel)
  const slices = new WorkSlices(host.clock, 8192)
  let halves: HalfMessage[] = []
  let searched = 0
  for (const half of transactions.open()) {
    if (++searched > SEARCHED_MAX) break
    if (slices.isDue()) await slices.pause()
    if (group === undefined || half.group === group) halves.push(half)
    if (halves.length > 2 * countMax) halves = oldestOf(halves, countMax)
  }
  return { halves: oldestOf(halves, countMax), isPartial: searched > SEARCHED_MAX }
}

/** Returns the oldest half messages. If a transaction check has duplicated one, only the later copy is kept. */
function oldestOf(halves: readonly HalfMessage[], count: number): HalfMessage[] {
  const byOrigin = new Map(halves.map((half) => [half.origin, half]))
  return [...byOrigin.values()].sort((one, other) => one.origin - other.origin).slice(0, count)
}
