import type { ReplicaStatus } from '../../../protocol/body/replication-status.ts'
import type { BrokerReport, Registered } from './replication-report.ts'

/** RocketMQ brokers close a connection without data after this time (haHousekeepingInterval). */
const SILENT_MS_MAX = 20_000

/** For RocketMQ, a slave is in sync while it lacks fewer bytes (haMaxGapNotInSync). */
const IN_SYNC_BYTES = 256 * 1024 * 1024

/** A master's list of slaves, assigned to the registered ones. */
interface SlaveEntries {
  readonly entries: ReadonlyMap<Registered, ReplicaStatus>
  /** Slaves that only the master knows. */
  readonly unmatched: readonly ReplicaStatus[]
}

/**
 * Finds the entry of each registered slave in the list of its master. RocketMQ brokers, and slaves that
 * did not authenticate, are known there by their host only. Of several slaves on one machine, each gets
 * the entry that fits its own report best.
 */
export function slaveEntries(master: BrokerReport | undefined, slaves: readonly Registered[]): SlaveEntries {
  const listed = master?.hasLogEndOnly ? slaves.flatMap((slave) => guessed(master, slave)) : master?.slaves
  const unmatched = new Set(listed)
  const pairs = slaves.flatMap((slave) =>
    [...unmatched].filter((entry) => canBe(slave, entry)).map((entry) => ({ slave, entry })),
  )
  const entries = new Map<Registered, ReplicaStatus>()
  for (const { entry, slave } of pairs.sort(byFit))
    if (!entries.has(slave) && unmatched.delete(entry)) entries.set(slave, entry)
  const addresses = new Set(slaves.map(({ address }) => address))
  return { entries, unmatched: [...unmatched].filter(({ address }) => !addresses.has(address)) }
}

export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'))
}

/** The entry of a slave whose master has no list. */
function guessed(master: BrokerReport, { address, status }: Registered): ReplicaStatus[] {
  if (!status || isCopying(status) === false) return []
  const lagBytes = Math.max(master.self.logEnd - status.self.logEnd, 0)
  return [{ ...status.self, address, lagBytes, lagMs: 0, isInSync: lagBytes < IN_SYNC_BYTES }]
}

function canBe({ address, status }: Registered, entry: ReplicaStatus): boolean {
  if (entry.address === address) return true
  const host = hostOf(address)
  if (entry.brokerId >= 0 || (entry.address !== host && hostOf(entry.address) !== host)) return false
  // slaves that copy get the entries of connections, and the others the reasons of refusals. A RocketMQ
  // master lists a diverged one whenever that compares its log again
  return !status || status.self.isDiverged || isCopying(status) !== (entry.problem !== '')
}

interface Pair {
  readonly slave: Registered
  readonly entry: ReplicaStatus
}

/** The best pair first: by what is known, then by the end of the log, then by the last contact. */
function byFit(one: Pair, other: Pair): number {
  const distance = ({ entry, slave }: Pair): number =>
    Math.abs(entry.logEnd - (slave.status?.self.logEnd ?? 0))
  const silence = ({ slave }: Pair): number => slave.status?.self.lagMs ?? 0
  return doubt(one) - doubt(other) || distance(one) - distance(other) || silence(one) - silence(other)
}

function doubt({ entry, slave: { address, status } }: Pair): number {
  // a slave that the master misses can be back in a form that it does not recognise
  if (entry.address === address) return entry.brokerId >= 0 && entry.problem !== '' ? 5 : 0
  if (!status || (status.self.isDiverged && entry.problem === '')) return 4
  if (!status.hasLogEndOnly) return 1
  return entry.problem === '' ? 2 : 3
}

/**
 * Whether a slave says that it copies a master. RocketMQ 5 reports only the time of the last contact,
 * and RocketMQ 4 reports nothing.
 */
function isCopying({ hasLogEndOnly, masterReadMs, self }: BrokerReport): boolean | undefined {
  if (hasLogEndOnly) return undefined
  const isOfRocketmq = self.processId === 0
  return isOfRocketmq ? masterReadMs > 0 && self.lagMs < SILENT_MS_MAX : self.isInSync
}
