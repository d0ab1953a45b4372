import type { Endpoint } from '../../../../base/host.ts'
import { JsonFields, SHORT_BODY } from '../../../../protocol/json/json-fields.ts'
import { readEndpoint } from '../../../../protocol/json/read-endpoint.ts'

/** The gRPC ports of a broker, or of all members of a Raft group. */
export interface GrpcPorts {
  /** The addresses, in a stable order. If there are several, the hosts are IP addresses of one family. */
  readonly addresses: readonly Endpoint[]
  /** The address of a broker or Raft member whose process is running. */
  readonly running: Endpoint
  /** The same ports in the broker's internal network, if clients reach them through a port mapping. */
  readonly direct?: Omit<GrpcPorts, 'direct'> | undefined
}

/** A topic's queues and settings on one broker, as needed for a gRPC route. */
export interface RoutedTopic {
  readonly readQueueNums: number
  readonly writeQueueNums: number
  /** The topic's permission bits, restricted by the broker's permission. */
  readonly perm: number
  readonly messageType: string
  readonly isStatic: boolean
  /** Whether a route lookup has just created the topic. Other brokers may not have it yet. */
  readonly isNew: boolean
}

/** The response to TERN_GET_GRPC_ROUTE. A slave has neither ports nor a topic. */
export interface GrpcRoute {
  readonly isSlave: boolean
  /** Undefined if the broker does not listen for gRPC. */
  readonly ports?: GrpcPorts | undefined
  /** Undefined if the broker does not have the topic. */
  readonly topic?: RoutedTopic | undefined
}

export function encodeGrpcRoute(route: GrpcRoute): Buffer {
  return Buffer.from(JSON.stringify(route))
}

/** @throws MqError badBody */
export function decodeGrpcRoute(body: Buffer): GrpcRoute {
  const fields = JsonFields.ofLimitedBody(body, 'gRPC route', SHORT_BODY)
  const ports = fields.optionalObject('ports')
  const direct = ports?.optionalObject('direct')
  const topic = fields.optionalObject('topic')
  return {
    isSlave: fields.flag('isSlave'),
    ports: ports && { ...readPorts(ports), ...(direct && { direct: readPorts(direct) }) },
    topic: topic && {
      readQueueNums: topic.int32('readQueueNums'),
      writeQueueNums: topic.int32('writeQueueNums'),
      perm: topic.int32('perm'),
      messageType: topic.text('messageType'),
      isStatic: topic.flag('isStatic'),
      isNew: topic.flag('isNew'),
    },
  }
}

function readPorts(fields: JsonFields): GrpcPorts {
  return {
    addresses: fields.objects('addresses', readEndpoint),
    running: readEndpoint(fields.object('running')),
  }
}
