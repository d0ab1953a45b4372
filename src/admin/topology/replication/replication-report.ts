import { messageOf } from '../../../base/errors.ts'
import type { Clock } from '../../../base/host.ts'
import { RELEASE_0_1, type Release, ROCKETMQ_RELEASE } from '../../../base/release.ts'
import { ClientError } from '../../../client/client-error.ts'
import { decodeReplicationStatus, type ReplicationStatus } from '../../../protocol/body/replication-status.ts'
import { parseJavaProperties } from '../../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { runtimeInfo } from '../../cluster/runtime-info.ts'
import type { BrokerAddress } from '../../cluster/servers.ts'

/** The replication state of a TernMQ or RocketMQ broker, as far as the broker reports it. */
export interface BrokerReport extends ReplicationStatus {
  /** Whether the broker reports only its log end, and nothing about replication connections, like RocketMQ 4. */
  readonly hasLogEndOnly?: boolean
}

/** A registered broker with its replication report, or the reason why there is none. */
export interface BrokerWithReport extends BrokerAddress {
  readonly status: BrokerReport | undefined
  readonly failure: string
}

/** Whether the user selected a broker by address, so that its name and id are not known yet. */
export function isChosenByAddress({ address, brokerName }: BrokerAddress): boolean {
  return brokerName === address
}

/** Start of the failure text of a broker that runs, but does not show its state to this user. */
export const ACCESS_DENIED_PREFIX = 'refuses this user'

/** Asks a broker for its state as a master or slave. */
export async function reportOf(
  cluster: Cluster,
  clock: Clock,
  broker: BrokerAddress,
): Promise<BrokerWithReport> {
  try {
    const own = await bodyIfSupported(cluster, broker, RequestCode.TERN_GET_REPLICATION)
    const status = own ? decodeReplicationStatus(own) : await rocketmqReport(cluster, clock, broker)
    const brokerId = isChosenByAddress(broker) ? status.self.brokerId : broker.brokerId
    return { ...broker, brokerId, status, failure: '' }
  } catch (error) {
    const isUnknown =
      error instanceof ClientError && /request is not signed|signature failed/.test(error.message)
    // Fail if a master does not know the user. Tolerate a slave, which may not have replicated a new user yet.
    if (isUnknown && broker.brokerId === MASTER_ID) throw error
    const isRefused = isUnknown || (error instanceof ClientError && error.code === 'noPermission')
    const failure = `${isRefused ? ACCESS_DENIED_PREFIX : 'does not respond'}: ${messageOf(error)}`
    return { ...broker, status: undefined, failure }
  }
}

/** @throws ClientError if the broker does not respond */
async function bodyIfSupported(
  cluster: Cluster,
  { address }: BrokerAddress,
  code: number,
): Promise<Buffer | undefined> {
  try {
    return (await cluster.broker(address, code)).body
  } catch (error) {
    if (error instanceof ClientError && error.code === 'notSupported') return undefined
    throw error
  }
}

/** Default values for the status fields that RocketMQ brokers do not report. */
const UNREPORTED_FIELDS = { processId: 0, lagBytes: 0, lagMs: 0, problem: '', isDiverged: false }

async function rocketmqReport(cluster: Cluster, clock: Clock, broker: BrokerAddress): Promise<BrokerReport> {
  const { address, brokerId } = broker
  const settings = parseJavaProperties(
    (await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)).body.toString(),
  )
  // A RocketMQ broker that uses DLedger cannot answer the replication status request.
  const hasLedger = settings.get('enableDLegerCommitLog') === 'true'
  const body = hasLedger
    ? undefined
    : await bodyIfSupported(cluster, broker, RequestCode.GET_BROKER_HA_STATUS)
  const info = JsonFields.ofBody(body ?? Buffer.from('{"haClientRuntimeInfo":{}}'), 'replication')
  const ofSlave = info.object('haClientRuntimeInfo')
  const isMaster = info.flag('master', settings.get('brokerRole') !== 'SLAVE')
  const isSync = settings.get('brokerRole') === 'SYNC_MASTER'
  const masterReadMs = ofSlave.integer('lastReadTimestamp', 0)
  const reportedEnd = isMaster ? info.integer('masterCommitLogMaxOffset', 0) : ofSlave.integer('maxOffset', 0)
  const logEnd = body ? reportedEnd : await logEndOf(cluster, address)
  return {
    role: isMaster ? (isSync ? 'SYNC_MASTER' : 'ASYNC_MASTER') : 'SLAVE',
    self: {
      ...{ ...UNREPORTED_FIELDS, address, logEnd, release: await detectRelease(cluster, broker) },
      brokerId: isMaster ? 0 : Number(settings.get('brokerId') ?? brokerId),
      lagMs: masterReadMs === 0 ? 0 : Math.max(clock.nowMs() - masterReadMs, 0),
      isInSync: isMaster,
      bytesPerSecond: ofSlave.integer('transferredByteInSecond', 0),
    },
    masterAddress: '',
    masterHaAddress: ofSlave.text('masterAddr', ''),
    masterReadMs,
    masterWriteMs: ofSlave.integer('lastWriteTimestamp', 0),
    slaves: info.objects('haConnectionInfo', (slave) => ({
      ...UNREPORTED_FIELDS,
      address: slave.text('addr', ''),
      brokerId: -1,
      // Cap the slave's offset at the master's log end: an empty TernMQ slave reports 1, to request the whole log.
      logEnd: Math.min(slave.integer('slaveAckOffset', 0), logEnd),
      lagBytes: Math.max(slave.integer('diff', 0), 0),
      isInSync: slave.flag('inSync', false),
      bytesPerSecond: slave.integer('transferredByteInSecond', 0),
    })),
    // A RocketMQ 4 SYNC_MASTER always waits for one slave.
    copiesNeeded: isSync && !hasLedger ? Number(settings.get('inSyncReplicas') ?? (body ? 1 : 2)) : 1,
    hasLogEndOnly: body === undefined,
  }
}

/** Distinguishes TernMQ 0.1.0 from RocketMQ, whose reports look alike, by sending a request that only TernMQ has. */
async function detectRelease(cluster: Cluster, broker: BrokerAddress): Promise<Release> {
  const body = await bodyIfSupported(cluster, broker, RequestCode.TERN_LIST_OFFSET_CHANGES)
  return body ? RELEASE_0_1 : ROCKETMQ_RELEASE
}

async function logEndOf(cluster: Cluster, address: string): Promise<number> {
  return Number((await runtimeInfo(cluster, address)).get('commitLogMaxOffset') ?? 0)
}
