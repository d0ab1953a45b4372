import type { Endpoint, TlsFacts } from '../../../base/host.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { readEndpoint } from '../../../protocol/json/read-endpoint.ts'

// For release 0.2.0, gRPC and Kafka keep their own report fields. Later protocols use `ports` and `protocol`.

/** The port of a member for the clients of one protocol. */
interface ReportedPort {
  /** `host:port`. Empty if the member has no such port. */
  readonly address: string
  /** The port's address in the members' internal network, if clients get a different one. Otherwise empty. */
  readonly directAddress: string
  /** Whether the member, as leader, serves clients of this protocol that other members relay. */
  readonly servesRelayed: boolean
}

/** A member's client ports, by protocol name. */
export type ReportedPorts = Readonly<Record<string, ReportedPort>>

/** The endpoints of a relayed client: its own address, and the address that it connected to. */
export interface RelayedClient {
  readonly remote: Endpoint
  readonly local: Endpoint
  /** The client's protocol. Default: the protocol of the main port. */
  readonly protocol?: string | undefined
  readonly tls?: TlsFacts | undefined
}

/** Returns the fields of a member's report that describe its ports. */
export function portsJson({ grpc, kafka, ...later }: ReportedPorts): object {
  const ports = Object.entries(later).map(([protocol, port]) => ({ protocol, ...port }))
  return {
    grpcAddress: grpc?.address ?? '',
    directGrpcAddress: grpc?.directAddress ?? '',
    hasGrpc: grpc?.servesRelayed ?? false,
    kafkaAddress: kafka?.address ?? '',
    ...(kafka?.directAddress && { directKafkaAddress: kafka.directAddress }),
    ports: ports.length > 0 ? ports : undefined,
  }
}

/** @throws MqError badBody if the fields are malformed */
export function readPorts(report: JsonFields): ReportedPorts {
  return {
    grpc: {
      address: report.text('grpcAddress', ''),
      directAddress: report.text('directGrpcAddress', ''),
      servesRelayed: report.flag('hasGrpc', false),
    },
    kafka: {
      address: report.text('kafkaAddress', ''),
      directAddress: report.text('directKafkaAddress', ''),
      servesRelayed: false,
    },
    ...Object.fromEntries(report.objects('ports', readPort)),
  }
}

export function clientJson({ local, protocol, remote, tls }: RelayedClient): object {
  return { local, remote, ...(protocol === 'grpc' ? { isGrpc: true } : { protocol }), ...(tls && { tls }) }
}

/** @throws MqError badBody if the fields are malformed */
export function readClient(client: JsonFields): RelayedClient {
  const tls = client.optionalObject('tls')
  return {
    ...(tls && { tls: { subject: tls.text('subject'), commonName: tls.text('commonName') } }),
    remote: readEndpoint(client.object('remote')),
    local: readEndpoint(client.object('local')),
    protocol: client.flag('isGrpc', false) ? 'grpc' : client.text('protocol', '') || undefined,
  }
}

function readPort(fields: JsonFields): [string, ReportedPort] {
  const [address, directAddress] = [fields.text('address'), fields.text('directAddress')]
  return [fields.text('protocol'), { address, directAddress, servesRelayed: fields.flag('servesRelayed') }]
}
