import { addBacklog, noBacklogIn, type TopicBacklog } from '../../protocol/body/reports.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import type { BrokerReports } from './reporting-cluster.ts'

/** The sum of the known values. Undefined if there is none. */
export function sumOf(values: Iterable<number | undefined>): number | undefined {
  let sum: number | undefined
  for (const value of values) if (value !== undefined) sum = (sum ?? 0) + value
  return sum === undefined ? undefined : Math.round(sum * 100) / 100
}

/** The highest of the known values. Undefined if there is none. */
export function maxOf(values: Iterable<number | undefined>): number | undefined {
  let max: number | undefined
  for (const value of values) if (value !== undefined) max = Math.max(max ?? value, value)
  return max
}

/** Groups the reports of all brokers by topic or group name, sorted. */
export function byName<Report>(
  parts: readonly BrokerReports<Report>[],
  nameOf: (report: Report) => string,
): [string, FromBroker<Report>[]][] {
  const found = new Map<string, FromBroker<Report>[]>()
  for (const { broker, reports } of parts)
    for (const report of reports) {
      const known = found.get(nameOf(report))
      if (!known) found.set(nameOf(report), [{ broker, report }])
      // Skip duplicates: a table that changes between two pages can repeat an entry.
      else if (known.at(-1)?.broker !== broker) known.push({ broker, report })
    }
  return [...found].sort((one, other) => (one[0] < other[0] ? -1 : 1))
}

/** A report, with the broker that it came from. */
export interface FromBroker<Report> {
  readonly broker: BrokerAddress
  readonly report: Report
}

/** Adds up the backlogs of each topic. */
export function byTopic(backlogs: readonly TopicBacklog[]): TopicBacklog[] {
  const topics = new Map<string, TopicBacklog>()
  for (const each of backlogs) {
    const sum = topics.get(each.topic) ?? noBacklogIn(each.topic)
    addBacklog(sum, each)
    topics.set(each.topic, sum)
  }
  return [...topics.values()]
}
