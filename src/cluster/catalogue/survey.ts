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

/** A timeout replaces the connection, so callers stop waiting earlier instead. */
export const REQUEST_TIMEOUT_MS = 3000

/** Longest wait for a server that should respond at once. */
export const ANSWER_MS = 1000

const SAMPLE_MAX = 12

export interface SurveyParts {
  readonly host: Pick<Host, 'clock' | 'log' | 'random'>
  readonly scope: Scope
  readonly client: Pick<RemotingClient, 'invoke' | 'connected' | 'direct'>
  readonly namesrvAddrs: readonly string[]
  readonly clusterName: string
  /** Undefined with users. */
  readonly trust?: PeerTrust | undefined
  /** Default: that of the default `raftElectionTimeoutMs`. */
  readonly timing?: Timing | undefined
}

/** A wait for another group grows with `raftElectionTimeoutMs`. It never shrinks, as that group can have the default. */
export function waitMs({ timing }: Pick<SurveyParts, 'timing'>, defaultMs: number): number {
  return Math.max(defaultMs, timing?.ms(defaultMs) ?? 0)
}

export type Command = Omit<CommandParts, 'opaque'>

/** `via` is the follower that has relayed the status of a leader which this broker cannot reach. */
export type Status = CatalogueStatus & { readonly via?: string }

/** `down`: it refuses connections. `foreign`: it does not know the request, or does not accept the credentials. */
export type Answer = Status | 'down' | 'unreachable' | 'foreign'

export interface Survey {
  /** Whether a NameServer has responded, or none is set. */
  readonly isAnswered: boolean
  readonly hasCatalogue: boolean
  /** By address. */
  readonly answers: ReadonlyMap<string, Answer>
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
      markAt(parts, namesrv),
      client.invoke(
        namesrv,
        { code: RequestCode.GET_BROKER_CLUSTER_INFO },
        waitMs(parts, REQUEST_TIMEOUT_MS),
      ),
    ])
    for (const { brokerAddrs, cluster } of decodeClusterInfo(body).brokerAddrTable.values())
      if (cluster === clusterName) for (const address of brokerAddrs.values()) addresses.add(address)
    isMarked ||= mark !== undefined
    isAnswered = true
  })
  // the registration logs the errors of NameServers
  await scope.sleep(waitMs(parts, ANSWER_MS), Promise.allSettled(lookups))
  const isListed = isAnswered
  const sample = [...addresses]
  while (sample.length > SAMPLE_MAX) sample.splice(host.random.u32() % sample.length, 1)
  const answers = new Map<string, Answer>(sample.map((address) => [address, 'unreachable']))
  await scope.sleep(
    waitMs(parts, ANSWER_MS),
    Promise.all(sample.map(async (address) => answers.set(address, await askStatus(parts, address)))),
  )
  return {
    isAnswered: isListed,
    answers,
    hasCatalogue: isMarked || statusesIn(answers).some(({ isJoined }) => isJoined),
  }
}

/** Returns the cluster id that a NameServer has stored. */
export async function markAt(parts: SurveyParts, namesrv: string): Promise<string | undefined> {
  const command = {
    code: RequestCode.GET_KV_CONFIG,
    extFields: { namespace: CATALOGUE_NAMESPACE, key: parts.clusterName },
  }
  return (await parts.client.invoke(namesrv, command, waitMs(parts, REQUEST_TIMEOUT_MS))).extFields.value
}

/** Sends a request as a broker. @param isForLeader see `FOR_LEADER` */
export function sendTo(
  parts: SurveyParts,
  address: string,
  command: Command,
  { isForLeader = false, timeoutMs = REQUEST_TIMEOUT_MS },
): Promise<RemotingCommand> {
  const isMarked = isForLeader && RELAYED_ON_DEMAND.has(command.code)
  const sent = isMarked ? { ...command, extFields: { ...command.extFields, [FOR_LEADER]: 'true' } } : command
  return parts.client.invoke(address, parts.trust?.signed(sent) ?? sent, waitMs(parts, timeoutMs))
}

/** Never rejects. */
export async function askStatus(
  parts: SurveyParts,
  address: string,
  command: Command = { code: RequestCode.TERN_GET_CATALOGUE_STATUS },
  isForLeader = false,
): Promise<Answer> {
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

export function statusesIn(answers: ReadonlyMap<string, Answer>): Status[] {
  return [...answers.values()].filter((answer) => typeof answer === 'object')
}

/** Only a refused connection proves that no process has a port. */
export function failureOf(error: unknown): 'down' | 'unreachable' {
  return messageOf(error).endsWith('ECONNREFUSED') ? 'down' : 'unreachable'
}
