import { endpointText } from '../../../base/written/address.ts'
import type { PortChecks } from '../../../protocol/model/port-checks.ts'
import { GRPC_ADDRESS_INFO, GRPC_MARKS_INFO, GRPC_OFF_INFO } from '../../../protocol/model/port-facts.ts'
import { GRPC_ROUTE } from '../model/bodies/grpc-calls.ts'
import { encodeGrpcProbe } from './codec/grpc-probe.ts'

export const grpcChecks: PortChecks = {
  title: 'gRPC',
  clients: '5.x clients',
  addressSetting: 'advertisedGrpcAddress',
  modeSetting: 'grpcServerMode',
  addressKey: GRPC_ADDRESS_INFO,
  offKey: GRPC_OFF_INFO,
  marksKey: GRPC_MARKS_INFO,
  needsLeader: true,
  encodeProbe: encodeGrpcProbe,

  async routedAddresses(brokerName, ask) {
    const { extFields } = GRPC_ROUTE.encode({ topic: brokerName, creates: false })
    const { ports } = GRPC_ROUTE.decodeResult(await ask(GRPC_ROUTE.code, extFields))
    return ports?.addresses.map(endpointText)
  },

  // Warn of masters without gRPC: 5.x clients cannot find them, and miss the messages that others send there.
  checkCoverage(brokers) {
    const without = brokers.filter(({ hasPort, isMaster }) => isMaster && !hasPort)
    if (without.length === 0 || !brokers.some(({ hasClients }) => hasClients)) return []
    return [
      {
        what: 'brokers for 5.x clients',
        finding: `gRPC is missing at ${without.map(({ brokerName }) => brokerName).join(', ')}, so these clients get no messages from there`,
        todo: "give each TernMQ broker a free port with --grpc-server-port. RocketMQ brokers can only be reached through RocketMQ's proxy",
      },
    ]
  },
}
