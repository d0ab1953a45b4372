import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { whenCreated } from '../../../../broker/tables/metadata/topic-pending.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { PeerCalls } from '../../../../cluster/peer-calls.ts'
import { GRPC_ROUTE } from '../../model/bodies/grpc-calls.ts'
import type { GrpcPorts, GrpcRoute, RoutedTopic } from '../../model/bodies/grpc-route.ts'

/** How long a topic counts as new. By then all brokers have created it, and the NameServers list them. */
const NEW_TOPIC_MS = 10_000

/** This broker's entry in the routes of 5.x clients. Other brokers request it, even while gRPC is off here. */
export class OwnRoute {
  /** Returns this broker's gRPC addresses; undefined while it does not listen for gRPC. */
  ports: () => GrpcPorts | undefined = () => undefined
  readonly #broker: Broker
  readonly #createdMs = new WeakMap<Topic, number>()

  constructor(broker: Broker, calls: PeerCalls) {
    this.#broker = broker
    calls.serve(GRPC_ROUTE, async ({ creates, topic }) => {
      if (creates) await this.create(topic)
      return this.routeOf(topic)
    })
  }

  /** Returns the part of this broker in the route of a topic. */
  routeOf(name: string): GrpcRoute {
    const { role, topics } = this.#broker
    if (role.isSlave) return { isSlave: true }
    const topic = topics.get(name)
    return { isSlave: false, ports: this.ports(), topic: topic && this.#routedTopicOf(topic) }
  }

  /**
   * Creates a missing topic, if this broker allows that and listens for gRPC.
   * @throws MqError invalidParameter, busy
   */
  async create(name: string): Promise<void> {
    const { host, role, topics } = this.#broker
    if (role.isSlave || !this.ports() || topics.get(name)) return
    try {
      await whenCreated(() => this.#createdMs.set(topics.forAllTypes(name), host.clock.monoMs()))
    } catch (error) {
      if (!(error instanceof MqError && error.kind === 'topicNotExist')) throw error
    }
  }

  #routedTopicOf(topic: Topic): RoutedTopic {
    const { definitions, host, mappings, topics } = this.#broker
    const { attributes, writeQueueNums } = topic.config
    return {
      readQueueNums: topic.readQueueNums,
      writeQueueNums,
      perm: topics.routedPermOf(topic),
      messageType: attributes.get('message.type') ?? 'NORMAL',
      isStatic: mappings.get(topic.name) !== undefined,
      isNew:
        definitions.shared?.view.isNew(topic.name, NEW_TOPIC_MS) ??
        host.clock.monoMs() - (this.#createdMs.get(topic) ?? Number.NEGATIVE_INFINITY) < NEW_TOPIC_MS,
    }
  }
}
