import { highestOf, pushAll } from '../../../base/lists.ts'
import { RELEASE } from '../../../base/release.ts'
import { ClientError } from '../../../client/client-error.ts'
import { PENDING_DENIES_INFO } from '../../../protocol/body/crossings.ts'
import { isInRaftConfig, type ReplicationStatus } from '../../../protocol/body/replication-status.ts'
import { decodeRetentionChanges, type RetentionChange } from '../../../protocol/body/topic-retention.ts'
import { type UpgradeRequest, upgradeObstacles } from '../../../protocol/body/upgrade-obstacles.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { isRocketmq } from '../../../protocol/model/group-features.ts'
import { awaitChange } from '../../cluster/awaited-change.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { statusAt } from '../../cluster/refused-brokers.ts'
import type { BrokerAddress } from '../../cluster/servers.ts'
import type { VerbContext } from '../../verb.ts'
import { raftGroupOf } from './raft-groups.ts'
import { type BrokerWithReport, reportOf } from './replication-report.ts'

/** What `ternmq cluster upgrade` would do with one broker group. */
export interface UpgradePlan extends UpgradeRequest {
  readonly brokerName: string
  readonly state: 'ready' | 'blocked' | 'current' | 'RocketMQ'
  /** The group's current feature level. Undefined if no master or leader responds. */
  readonly presentLevel: number | undefined
  /** `host:port` of the master or leader. */
  readonly address: string
  readonly obstacles: readonly string[]
  readonly adoptions: readonly RetentionChange[]
  /** One sentence for each AMQP or JMS queue whose behaviour the upgrade changes. */
  readonly queueChanges?: readonly string[]
  /** Names the subscriptions from which a Deny begins to withhold messages. */
  readonly pendingDenies?: string | undefined
  /** Set if the upgrade stops the broker from deleting messages to free disk space. */
  readonly fullDisk?: { readonly hasDeletedEarly: boolean } | undefined
}

interface UpgradeOptions {
  readonly ignoresAbsent: boolean
  /** The broker groups that will be in a catalogue after the upgrade. */
  readonly withCatalogue: ReadonlySet<string>
}

/** Asks the brokers for their releases, and returns a plan for each broker name. */
export async function planUpgrades(
  { clock, cluster }: VerbContext,
  brokers: readonly BrokerAddress[],
  { ignoresAbsent, withCatalogue }: UpgradeOptions,
): Promise<UpgradePlan[]> {
  const reports = await Promise.all(brokers.map((broker) => reportOf(cluster, clock, broker)))
  const plans = [...new Set(reports.map(({ brokerName }) => brokerName))].map((brokerName) => ({
    ...{ brokerName, ignoresAbsent, adoptions: [] },
    ...planOf(
      reports.filter((each) => each.brokerName === brokerName),
      ignoresAbsent,
      withCatalogue.has(brokerName),
    ),
  }))
  return Promise.all(
    plans.map((plan) =>
      plan.state === 'ready' || plan.state === 'current' ? dryRunUpgrade(cluster, plan) : plan,
    ),
  )
}

/** Dry-runs the upgrade at the master or leader, to learn whether it is accepted and which topics would change. */
async function dryRunUpgrade(cluster: Cluster, plan: UpgradePlan): Promise<UpgradePlan> {
  const { address, ignoresAbsent, isForTables, level } = plan
  const fields = { level, isForTables, ignoresAbsent, isDryRun: true, adoptsRetention: true }
  const adoptions: RetentionChange[] = []
  const queueChanges: string[] = []
  let pendingDenies: string | undefined
  try {
    for (;;) {
      const afterTopic = adoptions.at(-1)?.topic
      const { body, extFields } = await cluster.broker(address, RequestCode.TERN_RAISE_FEATURE_LEVEL, {
        ...fields,
        afterTopic,
      })
      const page = decodeRetentionChanges(body)
      const { hasDeletedEarly } = extFields
      const fullDisk = hasDeletedEarly ? { hasDeletedEarly: hasDeletedEarly === 'true' } : undefined
      pushAll(queueChanges, JSON.parse(extFields.queueChanges ?? '[]'))
      pendingDenies ??= extFields[PENDING_DENIES_INFO]
      if (page.length === 0)
        return {
          ...plan,
          fullDisk,
          pendingDenies,
          queueChanges,
          ...(adoptions.length > 0 && { state: 'ready', adoptions }),
        }
      pushAll(adoptions, page)
    }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return plan.state === 'current' ? plan : { ...plan, state: 'blocked', obstacles: [error.message] }
  }
}

/**
 * Raises a group's feature level, and waits until its replicas have saved it.
 * @throws ClientError with the group's reason, or timeout
 */
export async function upgradeGroup(context: VerbContext, plan: UpgradePlan): Promise<void> {
  const { cluster } = context
  const { address, brokerName, ignoresAbsent, isForTables, level } = plan
  await cluster.broker(address, RequestCode.TERN_RAISE_FEATURE_LEVEL, {
    level,
    ignoresAbsent,
    isForTables,
    isDryRun: false,
    adoptsRetention: plan.adoptions.length > 0,
  })
  // Do not wait if only the metadata tables are upgraded: replicas get that level with the first data that needs it.
  if (isForTables) return
  const isSaved = async (): Promise<boolean> => {
    const status = await statusAt(cluster, address)
    if (!status) return false
    const slaves = status.slaves.filter(({ problem }) => problem === '')
    const replicas =
      status.raft?.members.filter(isInRaftConfig) ??
      (await Promise.all(slaves.map(async (slave) => (await statusAt(cluster, slave.address))?.self)))
    return replicas.every((replica) => (replica?.features?.levelMin ?? 0) >= level)
  }
  await awaitChange(
    context,
    isSaved,
    `${brokerName} has feature level ${level}, but not all replicas have reported it`,
  )
}

function planOf(
  group: readonly BrokerWithReport[],
  ignoresAbsent: boolean,
  keepsRocketmq: boolean,
): Omit<UpgradePlan, 'brokerName' | 'ignoresAbsent' | 'adoptions'> {
  const releases = group.flatMap(({ status }) => status?.self.release ?? [])
  const level = highestOf([RELEASE, ...releases].map((release) => release.level))
  const master = group.find(({ status }) => status && status.role !== 'SLAVE')
  const features = master?.status?.self.features
  const plan = { level, presentLevel: features?.level, address: master?.address ?? '', obstacles: [] }
  if (!master?.status) return { ...plan, state: 'blocked', obstacles: [planWithoutMaster(group)] }
  if (releases.every(isRocketmq) || (keepsRocketmq && isRocketmq(master.status.self.release)))
    return { ...plan, state: 'RocketMQ' }
  if (group.every(({ status }) => !status || status.self.features?.levelMin === level))
    return { ...plan, state: 'current' }
  const isForTables = keepsRocketmq && releases.some(isRocketmq)
  if (isForTables && features?.tableLevel === level) return { ...plan, isForTables, state: 'current' }
  const relevant = group.filter(({ status }) => !(isForTables && isRocketmq(status?.self.release)))
  const obstacles = upgradeObstacles(completeStatus(master.status, relevant), {
    level,
    ignoresAbsent,
    isForTables,
  })
  return { ...plan, isForTables, state: obstacles.length > 0 ? 'blocked' : 'ready', obstacles }
}

/** Adds the registered brokers to a master's status, which can lack some slaves and (in 0.2.0) their releases. */
function completeStatus(master: ReplicationStatus, group: readonly BrokerWithReport[]): ReplicationStatus {
  return {
    ...master,
    raft: raftGroupOf(group),
    slaves: master.slaves.map((slave) => ({
      ...slave,
      release: slave.release ?? group.find(({ address }) => address === slave.address)?.status?.self.release,
    })),
    formerReplicas: [
      ...(master.formerReplicas ?? []),
      ...group.filter(({ brokerId }) => brokerId > 0).map(({ address }) => address),
    ],
  }
}

function planWithoutMaster(group: readonly BrokerWithReport[]): string {
  const silent = group.find(({ failure }) => failure !== '')
  return silent
    ? `${silent.address} ${silent.failure}`
    : 'none of the chosen brokers is its master or leader. See: ternmq broker replication'
}
