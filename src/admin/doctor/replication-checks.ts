import type { Clock } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { keepsMessagesWhenFull } from '../../protocol/model/group-features.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { adviceForMaster, withMostMessages } from '../cluster/master-advice.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { fencedMembers } from '../cluster/refused-brokers.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { countText } from '../output/rows.ts'
import { raftFindings } from '../topology/replication/raft-findings.ts'
import {
  type GroupMember,
  missingCopiesText,
  type ReplicationGroup,
  replicationGroups,
} from '../topology/replication/replication-groups.ts'
import { ACCESS_DENIED_PREFIX } from '../topology/replication/replication-report.ts'
import { hostOf } from '../topology/replication/slave-entries.ts'
import { isResponseTimeout, SLOW_BROKER_ADVICE } from './address-checks.ts'
import type { Report } from './report.ts'

const LOG_FILE_SIZE_SETTING = 'mappedFileSizeCommitLog'

/** Checks masters, slaves and Raft groups. Reports nothing about a master that needs no slaves. */
export async function checkReplication(
  cluster: Cluster,
  { all, clock }: { readonly all: readonly BrokerAddress[]; readonly clock: Clock },
  report: Report,
): Promise<void> {
  const groups = await replicationGroups(cluster, clock, [...all, ...(await fencedMembers(cluster, all))])
  // Skip broker groups whose members all deny access, as their roles are unknown. Another check reports them.
  const isShown = ({ members, raft }: ReplicationGroup): boolean =>
    raft !== undefined || !members.every(({ problem }) => problem.startsWith(ACCESS_DENIED_PREFIX))
  for (const group of groups.filter(isShown)) {
    if (group.raft) {
      for (const { finding, todo, what } of raftFindings(group.raft)) report(what, finding, todo)
      continue
    }
    checkSyncReplicas(group, report)
    checkReplicaCount(group, report)
    const hasMaster = group.members.some(({ role }) => role !== undefined && role !== 'SLAVE')
    const slaves = group.members.filter(({ role }) => role === 'SLAVE')
    const address = hasMaster ? undefined : withMostMessages(slaves)?.address
    const masterAdvice =
      address && (await adviceForMaster(cluster, { address, brokerName: group.brokerName }))
    for (const slave of slaves)
      checkSlave(group, slave, slave.problem === '' ? undefined : masterAdvice, report)
    const settings = await replicaSettings(cluster, group)
    checkFileSizes(group, settings, report)
    checkSafeSettings(group, settings, report)
    await checkUsers(cluster, group, report)
  }
}

/** Checks that a SYNC_MASTER's sends wait for a slave, and that it has as many slaves as they wait for. */
function checkSyncReplicas(group: ReplicationGroup, report: Report): void {
  const { brokerName, copiesNeeded, members } = group
  if (!members.some(({ role }) => role === 'SYNC_MASTER')) return
  const what = `copies of ${brokerName}`
  const missing = missingCopiesText(group)
  if (copiesNeeded <= 1)
    report(
      what,
      'brokerRole is SYNC_MASTER, but sends wait for no slave, because inSyncReplicas is 1, or the number of replicas was lowered to 1',
      'set inSyncReplicas to 2 and start a slave, so that each message is on two brokers before its send is confirmed. Or set brokerRole to ASYNC_MASTER',
    )
  else if (missing !== '') report(what, missing, 'start the missing slaves, or lower inSyncReplicas')
}

/** Reports slaves that went down before their master started, and that the master therefore does not list. */
function checkReplicaCount(
  { brokerName, members, replicaCount = 1 }: ReplicationGroup,
  report: Report,
): void {
  if (replicaCount > members.length)
    report(
      `replicas of ${brokerName}`,
      `${replicaCount - members.length} of ${replicaCount} missing`,
      `start the missing slaves. If they are gone for good, run: ternmq broker set-replicas ${brokerName} ${members.length}`,
    )
}

/** @param masterAdvice what to do if there is no master; undefined if there is one */
function checkSlave(
  { brokerName }: ReplicationGroup,
  slave: GroupMember,
  masterAdvice: string | undefined,
  report: Report,
): void {
  const { address, brokerId, isDiverged, isInSync, lagBytes = 0, lagMs = 0, masterHaAddress, problem } = slave
  const what = `slave ${brokerId ?? ''} of ${brokerName}`.replace('  ', ' ')
  const behind = `${lagBytes} bytes and ${Math.round(lagMs / 1000)} s behind its master`
  if (isDiverged) {
    const { advice, reason } = partsOfProblem(problem)
    report(what, `${address} has diverged: ${reason}`, advice ?? `run: ternmq broker rebuild ${address}`)
  } else if (isOnlyLocal(masterHaAddress) && !isOnlyLocal(address) && problem !== '')
    report(
      what,
      `${address} cannot reach its master: the address for slaves is ${masterHaAddress}, which exists on every machine`,
      'set brokerIP2 of the master to an address that its slaves can reach, and restart it',
    )
  else if (problem !== '')
    report(what, `${address} ${stateText(problem)}`, remedyForSlave(slave, masterAdvice))
  else if (isInSync) report(what, `${address} is in sync`)
  else
    report(
      what,
      `${address} is ${behind}`,
      'wait if it was started lately. Otherwise check its disk and network: its log must grow faster than that of the master',
    )
}

/** Describes a slave's problem. A slave that this machine cannot reach may still be replicating. */
function stateText(problem: string): string {
  return isNoResponseProblem(problem)
    ? problem
    : `does not copy its master: ${partsOfProblem(problem).reason}`
}

function isNoResponseProblem(problem: string): boolean {
  return problem.startsWith('does not respond')
}

function remedyForSlave({ masterHaAddress, problem }: GroupMember, masterAdvice: string | undefined): string {
  if (isNoResponseProblem(problem) && isResponseTimeout(problem)) return SLOW_BROKER_ADVICE
  if (isNoResponseProblem(problem))
    return 'check that it is running, and that its advertisedAddress or brokerIP1 is an address that this machine can reach'
  if (masterAdvice !== undefined) return masterAdvice
  const { advice } = partsOfProblem(problem)
  if (advice === undefined && /could not connect/.test(problem) && masterHaAddress !== '')
    return (
      `open ${masterHaAddress} for this slave. If the slave cannot reach that address at all, as with one inside of a container, ` +
      'set brokerIP2 of the master to another one'
    )
  return advice ?? 'correct that, and check the logs of both brokers'
}

/** Whether an address is only valid locally, so that it means a different host on each machine. */
function isOnlyLocal(address: string): boolean {
  return /^(127\.|localhost$|\[?::1)/.test(hostOf(address))
}

type Settings = ReadonlyMap<string, string>

/** Fetches the settings of each replica in a group. Empty for a master without slaves. */
async function replicaSettings(
  cluster: Cluster,
  { members }: ReplicationGroup,
): Promise<Map<GroupMember, Settings>> {
  const all = new Map<GroupMember, Settings>()
  for (const member of members) {
    // Unregistered RocketMQ slaves have no address to send requests to.
    if (member.role === undefined || member.brokerId === undefined || members.length === 1) continue
    const settings = await settingsOf(cluster, member.address)
    if (settings) all.set(member, settings)
  }
  return all
}

/** Warns of settings that risk message loss. It is no failure, as an operator may want a master to continue alone. */
function checkSafeSettings(
  { brokerName }: ReplicationGroup,
  all: ReadonlyMap<GroupMember, Settings>,
  report: Report,
): void {
  const changes = [...all].flatMap(([member, settings]) => {
    const lacking = safeSettingsLacking(member, settings)
    return lacking.length > 0 ? `${lacking.join(', ')} at ${member.address}` : []
  })
  if (changes.length > 0)
    report(
      `settings of ${brokerName}`,
      `Warning: one fault can lose confirmed messages. Set ${changes.join('; ')}. With three machines, prefer a Raft group`,
    )
}

/** Lists the durability settings that a replica lacks. A slave needs them too, because it can be promoted. */
function safeSettingsLacking({ features, role }: GroupMember, settings: Settings): string[] {
  const forcibly = settings.get('cleanFileForciblyEnable')
  const isDeleting =
    forcibly === 'auto' ? !(features && keepsMessagesWhenFull(features)) : forcibly === 'true'
  return [
    role === 'ASYNC_MASTER' && 'brokerRole=SYNC_MASTER',
    Number(settings.get('inSyncReplicas')) < 2 && 'inSyncReplicas=2',
    settings.get('strictReplication') === 'false' && 'strictReplication=true',
    isDeleting && 'cleanFileForciblyEnable=false',
  ].flatMap((each) => each || [])
}

/** Checks that all replicas use the same log file size, because log frames never cross the end of a file. */
function checkFileSizes(
  group: ReplicationGroup,
  all: ReadonlyMap<GroupMember, Settings>,
  report: Report,
): void {
  const sizes = new Map<string, string>()
  for (const [{ address }, settings] of all) {
    const size = settings.get(LOG_FILE_SIZE_SETTING)
    if (size !== undefined) sizes.set(address, size)
  }
  if (new Set(sizes.values()).size <= 1) return
  const finding = [...sizes].map(([address, size]) => `${size} at ${address}`).join(', ')
  report(
    `files of ${group.brokerName}`,
    `${LOG_FILE_SIZE_SETTING} differs: ${finding}`,
    'slaves need that of the master. Stop the slave, correct the setting, and start it with an empty store',
  )
}

/** Checks that slaves have their master's users. Otherwise clients that are redirected to a slave are refused. */
async function checkUsers(cluster: Cluster, group: ReplicationGroup, report: Report): Promise<void> {
  const [master, ...slaves] = group.members.filter(({ brokerId, role }) => role && brokerId !== undefined)
  const known = master && slaves.length > 0 ? await usersOf(cluster, master.address) : undefined
  if (!known) return
  for (const { address } of slaves) {
    const there = await usersOf(cluster, address)
    const missing = there && [...known].filter((name) => !there.has(name))
    if (!missing || missing.length === 0) continue
    report(
      `users of ${group.brokerName}`,
      `${address} lacks ${countText(missing.length, 'user')} of its master: ${missing.slice(0, 5).join(', ')}`,
      `set the same haSecret on both, so that the slave copies them. For RocketMQ brokers, create them there too: ternmq acl create-user ${missing[0]} --password <secret> --broker ${address}`,
    )
  }
}

/** Fetches a broker's user names. Undefined if it has no users or does not show them. */
async function usersOf(cluster: Cluster, address: string): Promise<ReadonlySet<string> | undefined> {
  try {
    const { body } = await cluster.broker(address, RequestCode.AUTH_LIST_USER)
    return new Set(objectsOf(body, 'users').map((fields) => fields.text('username', '')))
  } catch (error) {
    if (error instanceof ClientError) return undefined
    throw error
  }
}

async function settingsOf(cluster: Cluster, address: string): Promise<Settings | undefined> {
  try {
    const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
    return parseJavaProperties(body.toString())
  } catch (error) {
    // Another check reports brokers that do not respond.
    if (error instanceof ClientError) return undefined
    throw error
  }
}
