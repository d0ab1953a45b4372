import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Topic } from '../../../broker/metadata/topic-table.ts'
import {
  encodeGrpcRoute,
  type GrpcPorts,
  type GrpcRoute,
  type RoutedTopic,
} from '../../../protocol/peer/grpc-route.ts'
import type { HandlerFamily } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { ForwardedCall } from '../../../protocol/model/forwarded-call.ts'

/** After this time, all brokers have created a new topic, and the NameServers know that. */
const NEW_MS = 10_000

/** What brokers request from each other for their 5.x clients. */
export class GrpcRequests {
  /** Returns undefined while this broker does not listen for gRPC. */
  ports: () => GrpcPorts | undefined = () => undefined
  /** Handles a call that another broker passes on. Undefined without gRPC. */
  onCall: ((call: ForwardedCall) => Promise<Buffer>) | undefined
  readonly #broker: Broker
  readonly #createdMs = new WeakMap<Topic, number>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Returns the part of this broker in the route of a topic.
   * @param creates whether a missing topic is created, if this broker allows that and listens for gRPC
   * @throws MqError invalidParameter
   */
  routeOf(name: string, creates: boolean): GrpcRoute {
    const { settings, topics } = this.#broker
    if (settings.isSlave) return { isSlave: true }
    const ports = this.ports()
    const topic = topics.get(name) ?? (creates && ports ? this.#create(name) : undefined)
    return { isSlave: false, ports, topic: topic && this.#routed(topic) }
  }

  handlers(): HandlerFamily {
    return {
      [RequestCode.TERN_GET_GRPC_ROUTE]: (request) => ({
        body: encodeGrpcRoute(this.routeOf(request.text('topic'), request.boolean('create'))),
      }),
      [RequestCode.TERN_FORWARD_GRPC_CALL]: async (request) => {
        if (!this.onCall) throw new MqError('notSupported', 'gRPC is off at this broker')
        const [method, address] = [request.text('method'), request.text('address')]
        return {
          body: await this.onCall({
            method,
            address,
            queueId: request.integer('queueId'),
            body: request.body,
          }),
        }
      },
    }
  }

  #create(name: string): Topic | undefined {
    const { host, topics } = this.#broker
    try {
      const topic = topics.forAllTypes(name)
      this.#createdMs.set(topic, host.clock.monoMs())
      return topic
    } catch (error) {
      if (error instanceof MqError && error.kind === 'topicNotExist') return undefined
      throw error
    }
  }

  #routed(topic: Topic): RoutedTopic {
    const { host, mappings, settings } = this.#broker
    const { attributes, perm, writeQueueNums } = topic.config
    return {
      readQueueNums: topic.readQueueNums,
      writeQueueNums,
      perm: perm & settings.brokerPermission,
      messageType: attributes.get('message.type') ?? 'NORMAL',
      isStatic: mappings.get(topic.name) !== undefined,
      isNew: host.clock.monoMs() - (this.#createdMs.get(topic) ?? Number.NEGATIVE_INFINITY) < NEW_MS,
    }
  }
}
