import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Scope } from '../../base/scope.ts'
import { decodeClusterInfo } from '../../protocol/body/cluster-info.ts'
import { CATALOGUE_NAMESPACE, type CatalogueStatus, readStatus } from '../../protocol/catalogue/status.ts'
import { FOR_LEADER, RELAYED_ON_DEMAND } from '../../protocol/frame/for-leader.ts'
import type { CommandParts, RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { Timing } from '../../replication/raft/timing.ts'
import type { PeerTrust } from './peer-trust.ts'

/** Request timeout. It also replaces the connection, so callers with a shorter deadline only stop waiting instead. */
export const REQUEST_TIMEOUT_MS = 3000

/** Longest wait for a server that should respond at once. */
export const ANSWER_MS = 1000

const SAMPLED_BROKERS_MAX = 12

export interface SurveyParts {
  readonly host: Pick<Host, 'clock' | 'log' | 'random'>
  readonly scope: Scope
  readonly client: Pick<RemotingClient, 'invoke' | 'connected' | 'direct'>
  readonly namesrvAddrs: readonly string[]
  readonly clusterName: string
  /** Authenticates other servers. Undefined if the cluster has users. */
  readonly trust?: PeerTrust | undefined
  /** Scales the timeouts. Default: the timing for the default `raftElectionTimeoutMs`. */
  readonly timing?: Timing | undefined
}

/** Scales a wait for another group up with `raftElectionTimeoutMs`. Never down, as that group may use the default. */
export function scaledWaitMs({ timing }: Pick<SurveyParts, 'timing'>, defaultMs: number): number {
  return Math.max(defaultMs, timing?.ms(defaultMs) ?? 0)
}

export type Command = Omit<CommandParts, 'opaque'>

/** A broker's catalogue status. `via` is the follower that relayed it, if the leader is not directly reachable. */
export type BrokerStatus = CatalogueStatus & { readonly via?: string }

/**
 * A broker's status, or why there is none. `down`: connection refused. `foreign`: request or credentials not accepted.
 */
export type StatusResponse = BrokerStatus | 'down' | 'unreachable' | 'foreign'

export interface Survey {
  /** Whether a NameServer has responded, or none is configured. */
  readonly isAnswered: boolean
  readonly hasCatalogue: boolean
  /** The brokers' responses, by address. */
  readonly answers: ReadonlyMap<string, StatusResponse>
}

/**
 * Asks the NameServers and a sample of the cluster's brokers about the catalogue.
 * @param known addresses besides the registered ones
 */
export async function survey(parts: SurveyParts, known: readonly string[] = []): Promise<Survey> {
  const { client, clusterName, host, namesrvAddrs, scope } = parts
  const addresses = new Set(known)
  let [isAnswered, isMarked] = [namesrvAddrs.length === 0, false]
  const lookups = namesrvAddrs.map(async (namesrv) => {
    const [mark, { body }] = await Promise.all([
      clusterIdAt(parts, namesrv),
      client.invoke(
        namesrv,
        { code: RequestCode.GET_BROKER_CLUSTER_INFO },
        scaledWaitMs(parts, REQUEST_TIMEOUT_MS),
      ),
    ])
    for (const { brokerAddrs, cluster } of decodeClusterInfo(body).brokerAddrTable.values())
      if (cluster === clusterName) for (const address of brokerAddrs.values()) addresses.add(address)
    isMarked ||= mark !== undefined
    isAnswered = true
  })
  // Ignore NameServer errors here, because the broker registration logs them.
  await scope.sleep(scaledWaitMs(parts, ANSWER_MS), Promise.allSettled(lookups))
  const isListed = isAnswered
  const sample = [...addresses]
  while (sample.length > SAMPLED_BROKERS_MAX) sample.splice(host.random.u32() % sample.length, 1)
  const answers = new Map<string, StatusResponse>(sample.map((address) => [address, 'unreachable']))
  await scope.sleep(
    scaledWaitMs(parts, ANSWER_MS),
    Promise.all(sample.map(async (address) => answers.set(address, await askStatus(parts, address)))),
  )
  return {
    isAnswered: isListed,
    answers,
    hasCatalogue: isMarked || statusesIn(answers).some(({ isJoined }) => isJoined),
  }
}

/** Returns the cluster id that a NameServer has stored. */
export async function clusterIdAt(parts: SurveyParts, namesrv: string): Promise<string | undefined> {
  const command = {
    code: RequestCode.GET_KV_CONFIG,
    extFields: { namespace: CATALOGUE_NAMESPACE, key: parts.clusterName },
  }
  return (await parts.client.invoke(namesrv, command, scaledWaitMs(parts, REQUEST_TIMEOUT_MS))).extFields
    .value
}

/** Sends a request, signed as a broker. @param isForLeader whether a follower is to relay it to its leader */
export function sendTo(
  parts: SurveyParts,
  address: string,
  command: Command,
  { isForLeader = false, timeoutMs = REQUEST_TIMEOUT_MS },
): Promise<RemotingCommand> {
  const isMarked = isForLeader && RELAYED_ON_DEMAND.has(command.code)
  const sent = isMarked ? { ...command, extFields: { ...command.extFields, [FOR_LEADER]: 'true' } } : command
  return parts.client.invoke(address, parts.trust?.signed(sent) ?? sent, scaledWaitMs(parts, timeoutMs))
}

/** Asks a broker for its catalogue status. Never rejects. */
export async function askStatus(
  parts: SurveyParts,
  address: string,
  command: Command = { code: RequestCode.TERN_GET_CATALOGUE_STATUS },
  isForLeader = false,
): Promise<StatusResponse> {
  try {
    const { body, code } = await sendTo(parts, address, command, { isForLeader })
    if (code === ResponseCode.SUCCESS) return readStatus(JsonFields.ofBody(body, 'catalogue status'))
    return code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED || code === ResponseCode.NO_PERMISSION
      ? 'foreign'
      : 'unreachable'
  } catch (error) {
    return failureOf(error)
  }
}

export function statusesIn(answers: ReadonlyMap<string, StatusResponse>): BrokerStatus[] {
  return [...answers.values()].filter((answer) => typeof answer === 'object')
}

/** Classifies a connection error. Only a refused connection proves that no process listens on the port. */
export function failureOf(error: unknown): 'down' | 'unreachable' {
  return messageOf(error).endsWith('ECONNREFUSED') ? 'down' : 'unreachable'
}
