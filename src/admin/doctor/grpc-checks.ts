import { ClientError } from '../../client/client-error.ts'
import { encodeGrpcProbe } from '../../protocol/bytes/grpc-probe.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { GRPC_ADDRESS_INFO, GRPC_MARKS_INFO, GRPC_OFF_INFO } from '../../protocol/model/port-facts.ts'
import { decodeGrpcRoute } from '../../protocol/peer/grpc-route.ts'
import { clientCountsOf, clientCountsText } from '../cluster/client-counts.ts'
import { type BrokerAddress, type Cluster, isMaster } from '../cluster/cluster.ts'
import type { VerbContext } from '../verb.ts'
import { directAddressOf } from './address-checks.ts'
import { firstProblemAt, NOT_THIS_BROKER, problemAt, remedyFor, withTls } from './probe.ts'
import { OUTSIDE_ONLY, type Report, untestedText } from './report.ts'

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
  context: VerbContext,
  { address, info, lacksLeader }: ProbedBroker,
  { gets, grpcAddress }: { readonly gets: string; readonly grpcAddress: string },
): Promise<Verdict> {
  const { cluster } = context
  const port = {
    broker: address,
    address: grpcAddress,
    setting: 'advertisedGrpcAddress',
    marksKey: GRPC_MARKS_INFO,
    encode: encodeGrpcProbe,
  }
  const connects = `${gets}, which connects from here`
  const success = { finding: info.has(GRPC_MARKS_INFO) ? `${connects} and leads to this broker` : connects }
  const unknown = { finding: `not tested: ${connects}, but it is not known who answers`, isSkipped: true }
  let problem = await firstProblemAt(context, port)
  if (problem === undefined) return success
  if (problem === NOT_THIS_BROKER && lacksLeader)
    return { ...unknown, todo: 'run ternmq doctor again when the group has a leader' }
  const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
  const settings = parseJavaProperties(body.toString())
  if (problem === NOT_THIS_BROKER && settings.get('tlsServerMode') === 'enforcing') {
    const secured = withTls(context)
    if (!secured) return { ...unknown, todo: 'TLS is enforced: run ternmq doctor with TERNMQ_TLS' }
    problem = await problemAt(secured, port)
    if (problem === undefined) return success
  }
  const direct = directAddressOf(cluster, address)
  if (direct !== undefined) return { finding: untestedText(gets, problem, direct), todo: OUTSIDE_ONLY }
  const [finding, todo] = [`${gets}, which ${problem}`, remedyFor(cluster, port, problem)]
  if (settings.get('grpcServerMode') === 'required' || settings.get('advertisedGrpcAddress'))
    return { finding, todo }
  return {
    finding: `${finding}. Only 5.x clients need it`,
    todo: `for 5.x clients, ${todo}`,
    isSkipped: true,
  }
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
      "give each TernMQ broker a free port with --grpc-server-port. RocketMQ brokers can only be reached through RocketMQ's proxy",
    )
}
