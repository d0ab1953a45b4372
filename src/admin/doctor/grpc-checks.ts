import { messageOf } from '../../base/errors.ts'
import { endpointOf } from '../../base/written/address.ts'
import { ClientError } from '../../client/client-error.ts'
import { GRPC_ACCEPTED_INFO, GRPC_ADDRESS_INFO, GRPC_OFF_INFO } from '../../protocol/body/cluster-info.ts'
import { decodeGrpcRoute } from '../../protocol/body/grpc-route.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { clientCountsOf, clientCountsText } from '../cluster/client-counts.ts'
import { type BrokerAddress, type Cluster, isMaster } from '../cluster/cluster.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import type { VerbContext } from '../verb.ts'
import { adviceFor, directAddressOf } from './address-checks.ts'
import { OUTSIDE_ONLY, type Report } from './report.ts'

/** The preface of HTTP/2 and an empty SETTINGS frame (RFC 9113, section 3.4). */
const HTTP2_START = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0', 'latin1')

const NOT_THIS_BROKER = 'connects from here, but does not lead to this broker'

/** A broker that has responded, with its runtime information. */
export interface InformedBroker extends BrokerAddress {
  readonly info: ReadonlyMap<string, string>
}

/**
 * Reports the clients of a broker, and its port for gRPC. Many clusters have no 5.x clients and do not open
 * that port in their firewalls. So that is a failure only if the settings require gRPC, or name its address.
 * @param brokerName with its id, if it is not the master
 */
export async function checkGrpc(
  context: VerbContext,
  broker: InformedBroker,
  brokerName: string,
  report: Report,
): Promise<void> {
  const [{ cluster }, { address, info }] = [context, broker]
  const clients = clientCountsText(info)
  if (clients !== '') report(`clients of ${brokerName}`, clients)
  const what = `gRPC of ${brokerName}`
  const offReason = info.get(GRPC_OFF_INFO)
  if (offReason !== undefined) report(what, `is off, so 5.x clients cannot connect: ${offReason}`)
  const grpcAddress = info.get(GRPC_ADDRESS_INFO)
  if (grpcAddress === undefined) return
  const gets = `5.x clients get ${grpcAddress}${await routeNote(cluster, broker, grpcAddress)}`
  const problem = await problemAt(context, address, grpcAddress)
  if (problem === undefined) return report(what, `${gets}, which connects from here and leads to this broker`)
  const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
  const settings = parseJavaProperties(body.toString())
  if (problem === NOT_THIS_BROKER && settings.get('tlsServerMode') === 'enforcing')
    return report(what, `${gets}, which connects from here. TLS is enforced, so it is not known who answers`)
  const finding = `${gets}, which ${problem}`
  if (directAddressOf(cluster, address) !== undefined) return report(what, finding, OUTSIDE_ONLY)
  const todo = `open that port in the firewall, or ${adviceFor(cluster, grpcAddress, 'advertisedGrpcAddress')}`
  if (settings.get('grpcServerMode') === 'required' || settings.get('advertisedGrpcAddress'))
    report(what, finding, todo)
  else report(what, `${finding}. Only 5.x clients need it. For them, ${todo}`)
}

/**
 * Docker accepts connections at a published port even if nothing listens behind it. So the broker must have counted
 * this one. That needs no key, and works at members of a Raft group, which pass all calls on.
 * @returns undefined if the broker answers there
 */
async function problemAt(
  { cluster, reach }: VerbContext,
  address: string,
  grpcAddress: string,
): Promise<string | undefined> {
  const acceptedCount = async (): Promise<string | undefined> =>
    (await extendedInfo(cluster, address)).get(GRPC_ACCEPTED_INFO)
  const before = await acceptedCount()
  try {
    await reach(endpointOf(grpcAddress), HTTP2_START)
  } catch (error) {
    return `does not connect from here: ${messageOf(error)}`
  }
  // earlier releases do not count
  return before === undefined || before !== (await acceptedCount()) ? undefined : NOT_THIS_BROKER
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
