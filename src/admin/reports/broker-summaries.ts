import { MqError, messageOf } from '../../base/errors.ts'
import { RELEASE_0_2 } from '../../base/release.ts'
import { releaseText } from '../../protocol/body/client-kind.ts'
import { CLIENTS_INFO, TERNMQ_VERSION_INFO } from '../../protocol/body/cluster-info.ts'
import { tierInfoOf } from '../../protocol/body/tier-reports.ts'
import { GRPC_ADDRESS_INFO, GRPC_OFF_INFO } from '../../protocol/model/port-facts.ts'
import { type BrokerAddress, type BrokerChoice, isForbidden } from '../cluster/cluster.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { hasLeader } from '../cluster/raft-leader.ts'
import { unregisteredMembers } from '../cluster/refused-brokers.ts'
import { diskPercentOf, extendedInfo } from '../cluster/runtime-info.ts'
import { damagedObjectsText, isUploadLate, uploadLagText } from '../cluster/tier-health.ts'
import { timeCells } from '../output/rows.ts'
import {
  groupSeenBy,
  isRefusedMaster,
  missingCopiesText,
  type ReplicationGroup,
  replicationGroups,
} from '../topology/replication/replication-groups.ts'
import type { BrokerWithReport } from '../topology/replication/replication-report.ts'
import type { Row } from '../verb.ts'
import { sumOf } from './merge.ts'
import type { ReportingCluster } from './reporting-cluster.ts'

/** A broker as its replication group reports it. */
interface Replica {
  readonly id: number | undefined
  readonly address: string | undefined
  /** The broker's member name in a Raft group. */
  readonly member: string | undefined
  readonly role: string | undefined
  /** Whether this replica accepts writes for its group. */
  readonly isMaster: boolean
  readonly isInSync: boolean
  readonly lagBytes: number | undefined
  readonly lagMs: number | undefined
  /** The replica's problem text. Empty if there is none. */
  readonly problem: string
}

/** The outcome of contacting a broker: its runtime info, or the reason for the failure. */
interface ContactResult {
  readonly info: ReadonlyMap<string, string> | undefined
  readonly atMs: number
  readonly failure: string
  /** Set if the broker runs but denies this user. A slave may not have replicated the user yet. */
  readonly refusal?: MqError
}

export interface BrokerSummary extends Replica, ContactResult {
  readonly group: ReplicationGroup
  readonly isUp: boolean
}

/** All brokers of a cluster: the registered ones, and slaves and members that only their group knows. */
export async function brokerSummaries(
  survey: ReportingCluster,
  choice: BrokerChoice,
): Promise<BrokerSummary[]> {
  const registered = await survey.selectedBrokers(choice)
  // Contact all brokers at once, so that the timeouts of unresponsive ones overlap.
  const contacts = new Map(registered.map((broker) => [broker.address, contactOf(survey, broker)]))
  const [others] = await Promise.all([unregisteredMembers(survey, registered), ...contacts.values()])
  throwIfAllDeny(survey, await Promise.all(contacts.values()))
  for (const broker of others) contacts.set(broker.address, contactOf(survey, broker))
  const [groups] = await Promise.all([
    replicationGroups(survey, survey.clock, [...registered, ...others]),
    ...contacts.values(),
  ])
  const summaries: BrokerSummary[] = []
  for (const group of groups)
    for (const replica of replicasOf(group)) {
      const contact = await contacts.get(replica.address ?? '')
      const isUp = contact ? contact.failure === '' : isRunning(replica)
      summaries.push({ ...replica, ...(contact ?? { info: undefined, atMs: 0, failure: '' }), group, isUp })
    }
  return summaries
}

/**
 * Summarizes a group's brokers from one member's view, without any request.
 * @param info that member's runtime info
 */
export function summariesSeenBy(
  broker: BrokerWithReport,
  info: ReadonlyMap<string, string>,
): { readonly all: readonly BrokerSummary[]; readonly self: BrokerSummary } {
  const group = groupSeenBy(broker)
  const all = replicasOf(group).map((replica, index): BrokerSummary => {
    const isSelf = group.raft ? replica.member === group.raft.name : index === 0
    const isUp = isSelf || isRunning(replica)
    return { ...replica, info: isSelf ? info : undefined, atMs: 0, failure: '', group, isUp }
  })
  return { all, self: all.find((each) => each.info) as BrokerSummary }
}

/** @throws ClientError noPermission if no broker accepts the user */
function throwIfAllDeny(survey: ReportingCluster, contacts: readonly ContactResult[]): void {
  const refusals = contacts.flatMap(({ refusal }) => refusal ?? [])
  if (refusals[0] && contacts.every(({ info }) => info === undefined)) throw refusals[0]
  for (const { message } of refusals) survey.warn(`the figures of a broker are left out: ${message}`)
}

async function contactOf(survey: ReportingCluster, { address }: BrokerAddress): Promise<ContactResult> {
  try {
    return { info: await extendedInfo(survey, address), atMs: survey.clock.nowMs(), failure: '' }
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    if (isForbidden(error)) return { info: undefined, atMs: 0, failure: '', refusal: error }
    return { info: undefined, atMs: 0, failure: `does not respond: ${messageOf(error)}` }
  }
}

function replicasOf(group: ReplicationGroup): Replica[] {
  const { members, raft } = group
  if (!raft)
    return members.map((each) => ({
      ...each,
      id: each.brokerId,
      member: undefined,
      isMaster: each.role !== 'SLAVE',
      ...(isRefusedMaster(each) && { role: 'REFUSED_MASTER', lagBytes: undefined, lagMs: undefined }),
      problem: each.problem || (each.role === 'SYNC_MASTER' ? missingCopiesText(group) : ''),
    }))
  return raft.members.map((each) => {
    // Only a Raft leader knows how far a member lags.
    const hasLag = hasLeader(raft) && each.role !== 'DOWN'
    return {
      ...each,
      id: each.brokerId < 0 ? undefined : each.brokerId,
      address: each.address || undefined,
      member: each.name,
      isMaster: hasLeader(raft) && each.name === raft.leader,
      lagBytes: hasLag ? each.lagBytes : undefined,
      lagMs: hasLag ? each.lagMs : undefined,
    }
  })
}

/** Whether an unregistered broker is running, according to its group. */
function isRunning({ member, problem, role }: Replica): boolean {
  return member === undefined ? problem === '' : role !== 'DOWN'
}

export function brokerRow({ clock }: ReportingCluster, broker: BrokerSummary): Row {
  const { address, failure, group, id, info, isUp, member, role } = broker
  const refusal = info?.get('messagesRefused')
  const problem = failure || (refusal && `refuses messages: ${refusal}`) || broker.problem
  return {
    ...{ cluster: group.cluster, broker: group.brokerName, id, member, address, role, isUp },
    problem: partsOfProblem(problem).reason || (isUp ? undefined : 'is down'),
    ...(info && infoCells(info, broker)),
    ...tierCells(info),
    ...timeCells('started', Number(info?.get('bootTimestamp') ?? 0), clock),
  }
}

function infoCells(info: ReadonlyMap<string, string>, { atMs, isMaster }: BrokerSummary): Row {
  const numberOf = (name: string): number | undefined => {
    const value = Number.parseFloat(info.get(name) ?? '')
    return Number.isFinite(value) ? Math.round(value * 100) / 100 : undefined
  }
  const isTernmq = info.has(GRPC_ADDRESS_INFO) || info.has(GRPC_OFF_INFO)
  const stated = info.get(isTernmq ? TERNMQ_VERSION_INFO : 'brokerVersionDesc')
  // Release 0.2.0 reports its version as 0.1.0, and release 0.1.0 reports none.
  const version = stated === '0.1.0' ? RELEASE_0_2.version : stated
  const clients = [...info].filter(([name]) => name.startsWith(CLIENTS_INFO))
  return {
    product: isTernmq ? 'TernMQ' : 'RocketMQ',
    version: version && releaseText(version),
    // Report the rate only for masters, or replicated messages would count twice in a sum.
    inPerSecond: isMaster ? (numberOf('allInTps') ?? numberOf('putTps')) : undefined,
    outPerSecond: numberOf('allOutTps') ?? numberOf('getTransferredTps') ?? numberOf('getTransferedTps'),
    inTotal: isMaster ? (numberOf('allInTotal') ?? numberOf('msgPutTotalTodayNow')) : undefined,
    outTotal: numberOf('allOutTotal') ?? numberOf('msgGetTotalTodayNow'),
    atMs,
    memoryPercent: numberOf('memoryPercent'),
    memoryUse: info.get('memoryUse'),
    diskPercent: diskPercentOf(info),
    diskFreeBytes: freeBytesOf(info.get('commitLogDirCapacity')),
    connections: isTernmq ? (sumOf(clients.map(([, count]) => Number(count))) ?? 0) : undefined,
  }
}

function tierCells(info: ContactResult['info']): Row {
  const tier = tierInfoOf(info)
  if (!tier) return {}
  const damage = tier.damagedObjects > 0 ? damagedObjectsText(tier) : undefined
  return {
    tierUrl: tier.url,
    tierRole: tier.role,
    tierProblem: tier.problem ?? (isUploadLate(tier) ? uploadLagText(tier) : damage),
    ...(tier.role !== 'replica' && {
      tierLagSeconds: Math.round(tier.lagMs / 1000),
      tierLagBytes: tier.lagBytes,
    }),
    tierBytes: tier.historyBytes + tier.archiveBytes,
  }
}

/** @param capacity such as `Total : 226.6 GiB, Free : 31.5 GiB.` */
function freeBytesOf(capacity = ''): number | undefined {
  const [, amount, unit] = /Free : ([\d.,]+) (?:([KMGTPE])i)?B/.exec(capacity) ?? []
  if (amount === undefined) return undefined
  // Java formats the number with its locale's decimal mark, which can be a comma.
  return Math.round(Number(amount.replace(',', '.')) * 1024 ** (unit ? 'KMGTPE'.indexOf(unit) + 1 : 0))
}
