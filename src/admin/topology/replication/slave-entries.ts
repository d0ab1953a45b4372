import type { ReplicaStatus } from '../../../protocol/body/replication-status.ts'
import type { BrokerReport, BrokerWithReport } from './replication-report.ts'

/** RocketMQ closes a replication connection that is idle for this long (haHousekeepingInterval). */
const SILENT_MS_MAX = 20_000

/** RocketMQ counts a slave as in sync while it lags by fewer bytes than this (haMaxGapNotInSync). */
const IN_SYNC_BYTES = 256 * 1024 * 1024

/** The entries of a master's slave list, matched to the registered slaves. */
interface SlaveEntries {
  readonly entries: ReadonlyMap<BrokerWithReport, ReplicaStatus>
  /** Slaves that only the master knows. */
  readonly unmatched: readonly ReplicaStatus[]
}

/**
 * Finds the entry of each registered slave in the list of its master. RocketMQ brokers, and slaves that
 * did not authenticate, are known there by their host only. Of several slaves on one machine, each gets
 * the entry that fits its own report best.
 */
export function slaveEntries(
  master: BrokerReport | undefined,
  slaves: readonly BrokerWithReport[],
): SlaveEntries {
  const listed = master?.hasLogEndOnly
    ? slaves.flatMap((slave) => estimateEntry(master, slave))
    : master?.slaves
  const unmatched = new Set(listed)
  const pairs = slaves.flatMap((slave) =>
    [...unmatched].filter((entry) => canMatchEntry(slave, entry)).map((entry) => ({ slave, entry })),
  )
  const entries = new Map<BrokerWithReport, ReplicaStatus>()
  for (const { entry, slave } of pairs.sort(byFit))
    if (!entries.has(slave) && unmatched.delete(entry)) entries.set(slave, entry)
  const addresses = new Set(slaves.map(({ address }) => address))
  return { entries, unmatched: [...unmatched].filter(({ address }) => !addresses.has(address)) }
}

export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'))
}

/** Estimates the list entry for a slave whose master reports no slave list. */
function estimateEntry(master: BrokerReport, { address, status }: BrokerWithReport): ReplicaStatus[] {
  if (!status || isReplicating(status) === false) return []
  const lagBytes = Math.max(master.self.logEnd - status.self.logEnd, 0)
  return [{ ...status.self, address, lagBytes, lagMs: 0, isInSync: lagBytes < IN_SYNC_BYTES }]
}

function canMatchEntry({ address, status }: BrokerWithReport, entry: ReplicaStatus): boolean {
  if (entry.address === address) return true
  const host = hostOf(address)
  if (entry.brokerId >= 0 || (entry.address !== host && hostOf(entry.address) !== host)) return false
  // A replicating slave can match only an entry without a problem, and other slaves only one with a problem. A diverged
  // slave can match both, because a RocketMQ master lists it on every retry.
  return !status || status.self.isDiverged || isReplicating(status) !== (entry.problem !== '')
}

interface Pair {
  readonly slave: BrokerWithReport
  readonly entry: ReplicaStatus
}

/** Sorts candidate pairs of a slave and an entry in its master's list: by certainty, log end, then last contact. */
function byFit(one: Pair, other: Pair): number {
  const distance = ({ entry, slave }: Pair): number =>
    Math.abs(entry.logEnd - (slave.status?.self.logEnd ?? 0))
  const silence = ({ slave }: Pair): number => slave.status?.self.lagMs ?? 0
  return (
    matchUncertainty(one) - matchUncertainty(other) ||
    distance(one) - distance(other) ||
    silence(one) - silence(other)
  )
}

function matchUncertainty({ entry, slave: { address, status } }: Pair): number {
  // Rank the master's "slave is missing" entry last: the slave may have reconnected under another entry.
  if (entry.address === address) return entry.brokerId >= 0 && entry.problem !== '' ? 5 : 0
  if (!status || (status.self.isDiverged && entry.problem === '')) return 4
  if (!status.hasLogEndOnly) return 1
  return entry.problem === '' ? 2 : 3
}

/**
 * Whether a slave reports that it replicates. RocketMQ 5 reports only its last contact time, and RocketMQ 4 nothing.
 */
function isReplicating({ hasLogEndOnly, masterReadMs, self }: BrokerReport): boolean | undefined {
  if (hasLogEndOnly) return undefined
  const isOfRocketmq = self.processId === 0
  return isOfRocketmq ? masterReadMs > 0 && self.lagMs < SILENT_MS_MAX : self.isInSync
}
