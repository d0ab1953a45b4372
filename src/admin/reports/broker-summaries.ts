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
  missingCopies,
  type ReplicationGroup,
  replicationGroups,
} from '../topology/replication/replication-groups.ts'
import type { Registered } from '../topology/replication/replication-report.ts'
import type { Row } from '../verb.ts'
import { sumOf } from './merge.ts'
import type { Survey } from './survey.ts'

/** A broker as its group knows it. */
interface Replica {
  readonly id: number | undefined
  readonly address: string | undefined
  /** Its name in a Raft group. */
  readonly member: string | undefined
  readonly role: string | undefined
  /** Whether it accepts messages for its group. */
  readonly isMaster: boolean
  readonly isInSync: boolean
  readonly lagBytes: number | undefined
  readonly lagMs: number | undefined
  /** Empty if there is none. */
  readonly problem: string
}

/** The runtime info of a broker, or why there is none. */
interface Contact {
  readonly info: ReadonlyMap<string, string> | undefined
  readonly atMs: number
  readonly failure: string
  /** The broker runs, and refuses this user. A slave may not have copied the user yet. */
  readonly refusal?: MqError
}

export interface BrokerSummary extends Replica, Contact {
  readonly group: ReplicationGroup
  readonly isUp: boolean
}

/** All brokers of a cluster: the registered ones, and slaves and members that only their group knows. */
export async function brokerSummaries(survey: Survey, choice: BrokerChoice): Promise<BrokerSummary[]> {
  const registered = await survey.chosen(choice)
  // all first requests begin together, so that silent brokers cost their time only once
  const contacts = new Map(registered.map((broker) => [broker.address, contactOf(survey, broker)]))
  const [others] = await Promise.all([unregisteredMembers(survey, registered), ...contacts.values()])
  checkRefusals(survey, await Promise.all(contacts.values()))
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
 * The brokers of a group as one of them knows them, without any request.
 * @param info its own runtime info
 */
export function summariesSeenBy(
  broker: Registered,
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
function checkRefusals(survey: Survey, contacts: readonly Contact[]): void {
  const refusals = contacts.flatMap(({ refusal }) => refusal ?? [])
  if (refusals[0] && contacts.every(({ info }) => info === undefined)) throw refusals[0]
  for (const { message } of refusals) survey.warn(`the figures of a broker are left out: ${message}`)
}

async function contactOf(survey: Survey, { address }: BrokerAddress): Promise<Contact> {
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
      problem: each.problem || (each.role === 'SYNC_MASTER' ? missingCopies(group) : ''),
    }))
  return raft.members.map((each) => {
    // only a leader knows what a member lacks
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

/** For a broker that is not registered. */
function isRunning({ member, problem, role }: Replica): boolean {
  return member === undefined ? problem === '' : role !== 'DOWN'
}

export function brokerRow({ clock }: Survey, broker: BrokerSummary): Row {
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
  // 0.2.0 calls itself 0.1.0, and 0.1.0 states no version
  const version = stated === '0.1.0' ? RELEASE_0_2.version : stated
  const clients = [...info].filter(([name]) => name.startsWith(CLIENTS_INFO))
  return {
    product: isTernmq ? 'TernMQ' : 'RocketMQ',
    version: version && releaseText(version),
    // copies would count twice in a sum
    inPerSecond: isMaster ? numberOf('putTps') : undefined,
    outPerSecond: numberOf('getTransferredTps') ?? numberOf('getTransferedTps'),
    inTotal: isMaster ? numberOf('msgPutTotalTodayNow') : undefined,
    outTotal: numberOf('msgGetTotalTodayNow'),
    atMs,
    memoryPercent: numberOf('memoryPercent'),
    memoryUse: info.get('memoryUse'),
    diskPercent: diskPercentOf(info),
    diskFreeBytes: freeBytesOf(info.get('commitLogDirCapacity')),
    connections: isTernmq ? (sumOf(clients.map(([, count]) => Number(count))) ?? 0) : undefined,
  }
}

function tierCells(info: Contact['info']): Row {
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
  // Java writes the decimal mark of its locale
  return Math.round(Number(amount.replace(',', '.')) * 1024 ** (unit ? 'KMGTPE'.indexOf(unit) + 1 : 0))
}
