import { groupedBy } from '../../base/lists.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import type { QueueRange, Run, Segment } from '../../store/segments/run.ts'
import type { ArchivedLog } from '../format/tier-manifest.ts'

/** Returns the log ranges that no uploaded piece covers. */
export function archiveGapsIn({ end, fileBytes, files, pieces }: ArchivedLog): Range[] {
  const covered = new RangeSet(pieces.map(({ bytes, from }) => ({ from, end: from + bytes })))
  return files
    .filter(({ start }) => start < end)
    .flatMap(({ start }) => covered.outside({ from: start, end: Math.min(start + fileBytes, end) }))
}

/** Returns one problem text for each range of queue offsets that two runs both cover. */
export function overlapsIn(segments: readonly Segment[]): string[] {
  const furthest = new Map<string, Run>()
  const faults: string[] = []
  for (const run of segments.flatMap(({ named }) => named).sort((one, other) => one.from - other.from)) {
    const queue = `${run.topic}/${run.queueId}`
    const last = furthest.get(queue)
    const end = Math.min(last?.end ?? 0, run.end)
    if (last && end > run.from)
      faults.push(`${last.segment.object} and ${run.segment.object} both have ${rangeText({ ...run, end })}`)
    if (!last || run.end > last.end) furthest.set(queue, run)
  }
  return faults
}

export function rangeText({ end, from, queueId, topic }: QueueRange): string {
  const hint = topic === QUEUES_TOPIC ? ' (messages of AMQP queues and MQTT sessions)' : ''
  return `${topic}/${queueId} from offset ${from} to ${end - 1}${hint}`
}

/** Returns the parts of `ranges` that `others` do not cover. Adjacent parts are joined. */
export function rangesOutside(ranges: readonly QueueRange[], others: readonly QueueRange[]): QueueRange[] {
  const queueOf = ({ queueId, topic }: QueueRange): string => `${topic}/${queueId}`
  const byQueue = groupedBy(others, queueOf)
  return [...groupedBy(ranges, queueOf)].flatMap(([queue, own]) => {
    const { queueId, topic } = own[0] as QueueRange
    const all = { from: 0, end: Number.MAX_SAFE_INTEGER }
    const excluded = new RangeSet([...new RangeSet(own).outside(all), ...(byQueue.get(queue) ?? [])])
    return excluded.outside(all).map((range) => ({ ...range, topic, queueId }))
  })
}
