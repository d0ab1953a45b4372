import type { Connection } from '../../../base/host.ts'
import { SparseLog } from '../../../base/sparse-log.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { ForwardedKafkaCall } from '../../../protocol/model/forwarded-kafka-call.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { kafkaState } from '../model/kafka-state.ts'
import type { Feature } from './call.ts'
import { Dispatcher } from './dispatcher.ts'
import { featuresOf } from './features.ts'
import { handleForwarded } from './forwarding/from-follower.ts'
import { KafkaConnection } from './kafka-connection.ts'
import type { KafkaParts } from './kafka-parts.ts'

/** Kafka's connections.max.idle.ms. Its clients close their own idle connections a minute earlier. */
const IDLE_MS_MAX = 600_000

/** Serves the Kafka clients of a broker. */
export class KafkaGateway implements Gateway {
  readonly #server: ConnectionServer<KafkaConnection>
  readonly #features: readonly Feature[]
  /** Handles a call that a follower has passed on. See `handleForwarded`. */
  readonly handleForwarded: (call: ForwardedKafkaCall) => Promise<Buffer>
  #isOver = false

  constructor(broker: Broker, given: KafkaParts) {
    const { host } = broker
    const parts = {
      ...given,
      broker,
      state: broker.feature(kafkaState),
      log: new SparseLog(host.log, host.clock),
    }
    const features = featuresOf(parts)
    const handlers = features.flatMap((feature) => feature.handlers)
    const dispatcher = new Dispatcher(parts, handlers)
    this.#features = features
    this.handleForwarded = (call) => handleForwarded(parts, dispatcher, call)
    this.#server = new ConnectionServer({
      ...{ ...host, turn: given.turn, budget: given.budget, idleMsMax: IDLE_MS_MAX },
      serve: (link) =>
        new KafkaConnection(link, dispatcher, (connection) => {
          connection.isDirect = given.directPorts?.has(connection.local.port) ?? false
          for (const feature of features) feature.connectionOpened?.(connection)
        }),
      onClosed: (connection) => {
        for (const feature of features) feature.connectionClosed?.(connection)
        host.trimMemory?.()
      },
    })
    this.#server.watch()
  }

  /** Number of open connections. */
  get connectionCount(): number {
    return this.#server.connections.size
  }

  /** Serves a connection that has not been started, if the budget admits it. */
  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  /** Closes the present connections when they have their responses, so that their clients ask another broker. */
  disconnect(): void {
    void this.#server.finishAll()
  }

  /** Closes all connections at once. No call gets a response any more. */
  abort(): void {
    for (const connection of this.#server.connections.values()) connection.destroy()
    void this.drain()
  }

  /** Ends the waiting calls, and closes each connection when the others have their responses. */
  drain(): Promise<void> {
    if (!this.#isOver) for (const feature of this.#features) feature.stop?.()
    this.#isOver = true
    return this.#server.close()
  }
}
