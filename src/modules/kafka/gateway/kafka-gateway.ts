import type { Connection } from '../../../base/host.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { ForwardedKafkaCall } from '../../../protocol/model/forwarded-kafka-call.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { kafkaState } from '../model/kafka-state.ts'
import { apiFamiliesOf } from './api-families.ts'
import type { ApiFamily } from './call.ts'
import { Dispatcher } from './dispatcher.ts'
import { handleForwarded } from './forwarding/from-follower.ts'
import { KafkaConnection } from './kafka-connection.ts'
import type { KafkaParts } from './kafka-parts.ts'

/** Kafka's connections.max.idle.ms. Its clients close their own idle connections a minute earlier. */
const IDLE_MS_MAX = 600_000

/** Serves the Kafka clients of a broker. */
export class KafkaGateway implements Gateway {
  readonly #server: ConnectionServer<KafkaConnection>
  readonly #apiFamilies: readonly ApiFamily[]
  /** Handles a call that a follower has forwarded, and returns the response frame. */
  readonly handleForwarded: (call: ForwardedKafkaCall) => Promise<Buffer>
  #isStopped = false

  constructor(broker: Broker, given: KafkaParts) {
    const { host } = broker
    const parts = {
      ...given,
      broker,
      state: broker.feature(kafkaState),
      log: new RateLimitedLog(host.log, host.clock),
    }
    const features = apiFamiliesOf(parts)
    const handlers = features.flatMap((feature) => feature.handlers)
    const dispatcher = new Dispatcher(parts, handlers)
    this.#apiFamilies = features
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
    this.#server.startIdleChecks()
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  /** Serves a connection that has not been started, if the connection budget has room. */
  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  /** Closes the open connections after their pending responses, so that their clients try another broker. */
  disconnect(): void {
    void this.#server.finishAll()
  }

  /** Closes all connections at once. No call gets a response any more. */
  abort(): void {
    for (const connection of this.#server.connections.values()) connection.destroy()
    void this.drain()
  }

  /** Ends the waiting calls, and closes each connection once its other calls are answered. */
  drain(): Promise<void> {
    if (!this.#isStopped) for (const feature of this.#apiFamilies) feature.stop?.()
    this.#isStopped = true
    return this.#server.close()
  }
}
