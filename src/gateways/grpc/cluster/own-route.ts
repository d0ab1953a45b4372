import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Topic } from '../../../broker/metadata/topic-table.ts'
import type { PeerCalls } from '../../../cluster/peer-calls.ts'
import { GRPC_ROUTE } from '../../../protocol/peer/grpc-calls.ts'
import type { GrpcPorts, GrpcRoute, RoutedTopic } from '../../../protocol/peer/grpc-route.ts'

/** After this time, all brokers have created a new topic, and the NameServers know that. */
const NEW_MS = 10_000

/** This broker's part in the routes of 5.x clients. Other brokers request it, also while gRPC is off here. */
export class OwnRoute {
  /** Returns undefined while this broker does not listen for gRPC. */
  ports: () => GrpcPorts | undefined = () => undefined
  readonly #broker: Broker
  readonly #createdMs = new WeakMap<Topic, number>()

  constructor(broker: Broker, calls: PeerCalls) {
    this.#broker = broker
    calls.serve(GRPC_ROUTE, ({ creates, topic }) => this.routeOf(topic, creates))
  }

  /**
   * Returns the part of this broker in the route of a topic.
   * @param creates whether a missing topic is created, if this broker allows that and listens for gRPC
   * @throws MqError invalidParameter
   */
  routeOf(name: string, creates: boolean): GrpcRoute {
    const { role, topics } = this.#broker
    if (role.isSlave) return { isSlave: true }
    const ports = this.ports()
    const topic = topics.get(name) ?? (creates && ports ? this.#create(name) : undefined)
    return { isSlave: false, ports, topic: topic && this.#routed(topic) }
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
