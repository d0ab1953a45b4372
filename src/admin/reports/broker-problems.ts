import { clockOffsetText } from '../../base/group-clock.ts'
import { PERMISSION_INFO } from '../../protocol/body/cluster-info.ts'
import { MISSING_GRANTS_INFO, type MissingGrant } from '../../protocol/body/crossings.ts'
import { hasSlowDisk } from '../../protocol/body/replication-status.ts'
import { tierInfoOf } from '../../protocol/body/tier-reports.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { isReadable, isWritable, PERMISSION_DEFAULT } from '../../protocol/model/permission.ts'
import { type BrokerAddress, isUnreachableError } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { adviceForMaster, withMostMessages } from '../cluster/master-advice.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { hasLeader, noLeaderReason } from '../cluster/raft-leader.ts'
import { DISK_PERCENT, diskPercentOf, MEMORY_PERCENT } from '../cluster/runtime-info.ts'
import { damagedObjectsText, isPlannedUsage, isUploadLate, uploadLagText } from '../cluster/tier-health.ts'
import { countText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import type { ReplicationGroup } from '../topology/replication/replication-groups.ts'
import type { BrokerSummary } from './broker-summaries.ts'
import type { Problem } from './problem.ts'
import { isUnsupportedRequest, type ReportingCluster, unlessRefused } from './reporting-cluster.ts'
import { messagesIn, statsOf } from './rocketmq-topics.ts'

/** A replica counts as behind if it lacks a message this old, even if its master still reports it as in sync. */
const REPLICA_BEHIND_MS = 10_000

/** The problems of brokers and of their replication. */
export async function brokerProblems(
  survey: ReportingCluster,
  brokers: readonly BrokerSummary[],
): Promise<Problem[]> {
  const led = new Set(brokers.filter(({ isMaster, isUp }) => isMaster && isUp).map(({ group }) => group))
  const without = [...new Set(brokers.map(({ group }) => group))].filter((group) => !led.has(group))
  return [
    ...(await mapConcurrently(without, (group) => masterProblem(survey, group))),
    ...brokers.flatMap((broker) => downProblems(broker, led.has(broker.group))),
    ...brokers.filter(({ group }) => led.has(group)).flatMap(replicaProblems),
    ...brokers.flatMap((broker) => storeProblems(broker, DISK_PERCENT.warn)),
    ...brokers.flatMap((broker) => tierProblems(broker)),
    ...brokers.flatMap(machineProblems),
    ...brokers.flatMap(permissionProblems),
    ...brokers.flatMap(missingGrantProblems),
  ]
}

async function masterProblem(
  survey: ReportingCluster,
  { brokerName: broker, members, raft }: ReplicationGroup,
): Promise<Problem> {
  const cause = raft && !hasLeader(raft) ? noLeaderReason(raft) : 'no running master'
  const slave = withMostMessages(
    members.filter(({ logEnd, role }) => role === 'SLAVE' && logEnd !== undefined),
  )
  const advice = slave && (await adviceForMaster(survey, { address: slave.address, brokerName: broker }))
  const finding = `${broker} accepts no messages: it has ${cause}.${advice ? ` To correct it, ${advice}` : ''}`
  // Suggest doctor for a broker without replicas: it may be running but advertise a wrong address.
  const command = raft || members.length > 1 || slave ? replicationOf(broker) : ternmqCommand('doctor')
  return { severity: 'critical', kind: 'noMaster', broker, finding, command }
}

export function downProblems(summary: BrokerSummary, hasMaster: boolean): Problem[] {
  const { address, failure, group, isUp, problem } = summary
  if (isCutOffRaftMember(summary)) {
    const { brokerName: broker } = group
    const finding = `In ${broker}, the members ${problem}.`
    return [
      { severity: 'warning', kind: 'brokenLink', broker, address, finding, command: replicationOf(broker) },
    ]
  }
  if (isUp) return []
  const { reason } = partsOfProblem(failure || problem)
  const finding = `${nameOf(summary)} ${failure ? reason : `is down${reason && `: ${reason}`}`}.`
  const about = { broker: group.brokerName, address, finding, command: replicationOf(group.brokerName) }
  return [{ severity: hasMaster ? 'warning' : 'critical', kind: 'brokerDown', ...about }]
}

function isCutOffRaftMember({ group, member }: BrokerSummary): boolean {
  return group.raft?.members.find(({ name }) => name === member)?.isCutOff === true
}

export function replicaProblems(summary: BrokerSummary): Problem[] {
  const { address, group, isInSync, isMaster, isUp, lagBytes, lagMs = 0, problem } = summary
  const isLate = Boolean(lagBytes) && lagMs >= REPLICA_BEHIND_MS
  if (isMaster || isCutOffRaftMember(summary) || !(isUp ? !isInSync || isLate : lagBytes)) return []
  const reason = isUp ? partsOfProblem(problem).reason : ''
  const how = lagBytes ? `is ${countText(lagBytes, 'byte')} behind` : 'is not in sync with'
  const finding = `${nameOf(summary)} ${how} its ${group.raft ? 'leader' : 'master'}${reason && `: ${reason}`}.`
  const about = { broker: group.brokerName, address, count: lagBytes, finding }
  return [{ severity: 'warning', kind: 'replicaBehind', ...about, command: replicationOf(group.brokerName) }]
}

/** @param warnPercent disk usage from which the disk is a problem */
export function storeProblems(summary: BrokerSummary, warnPercent: number): Problem[] {
  const { address, group, info } = summary
  if (!info || address === undefined) return []
  const about = { broker: group.brokerName, address, command: ternmqCommand('doctor') }
  const [refusal, percent = 0] = [info.get('messagesRefused'), diskPercentOf(info)]
  const problems: Problem[] = []
  if (refusal !== undefined) {
    const finding = `${nameOf(summary)} refuses messages: ${refusal}.`
    problems.push({ severity: 'critical', kind: 'refusesMessages', ...about, finding })
  }
  const damage = damageOf(info)
  if (damage !== undefined)
    problems.push({
      severity: 'critical',
      kind: 'damage',
      ...about,
      finding: `${nameOf(summary)} has a damaged store: ${damage}.`,
    })
  if (percent >= warnPercent && !isPlannedUsage(tierInfoOf(info), percent)) {
    const severity = percent >= DISK_PERCENT.critical ? 'critical' : 'warning'
    const holders = info.has('diskHolders') ? ` ${info.get('diskHolders')}.` : ''
    const finding = `${nameOf(summary)} uses ${percent} % of its disk.${holders}`
    problems.push({ severity, kind: 'disk', ...about, count: percent, finding })
  }
  return problems
}

function damageOf(info: ReadonlyMap<string, string>): string | undefined {
  const [incomplete, lostBytes, failure] = ['logIncomplete', 'logLostBytes', 'scrubFailure'].map((name) =>
    info.get(name),
  )
  if (incomplete !== undefined) return partsOfProblem(incomplete).reason
  if (lostBytes !== undefined) return `consumers skip messages within ${lostBytes} bytes of its log`
  const lostTopics = info.get('segmentLostTopics')
  if (lostTopics !== undefined) return `consumers skip damaged messages of ${lostTopics} in its segments`
  return failure && `the scrubber has failed: ${failure}`
}

/** Lists tiered storage problems. `lagLimitMs` is the allowed upload lag; 0 means no limit. */
export function tierProblems(summary: BrokerSummary, lagLimitMs?: number): Problem[] {
  const { address, group, info } = summary
  const tier = tierInfoOf(info)
  if (!tier) return []
  const about = { broker: group.brokerName, address, command: ternmqCommand('doctor') }
  const problems: Problem[] = []
  if (tier.problem !== undefined || isUploadLate(tier, lagLimitMs)) {
    const state =
      tier.problem === undefined ? `has ${uploadLagText(tier)}` : `cannot use its bucket: ${tier.problem}`
    problems.push({
      ...about,
      severity: 'warning',
      kind: 'tieredStorage',
      finding: `${nameOf(summary)} ${state}.`,
    })
  }
  if (tier.damagedObjects > 0) {
    const finding = `${nameOf(summary)} has ${damagedObjectsText(tier)}.`
    problems.push({
      ...about,
      severity: 'critical',
      kind: 'damagedObjects',
      count: tier.damagedObjects,
      finding,
    })
  }
  return problems
}

/** Reports low memory, and a slow disk or a wrong clock, which only a comparison with other replicas reveals. */
export function machineProblems(summary: BrokerSummary): Problem[] {
  const { address, group, info } = summary
  const about = {
    severity: 'warning',
    broker: group.brokerName,
    address,
    command: ternmqCommand('doctor'),
  } as const
  const member = group.raft?.members.find(({ name }) => name === summary.member)
  const aheadMs = Number(info?.get('clockAheadMs') ?? 0)
  const percent = Number(info?.get('memoryPercent') ?? 0)
  const problems: Problem[] = []
  if (percent >= MEMORY_PERCENT) {
    const finding = `${nameOf(summary)} uses ${percent} % of the memory that memoryBytesMax leaves for its clients: ${info?.get('memoryUse')}. Delete what is not needed, or raise the limit.`
    const severity = percent > 100 ? 'critical' : 'warning'
    problems.push({
      ...about,
      severity,
      kind: 'memory',
      count: percent,
      finding,
      command: ternmqCommand('broker', 'summary'),
    })
  }
  if (member && hasSlowDisk(member)) {
    const finding = `${nameOf(summary)} has a slow disk: a sync takes ${Math.round(member.syncMs ?? 0)} ms.`
    problems.push({ ...about, kind: 'slowDisk', finding })
  }
  if (aheadMs !== 0) {
    const finding = `${nameOf(summary)} has a clock that is ${clockOffsetText(aheadMs)} its group.`
    problems.push({ ...about, kind: 'wrongClock', finding })
  }
  if (info?.has('tlsWarning')) {
    const finding = `${nameOf(summary)} needs new files for TLS: ${info.get('tlsWarning')}.`
    problems.push({ ...about, kind: 'certificates', finding })
  }
  if (info?.has('identityWarning'))
    problems.push({
      ...about,
      kind: 'identityProvider',
      finding: `${nameOf(summary)} ${info.get('identityWarning')}.`,
    })
  return problems
}

/** Reports a broker whose read or write permission is off, as operators may forget to restore it after maintenance. */
function permissionProblems(summary: BrokerSummary): Problem[] {
  const { address, group, info, isMaster } = summary
  const permission = Number(info?.get(PERMISSION_INFO) ?? PERMISSION_DEFAULT)
  const closed = [!isWritable(permission) && 'producers', !isReadable(permission) && 'consumers'].filter(
    Boolean,
  )
  if (!isMaster || closed.length === 0) return []
  const broker = group.brokerName
  const finding = `${nameOf(summary)} is closed for ${closed.join(' and ')}: its brokerPermission is ${permission}.`
  const command = ternmqCommand(
    'broker',
    'set',
    'brokerPermission',
    String(PERMISSION_DEFAULT),
    '--broker',
    broker,
  )
  return [{ severity: 'warning', kind: 'brokerClosed', broker, address, finding, command }]
}

/** Reports NameServers that do not respond. Clients switch to the others, so the outage is otherwise invisible. */
export async function namesrvProblems(survey: ReportingCluster): Promise<Problem[]> {
  const { namesrvAddresses } = survey.client.admin
  if (namesrvAddresses.length < 2) return []
  const found = await mapConcurrently(namesrvAddresses, async (address): Promise<Problem[]> => {
    try {
      await unlessRefused(
        survey.broker(address, RequestCode.GET_ROUTEINFO_BY_TOPIC, { topic: SystemTopic.AUTO_CREATE }),
      )
      return []
    } catch (error) {
      if (!isUnreachableError(error)) throw error
      const finding = `NameServer ${address} does not respond: ${error.message}.`
      return [
        { severity: 'warning', kind: 'namesrvDown', address, finding, command: ternmqCommand('doctor') },
      ]
    }
  })
  return found.flat()
}

/** Reports the RocketMQ transactions that a broker has given up on (parked) after too many status checks. */
export async function parkedMessageProblems(
  survey: ReportingCluster,
  broker: BrokerAddress,
): Promise<Problem[]> {
  const count = await parkedTransactionCount(survey, broker.address)
  if (count === 0) return []
  const finding = `${broker.brokerName} has parked ${countText(count, 'transaction')} that no producer has decided.`
  const command = ternmqCommand('transaction', 'parked')
  return [
    { severity: 'warning', kind: 'parkedTransactions', broker: broker.brokerName, count, finding, command },
  ]
}

async function parkedTransactionCount(survey: ReportingCluster, address: string): Promise<number> {
  try {
    return Number((await survey.broker(address, RequestCode.TERN_COUNT_PARKED)).extFields.count ?? 0)
  } catch (error) {
    if (!isUnsupportedRequest(error)) throw error
    // RocketMQ does not record which parked transactions were resumed, so count them all.
    const stats = await statsOf(survey, address, SystemTopic.TRANS_CHECK_MAX_TIME)
    return stats ? messagesIn(stats) : 0
  }
}

function nameOf({ address, group, id, isMaster, member, role }: BrokerSummary): string {
  const at = address === undefined ? '' : ` at ${address}`
  if (member !== undefined) return `Member ${member} of ${group.brokerName}${at}`
  if (role === 'REFUSED_MASTER') return `The former master of ${group.brokerName}${at}`
  return isMaster
    ? `Broker ${group.brokerName}${at}`
    : `Slave ${id ? `${id} ` : ''}of ${group.brokerName}${at}`
}

export function replicationOf(broker: string): string {
  return ternmqCommand('broker', 'replication', '--broker', broker)
}

function missingGrantProblems({ group, info }: BrokerSummary): Problem[] {
  const grants: readonly MissingGrant[] = JSON.parse(info?.get(MISSING_GRANTS_INFO) ?? '[]')
  return grants.map(({ action, count, topic, user }) => {
    const who = user === '' ? 'devices' : user
    const effect =
      action === 'Pub'
        ? `Topic ${topic} has not stored ${countText(count, 'message')} of ${who}`
        : `Topic ${topic} has not delivered ${countText(count, 'message')} to ${who}`
    const cause = user === '' ? 'the setting mqttTopicUser names no user' : `the user lacks ${action} for it`
    const then =
      action === 'Sub' ? ' After the grant, AMQP and JMS clients must bind or subscribe again.' : ''
    return {
      severity: 'warning',
      kind: 'missingGrant',
      broker: group.brokerName,
      topic,
      user: who,
      count,
      finding: `${effect}, because ${cause}. MQTT, AMQP and JMS still exchange their own messages.${then}`,
      command: ternmqCommand('acl', 'grant', `User:${user || 'NAME'}`, `Topic:${topic}`, action),
    }
  })
}
