import type { Broker } from '#ternmq/broker/broker.ts'
import { crc32Of } from '#ternmq/protocol/bytes/crc32.ts'
import { recordsIn } from '#ternmq/protocol/message/record-scan.ts'
import { AwaitsRepair } from '#ternmq/store/commit-log/log-damage.ts'
import type { ConsumeQueue } from '#ternmq/store/consume-queue/consume-queue.ts'
import type { Range } from '#ternmq/store/files/range-set.ts'
import { contentOf, firstDifference, pathsIn } from '../machine/file-faults.ts'
import { isDeadFor } from '../queues/engine-state.ts'
import type { ServerMachine } from './server-machine.ts'

export const LOG_FOLDER = 'commitlog/'

/** Describes what one of these replicas has and another one lacks. */
export function differenceOf(states: readonly (readonly string[])[]): string | undefined {
  const sets = states.map((state) => new Set(state))
  for (const [index, state] of states.entries()) {
    const lines = state.filter((line) => sets.some((other) => !other.has(line)))
    if (lines.length > 0) return `not all have ${lines.slice(0, 3).join(', ')}, as number ${index} has`
  }
  return undefined
}

/** Compares the log files on the disks from a log offset on. Where a replica has sorted them, it compares the records. */
export function logDifferenceOf(machines: readonly ServerMachine[], from = 0): string | undefined {
  const end = machines[0]?.system?.broker?.store.log.end ?? Number.POSITIVE_INFINITY
  for (const path of new Set(machines.flatMap(({ disk }) => pathsIn(disk, LOG_FOLDER).filter(isLogFile)))) {
    const start = startOf(path)
    const [first, ...others] = machines.filter((machine) => !hasSorted(machine, start))
    if (!first || start < from || start >= end) continue
    const read = ({ disk }: ServerMachine): Buffer =>
      contentOf(disk, path)?.subarray(0, end - start) ?? Buffer.alloc(0)
    const content = read(first)
    const other = others.find((machine) => !read(machine).equals(content))
    if (other)
      return `${path} of ${first.address} and ${other.address} differ at byte ${firstDifference(content, read(other))}`
  }
  return sortedDifferenceOf(
    machines.flatMap(({ system }) => system?.broker ?? []),
    from,
  )
}

function sortedDifferenceOf(brokers: readonly Broker[], from: number): string | undefined {
  const end = Math.max(...brokers.map(({ store }) => store.log.minOffset))
  if (end <= from) return undefined
  const topics = new Set(
    brokers.flatMap(({ store }) => [...store.queues.namesInMemory(), ...store.segments.topics()]),
  )
  try {
    return differenceOf(
      brokers.map((broker) => [...topics].flatMap((topic) => [...liveRecords(broker, topic, { from, end })])),
    )
  } catch (error) {
    if (error instanceof AwaitsRepair) return error.message
    throw error
  }
}

/** Describes the records from a range of the log that each replica must have, however far it has sorted or compacted. */
function* liveRecords(broker: Broker, topic: string, { end, from }: Range): Generator<string> {
  const { policies, queues, store, views } = broker
  const { obsolete } = broker.retention
  if (!store.queues.has(topic) || policies.of(topic).isCompacted) return
  // each replica frees the obsolete records of a state topic at its own time
  const neededFrom = obsolete.source?.topic === topic ? obsolete.source.neededFrom() : 0
  for (const queue of store.queues.allOf(topic))
    for (let offset = Math.max(views.of(queue).start, neededFrom); offset < queue.maxOffset; offset++) {
      const position = queue.entrySync(offset)?.physicalOffset ?? -1
      const bytes = position >= from && position < end && store.recordOf(queue, offset)
      if (bytes && !isDeadFor(queues, queue, offset)) yield* keptLines(store, queue, offset, bytes)
    }
}

function* keptLines(
  store: Broker['store'],
  queue: ConsumeQueue,
  offset: number,
  bytes: Buffer,
): Generator<string> {
  for (const record of recordsIn(bytes))
    if (store.retentionRules?.transactionOutcomeOf(queue, record) !== 'dropped')
      yield `${queue.topic}/${queue.queueId} ${offset} with CRC ${crc32Of(bytes)}`
}

/** Each replica sorts at its own time. */
function hasSorted({ system }: ServerMachine, start: number): boolean {
  const store = system?.broker?.store
  return store !== undefined && store.expiredEnd <= start && start < store.log.minOffset
}

/** The segments are below the same folder. */
export function isLogFile(path: string): boolean {
  return path.startsWith(LOG_FOLDER) && !Number.isNaN(startOf(path))
}

/** The log offset at which a log file begins. */
export function startOf(path: string): number {
  return Number(path.slice(LOG_FOLDER.length))
}
