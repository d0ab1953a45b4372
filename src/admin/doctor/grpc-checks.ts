import { createHash } from 'node:crypto'
import { messageOf } from '../../base/errors.ts'
import { endpointOf } from '../../base/written/address.ts'
import { ClientError } from '../../client/client-error.ts'
import { toolTlsNets } from '../../client/cluster/tool-connections.ts'
import { GRPC_ADDRESS_INFO, GRPC_MARKS_INFO, GRPC_OFF_INFO } from '../../protocol/body/cluster-info.ts'
import { decodeGrpcRoute } from '../../protocol/body/grpc-route.ts'
import { encodeGrpcProbe, MARK_BYTES } from '../../protocol/bytes/grpc-probe.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { certificateAdvice } from '../cluster/certificate-advice.ts'
import { clientCountsOf, clientCountsText } from '../cluster/client-counts.ts'
import { type BrokerAddress, type Cluster, isMaster } from '../cluster/cluster.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import { reachWith } from '../reach.ts'
import type { VerbContext } from '../verb.ts'
import { adviceFor, directAddressOf } from './address-checks.ts'
import { OUTSIDE_ONLY, type Report, untestedText } from './report.ts'

const NOT_THIS_BROKER = 'connects from here, but does not lead to this broker'

/** A broker that has responded, with its runtime information. */
export interface InformedBroker extends BrokerAddress {
  readonly info: ReadonlyMap<string, string>
}

interface ProbedBroker extends InformedBroker {
  /** Whether it is a member of a Raft group without a leader. It then reads nothing at its port for gRPC. */
  readonly lacksLeader: boolean
}

/** The arguments of a `Report`. */
interface Verdict {
  readonly finding: string
  readonly todo?: string
  readonly isSkipped?: boolean
}

/**
 * Reports the clients of a broker, and its port for gRPC. Many clusters have no 5.x clients and do not open
 * that port in their firewalls. So that is a failure only if the settings require gRPC, or name its address.
 * @param brokerName with its id, if it is not the master
 */
export async function checkGrpc(
  context: VerbContext,
  broker: ProbedBroker,
  brokerName: string,
  report: Report,
): Promise<void> {
  const [{ cluster }, { info }] = [context, broker]
  const clients = clientCountsText(info)
  if (clients !== '') report(`clients of ${brokerName}`, clients)
  const what = `gRPC of ${brokerName}`
  const offReason = info.get(GRPC_OFF_INFO)
  if (offReason !== undefined) report(what, `is off, so 5.x clients cannot connect: ${offReason}`)
  const grpcAddress = info.get(GRPC_ADDRESS_INFO)
  if (grpcAddress === undefined) return
  const gets = `5.x clients get ${grpcAddress}${await routeNote(cluster, broker, grpcAddress)}`
  const { finding, isSkipped, todo } = await verdictOf(context, broker, { gets, grpcAddress })
  report(what, finding, todo, isSkipped ? 'skipped' : undefined)
}

async function verdictOf(
  { clock, cluster, reach, signal }: VerbContext,
  { address, info, lacksLeader }: ProbedBroker,
  { gets, grpcAddress }: { readonly gets: string; readonly grpcAddress: string },
): Promise<Verdict> {
  const connects = `${gets}, which connects from here`
  const success = { finding: info.has(GRPC_MARKS_INFO) ? `${connects} and leads to this broker` : connects }
  const unknown = { finding: `not tested: ${connects}, but it is not known who answers`, isSkipped: true }
  let problem = await problemAt({ clock, cluster, reach }, address, grpcAddress)
  if (problem === undefined) return success
  if (problem === NOT_THIS_BROKER && lacksLeader)
    return { ...unknown, todo: 'run ternmq doctor again when the group has a leader' }
  const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
  const settings = parseJavaProperties(body.toString())
  if (problem === NOT_THIS_BROKER && settings.get('tlsServerMode') === 'enforcing') {
    const net = toolTlsNets.get(cluster.client)
    if (!net) return { ...unknown, todo: 'TLS is enforced: run ternmq doctor with TERNMQ_TLS' }
    problem = await problemAt(
      { clock, cluster, reach: reachWith({ clock, net }, signal) },
      address,
      grpcAddress,
    )
    if (problem === undefined) return success
  }
  const direct = directAddressOf(cluster, address)
  if (direct !== undefined) return { finding: untestedText(gets, problem, direct), todo: OUTSIDE_ONLY }
  const [finding, todo] = [`${gets}, which ${problem}`, remedyFor(cluster, grpcAddress, problem)]
  if (settings.get('grpcServerMode') === 'required' || settings.get('advertisedGrpcAddress'))
    return { finding, todo }
  return {
    finding: `${finding}. Only 5.x clients need it`,
    todo: `for 5.x clients, ${todo}`,
    isSkipped: true,
  }
}

function remedyFor(cluster: Cluster, grpcAddress: string, problem: string): string {
  const connects = problem === NOT_THIS_BROKER
  const advice = adviceFor(cluster, grpcAddress, { connects, setting: 'advertisedGrpcAddress' })
  return connects ? advice : (certificateAdvice(problem) ?? `open that port in the firewall, or ${advice}`)
}

/**
 * Docker accepts connections at a published port even if nothing listens behind it, and another broker may answer. So
 * the broker must have got the mark that is sent there. That needs no key, and works at members of a Raft group, which
 * pass all calls on.
 * @returns undefined if the broker answers there
 */
async function problemAt(
  { clock, cluster, reach }: Pick<VerbContext, 'clock' | 'cluster' | 'reach'>,
  address: string,
  grpcAddress: string,
): Promise<string | undefined> {
  const occasion = `${address} ${clock.nowMs()} ${clock.monoMs()}`
  const mark = createHash('sha256').update(occasion).digest().toString('hex', 0, MARK_BYTES)
  try {
    await reach(endpointOf(grpcAddress), encodeGrpcProbe(mark))
  } catch (error) {
    return `does not connect from here: ${messageOf(error)}`
  }
  const marks = (await extendedInfo(cluster, address)).get(GRPC_MARKS_INFO)
  // earlier releases note none
  return marks === undefined || marks.includes(mark) ? undefined : NOT_THIS_BROKER
}

/** The addresses that QueryRoute returns for a master or a Raft group, if it has others than that of the broker. */
async function routeNote(cluster: Cluster, broker: BrokerAddress, grpcAddress: string): Promise<string> {
  if (!isMaster(broker)) return ''
  try {
    const { body } = await cluster.broker(broker.address, RequestCode.TERN_GET_GRPC_ROUTE, {
      topic: broker.brokerName,
    })
    const listed = decodeGrpcRoute(body).ports?.addresses.map(
      ({ host, port }) => `${host.includes(':') ? `[${host}]` : host}:${port}`,
    )
    return listed === undefined || listed.join() === grpcAddress ? '' : ` (routes have ${listed.join(';')})`
  } catch (error) {
    if (error instanceof ClientError) return ` (its route is unknown: ${error.message})`
    throw error
  }
}

/** 5.x clients do not find a master without gRPC, so they do not get the messages that others send to it. */
export function checkGrpcEverywhere(brokers: readonly InformedBroker[], report: Report): void {
  const isUsed = brokers.some(({ info }) => clientCountsOf(info).some(({ protocol }) => protocol === 'grpc'))
  const without = brokers.filter((broker) => isMaster(broker) && !broker.info.has(GRPC_ADDRESS_INFO))
  if (isUsed && without.length > 0)
    report(
      'brokers for 5.x clients',
      `gRPC is missing at ${without.map(({ brokerName }) => brokerName).join(', ')}, so these clients get no messages from there`,
      "give each TernMQ broker a free port with --grpc-server-port. Brokers of RocketMQ can only be reached through RocketMQ's proxy",
    )
}
