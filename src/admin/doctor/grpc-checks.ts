import { messageOf } from '../../base/errors.ts'
import { endpointOf } from '../../base/written/address.ts'
import { GRPC_ADDRESS_INFO, GRPC_OFF_INFO } from '../../protocol/body/cluster-info.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { clientCountsOf, clientCountsText } from '../cluster/client-counts.ts'
import { type BrokerAddress, isMaster } from '../cluster/cluster.ts'
import type { VerbContext } from '../verb.ts'
import type { Report } from './report.ts'

/** A broker that has responded, with its runtime information. */
export interface InformedBroker extends BrokerAddress {
  readonly info: ReadonlyMap<string, string>
}

/**
 * Reports the clients of a broker, and its port for gRPC. Many clusters have no 5.x clients and do not open
 * that port in their firewalls. So that is a failure only if the settings require gRPC.
 */
export async function checkGrpc(
  { cluster, reach }: VerbContext,
  { address, brokerName, info }: InformedBroker,
  report: Report,
): Promise<void> {
  const clients = clientCountsText(info)
  if (clients !== '') report(`clients of ${brokerName}`, clients)
  const what = `gRPC of ${brokerName}`
  const offReason = info.get(GRPC_OFF_INFO)
  if (offReason !== undefined) report(what, `is off, so 5.x clients cannot connect: ${offReason}`)
  const grpcAddress = info.get(GRPC_ADDRESS_INFO)
  if (grpcAddress === undefined) return
  try {
    await reach(endpointOf(grpcAddress))
    report(what, `${grpcAddress} accepts connections`)
  } catch (error) {
    const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
    const todo = 'open that port in the firewall, or publish it from the container'
    if (parseJavaProperties(body.toString()).get('grpcServerMode') === 'required')
      report(what, messageOf(error), todo)
    else report(what, `${messageOf(error)}. Only 5.x clients need it. For them, ${todo}`)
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
