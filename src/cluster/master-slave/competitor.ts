import { MqError } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { type Epoch, isReplaced, lastWrittenEpoch } from '../../replication/epochs.ts'
import { proofOf } from '../../replication/stream/handshake.ts'
import { BUSY_MS_MAX, GroupRequests } from '../registration/group-requests.ts'
import { registeredMembers } from '../registration/registered-members.ts'
import type { ReplicaGroupFile } from './replica-group-file.ts'

/**
 * Why another broker keeps this master from accepting messages. `name`: it is the master. `onlyCopy`: it is a slave,
 * and this broker has lost its disk. `moreMessages`: it is a slave with messages that are missing here, such as a later
 * master's.
 */
export type CompetitorReason = 'name' | 'onlyCopy' | 'moreMessages'

/** Another broker because of which a master must not accept messages. */
export interface Competitor {
  /** The other broker's `host:port`. */
  readonly address: string
  readonly has: CompetitorReason
  /** Whether the other broker runs RocketMQ, which becomes a master regardless of the messages that others have. */
  readonly isRocketmq?: boolean
}

interface CompetitorSearch {
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly log: Logger
  readonly brokerName: string
  /** `host:port` of this broker. */
  readonly ownAddress: string
  readonly namesrvAddrs: readonly string[]
  /** Former slaves of this broker. */
  readonly slaves: readonly string[]
  /** Other brokers that were registered as slaves, such as RocketMQ brokers. The search does not wait for them. */
  readonly otherSlaves?: readonly string[]
  /** The former slave that has replaced this broker; '' if there is none. */
  readonly replacedBy: string
  /** Whether this broker has no messages. */
  readonly isEmpty: boolean
  /** Ids of the epochs (master terms) in this broker's log. */
  readonly epochs: readonly string[]
}

/**
 * Searches for a broker that keeps this master from accepting messages. A slave may have taken over while it was down,
 * and clients may still have its old routes. If that slave is down now, its own slaves have the messages. Asks the
 * NameServers and the former slaves.
 */
export async function findCompetitor(search: CompetitorSearch): Promise<CompetitorSearchResult> {
  const { brokerName, client, isEmpty, log, namesrvAddrs, otherSlaves = [], ownAddress, slaves } = search
  const requests = new GroupRequests({ brokerName, client, log })
  const registered = await registeredMembers(client, { brokerName, log, namesrvAddrs })
  const addresses = new Set([...registered.map(([, address]) => address), ...slaves, ...otherSlaves])
  addresses.delete(ownAddress)
  const others = await Promise.all([...addresses].map((address) => fetchBrokerState(requests, address)))
  const master = others.find(
    ({ role, status }) =>
      role === 'master' && status?.waitsFor === undefined && !isReplaced(status?.epochs ?? [], search.epochs),
  )
  const slavesByEnd = others
    .filter(({ logEnd, role }) => role === 'slave' && logEnd > 0)
    .sort((one, other) => other.logEnd - one.logEnd)
  const copy = isEmpty ? slavesByEnd[0] : undefined
  const competitor = master
    ? competingMaster(master)
    : copy && ({ address: copy.address, has: 'onlyCopy' } as const)
  return {
    competitor: competitor ?? replacingBroker(search.replacedBy, slavesByEnd),
    slaves: slavesByEnd,
    isAlone: slaves.length > 0 && others.every(({ role }) => role === 'none'),
  }
}

/** Describes another running master as a competitor. */
export function competingMaster({ address, status }: Pick<OtherBroker, 'address' | 'status'>): Competitor {
  return { address, has: 'name', ...(status === undefined && { isRocketmq: true }) }
}

/**
 * Returns the broker that replaced this one, even if it is down. Undefined if it runs as a TernMQ slave, whose log can
 * be compared.
 */
function replacingBroker(replacedBy: string, slaves: readonly OtherBroker[]): Competitor | undefined {
  const isComparable = slaves.some(({ address, status }) => address === replacedBy && status !== undefined)
  return replacedBy === '' || isComparable ? undefined : { address: replacedBy, has: 'name' }
}

export interface CompetitorSearchResult {
  readonly competitor: Competitor | undefined
  /** The running slaves with messages, the longest log first. */
  readonly slaves: readonly OtherBroker[]
  /** Whether this broker had slaves, but no other broker of the group responds. */
  readonly isAlone: boolean
}

/** The history of this broker's log. */
interface OwnHistory {
  /** Ids of the log's epochs (master terms). */
  readonly epochs: readonly string[]
  /** The epoch that another broker's log must contain to count as a continuation of this log. */
  readonly since: string | undefined
}

export function ownHistory(
  epochs: readonly Epoch[],
  end: number,
  { decision }: ReplicaGroupFile,
): OwnHistory {
  const written = lastWrittenEpoch(epochs, end) ?? epochs.at(-1)
  // After a forced promotion, ignore the messages that other brokers had at that time.
  return {
    epochs: epochs.map(({ id }) => id),
    since: decision?.logEnd === end ? decision.epoch : written?.id,
  }
}

/** Whether another log continues this one with messages of a later master. */
export function hasLaterMasterMessages(
  other: Pick<ReplicationStatus, 'epochs' | 'lastWritten'>,
  own: OwnHistory,
): boolean {
  if (own.since === undefined || !other.epochs?.includes(own.since)) return false
  return other.lastWritten !== undefined && !own.epochs.includes(other.lastWritten)
}

interface OwnLog extends OwnHistory {
  readonly end: number
  /** Whether this broker must have all of the last master's messages, as a former slave or a SYNC_MASTER must. */
  readonly isPromised: boolean
}

/**
 * Returns a slave whose log continues this one: with messages of a later master, or with more of the same master,
 * because this broker lagged as a slave or lost its newest messages in a power failure.
 */
export function slaveAhead(slaves: readonly OtherBroker[], own: OwnLog): Competitor | undefined {
  const { since } = own
  if (since === undefined) return undefined
  const ahead = slaves.find(({ logEnd, status }) => {
    if (!status?.epochs?.includes(since)) return false
    return hasLaterMasterMessages(status, own) || (own.isPromised && logEnd > own.end)
  })
  return ahead && { address: ahead.address, has: 'moreMessages' }
}

/** A slave that is about to replace the master of its group. */
export interface Successor {
  /** The slave's `host:port`. */
  readonly address: string
  readonly logEnd: number
}

interface LeaveMasterOptions {
  /** `host:port` of the master that the slave must disconnect from. Empty for the one that it replicates now. */
  readonly master: string
  readonly secret: string
  /** The broker that replaces the master. Undefined if this broker does not know its log end yet. */
  readonly successor?: Successor
}

/**
 * Asks a slave to disconnect from a master that this broker replaces.
 * @returns the slave's log end; undefined if it does not respond; `master` if it is or is becoming the master
 */
export async function leaveMaster(
  requests: GroupRequests,
  slave: string,
  { master, secret, successor }: LeaveMasterOptions,
): Promise<number | undefined | 'master'> {
  try {
    const { code, extFields } = await requests.invoke(slave, RequestCode.TERN_LEAVE_MASTER, {
      master,
      proof: proofOf(secret, 'successor', [master]),
      ...(successor && { successor: successor.address, logEnd: String(successor.logEnd) }),
    })
    if (code === ResponseCode.SUCCESS) return Number(extFields.logEnd)
    if (code === ResponseCode.SYSTEM_BUSY) return 'master'
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
  // RocketMQ slaves do not know this request, so only read their log end.
  return requests.logEndAt(slave)
}

/** Whether `one` becomes the master if two slaves are promoted at the same time. The longer log wins. */
export function winsPromotion(one: Successor, other: Successor): boolean {
  return one.logEnd === other.logEnd ? one.address < other.address : one.logEnd > other.logEnd
}

export interface OtherBroker {
  readonly address: string
  readonly role: 'master' | 'slave' | 'none'
  readonly logEnd: number
  /** The broker's replication status. Undefined for RocketMQ brokers. */
  readonly status: ReplicationStatus | undefined
}

async function fetchBrokerState(requests: GroupRequests, address: string): Promise<OtherBroker> {
  const role = await requests.roleAt(address)
  const status = role === 'none' ? undefined : await requests.statusAt(address, BUSY_MS_MAX)
  const logEnd = status?.self.logEnd ?? (role === 'slave' ? await requests.logEndAt(address) : 0)
  // A slave that has stopped responding counts as down, not as empty.
  return { address, role: logEnd === undefined ? 'none' : role, status, logEnd: logEnd ?? 0 }
}
