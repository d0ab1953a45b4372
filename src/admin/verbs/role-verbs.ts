import { ClientError } from '../../client/client-error.ts'
import {
  decodeReplicationStatus,
  type RaftStatus,
  type ReplicationStatus,
} from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { type Cluster, isUnreachableError } from '../cluster/cluster.ts'
import { statusAt } from '../cluster/refused-brokers.ts'
import type { BrokerAddress } from '../cluster/servers.ts'
import { flag, required } from '../option.ts'
import { transferLeader } from '../topology/replication/raft-changes.ts'
import { done, type Output, pause, type Verb, type VerbContext, verb } from '../verb.ts'

const POLL_MS = 200

/** How long to wait for a broker to restart in its new role. */
const RESTART_MS_MAX = 120_000

/** How long a broker may still respond in its old role before the role change counts as failed. */
const SAME_ROLE_MS_MAX = 10_000

const slaveOption = required('broker', 'the slave: host:port, or its brokerName if it has only one slave')

const promoteVerb = verb('broker', 'promote', {
  about:
    'make a slave the master of its group, or a member of a Raft group its leader, without a restart of the process',
  options: {
    slave: slaveOption,
    force: flag(
      'also if the master is running, which then becomes a slave; or if messages are missing on this slave',
    ),
  },
  positional: ['slave'],
  needs: 'Only TernMQ brokers can change their role. For RocketMQ, set brokerRole and restart',
  api: {
    changes: true,
    record: 'Promotion',
    does: 'make this broker the master or leader of its group',
    present: { words: 'broker replication' },
  },
  mcp: {
    about:
      'Makes a slave the master of its group, or a member of a Raft group its leader. With force, messages can be lost.',
  },
  async run(context, { force, slave: chosen }) {
    const broker = await slaveOf(context.cluster, chosen)
    const status = await statusOf(context.cluster, broker)
    if (status.raft) return makeLeader(context, broker, status.raft)
    if (!force) checkBrokerNameUnchanged(status)
    const notes = await requestUntilDone(context, broker, RequestCode.TERN_PROMOTE_SLAVE, { isForced: force })
    await waitForRole(context, broker, (role) => role !== 'SLAVE')
    return done([`${broker.address} is the master now.`, ...notes], { master: broker.address })
  },
})

const rebuildVerb = verb('broker', 'rebuild', {
  about:
    'let a refused slave or a diverged member of a Raft group copy the log again. Messages that only it has are saved first',
  options: {
    slave: slaveOption,
    force: flag('also if the master has none of its messages, as after the loss of a disk'),
  },
  positional: ['slave'],
  destroys: ({ slave: chosen }) => chosen,
  isLossless: true,
  effect: ({ slave: chosen }) =>
    `Messages of ${chosen} that its master does not have will be moved from its log to a file.`,
  needs:
    'Only TernMQ brokers can do this. To save the messages of a RocketMQ slave, start TernMQ on its store as a slave, and run this command again. If they are not needed, delete its store',
  async run(context, { force, slave: chosen }) {
    const broker = await slaveOf(context.cluster, chosen)
    const { raft, self } = await statusOf(context.cluster, broker)
    if (raft && !self.isDiverged) throw raftMemberError(broker, raft)
    const notes = await requestUntilDone(context, broker, RequestCode.TERN_REBUILD_SLAVE, { isForced: force })
    await waitForRole(context, broker, () => true)
    return done([`${broker.address} copies its ${raft ? 'group' : 'master'} again.`, ...notes], {
      notes: notes.join(' '),
    })
  },
})

export const roleVerbs: readonly Verb[] = [promoteVerb, rebuildVerb]

/**
 * Finds a slave by its address, or by its broker name if there is only one.
 * @throws ClientError notFound, invalidParameter
 */
async function slaveOf(cluster: Cluster, chosen: string): Promise<BrokerAddress> {
  const all = await cluster.selectedBrokers({ broker: chosen })
  const [only, ...others] = chosen.includes(':') ? all : all.filter(({ brokerId }) => brokerId !== 0)
  if (!only) throw new ClientError('notFound', `Broker ${chosen} has no slave.`)
  if (others.length === 0) return only
  const addresses = [only, ...others].map(({ address }) => address).join(', ')
  throw new ClientError('invalidParameter', `Broker ${chosen} has several slaves. Choose one: ${addresses}`)
}

/**
 * Refuses to promote a slave whose broker name has changed, perhaps by mistake: it would be a second master with the
 * same messages.
 * @throws ClientError refused
 */
function checkBrokerNameUnchanged({ groupBefore }: ReplicationStatus): void {
  if (groupBefore === undefined) return
  throw new ClientError(
    'refused',
    `This slave has the messages of ${groupBefore}, but another brokerName now. If that is a mistake, correct brokerName in its settings, and restart it. Otherwise add --force.`,
  )
}

/**
 * Fetches a broker's replication status.
 * @throws ClientError, with notSupported for a RocketMQ broker
 */
async function statusOf(cluster: Cluster, { address }: BrokerAddress): Promise<ReplicationStatus> {
  return decodeReplicationStatus(
    (await requestWithAddressHint(cluster, address, RequestCode.TERN_GET_REPLICATION)).body,
  )
}

async function makeLeader(
  context: VerbContext,
  { address }: BrokerAddress,
  raft: RaftStatus,
): Promise<Output> {
  const { group, leader, name } = raft
  if (leader !== name) await transferLeader(context, address, name)
  const text = `${name} at ${address} is the leader of ${group} ${leader === name ? 'already' : 'now'}.`
  return done(text, { master: address, leader: name })
}

function raftMemberError({ address }: BrokerAddress, { group, name }: RaftStatus): ClientError {
  return new ClientError(
    'refused',
    `${address} is member ${name} of the Raft group ${group}, and has not diverged. Nothing was changed. ` +
      'To let it copy the group again, check with ternmq broker replication that the other members are in sync. Then stop it, empty its store folder, and start it.',
  )
}

/** Sends a broker request. If the address is unreachable and not registered, the error lists the registered ones. */
async function requestWithAddressHint(
  cluster: Cluster,
  address: string,
  code: number,
): ReturnType<Cluster['broker']> {
  try {
    return await cluster.broker(address, code)
  } catch (error) {
    if (!isUnreachableError(error)) throw error
    const registered = (await cluster.brokers()).map((each) => each.address)
    if (registered.length === 0 || registered.includes(address)) throw error
    throw new ClientError(
      error.code,
      `${error.message}. No broker is registered with this address. Registered are: ${registered.join(', ')}`,
    )
  }
}

/**
 * Repeats a promote or rebuild request until the broker reports that it is done.
 * @returns notes for the user
 */
async function requestUntilDone(
  context: VerbContext,
  { address }: BrokerAddress,
  code: number,
  fields: Readonly<Record<string, boolean>>,
): Promise<string[]> {
  for (;;) {
    const { body } = await sendChangeRequest(context.cluster, address, code, fields)
    const progress = JsonFields.ofBody(body, 'progress')
    if (progress.flag('isDone')) return progress.texts('notes')
    context.signal.throwIfAborted()
  }
}

/**
 * Sends one promote or rebuild request.
 * @throws ClientError
 */
async function sendChangeRequest(
  cluster: Cluster,
  address: string,
  code: number,
  fields: Readonly<Record<string, boolean>>,
): ReturnType<Cluster['broker']> {
  try {
    return await cluster.broker(address, code, fields)
  } catch (error) {
    if (!isUnreachableError(error) || error.message.includes('could not connect')) throw error
    throw new ClientError(
      error.code,
      `${error.message}. It may still make the change later: check it with ternmq broker replication.`,
    )
  }
}

/**
 * Waits until the broker has restarted and reports the expected role twice in a row. Once is not enough: two slaves
 * promoted together can both be masters for an instant.
 */
async function waitForRole(
  context: VerbContext,
  { address }: BrokerAddress,
  isExpected: (role: string) => boolean,
): Promise<void> {
  const { clock, cluster, signal } = context
  const untilMs = clock.monoMs() + RESTART_MS_MAX
  let sinceMs = clock.monoMs()
  let hadRole = false
  for (;;) {
    await pause(context, POLL_MS)
    signal.throwIfAborted()
    const status = await statusAt(cluster, address)
    const hasRole = status !== undefined && isExpected(status.role)
    if (hasRole && hadRole) return
    hadRole = hasRole
    if (hasRole) continue
    if (!status) sinceMs = clock.monoMs()
    else if (clock.monoMs() - sinceMs > SAME_ROLE_MS_MAX)
      throw new ClientError(
        'refused',
        `${address} is still a slave: ${status.self.problem || `${status.masterAddress} is the master now`}`,
      )
    if (clock.monoMs() > untilMs)
      throw new ClientError('timeout', `${address} has not started again within 120 s. See its log.`)
  }
}
