import type { Broker } from '../../../../broker/broker.ts'
import type { LedQueue } from '../../../../broker/topics/static/static-topic.ts'
import type { PlacementCache } from '../../../../cluster/placements.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { RemotingClient } from '../../../../remoting/remoting-client.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { RequestDispatcher } from '../../../../remoting/request-dispatcher.ts'
import { LogicalOffsets } from '../../model/static-topics/logical-offsets.ts'
import { MappingCleaner } from '../../model/static-topics/mapping-cleaner.ts'
import { MovedQueueGroups } from '../../model/static-topics/moved-queue-groups.ts'
import { LateMessageForwarder } from './late-messages.ts'
import { LogicalPulls, type PullCall } from './logical-pulls.ts'
import { RemoteBrokers } from './remote-brokers.ts'

interface StaticTopicsParts {
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly placements: PlacementCache
  readonly dispatcher: RequestDispatcher
}

/** Static topic support for the remoting gateway's handlers (docs/operations/replication.md#static-topics). */
export class StaticTopics {
  readonly offsets: LogicalOffsets
  readonly #cleaner: MappingCleaner
  readonly #movedQueueGroups: MovedQueueGroups
  readonly #lateForwarder: LateMessageForwarder
  readonly #broker: Broker
  readonly #dispatcher: RequestDispatcher
  readonly #pulls: LogicalPulls

  constructor(broker: Broker, { client, dispatcher, placements }: StaticTopicsParts) {
    const others = new RemoteBrokers(client, placements)
    this.#broker = broker
    this.#dispatcher = dispatcher
    this.offsets = new LogicalOffsets(broker, others)
    this.#movedQueueGroups = new MovedQueueGroups(broker, this.offsets)
    this.#lateForwarder = new LateMessageForwarder(broker, others)
    this.#cleaner = new MappingCleaner(broker, this.offsets, others)
    this.#pulls = new LogicalPulls(broker, this.offsets, others)
  }

  /** Starts the background work. Called again when the broker's role has changed. */
  start(): void {
    this.#cleaner.start()
    this.#movedQueueGroups.start()
    this.#lateForwarder.start()
  }

  stop(): void {
    this.#cleaner.stop()
    this.#movedQueueGroups.stop()
    this.#lateForwarder.stop()
  }

  /**
   * Returns the logical queue that a request names; undefined if it names a physical one.
   * @param isLogical the request field `lo`, which brokers and tools set to false
   * @throws MqError notLeader
   */
  logicalQueueOf({ queueId, topic }: TopicQueue, isLogical: boolean | undefined): LedQueue | undefined {
    return isLogical === false ? undefined : this.#broker.mappings.get(topic)?.require(queueId)
  }

  /**
   * Handles a pull from a static topic.
   * @throws MqError notLeader, and as `Pulls.pull`
   */
  pull(
    connection: RemotingConnection,
    header: HeaderScan,
    asked: Pick<PullCall, 'permit' | 'request' | 'waitMs'>,
  ): void {
    const led = this.logicalQueueOf(asked.request, header.optionalBoolean('lo'))
    const call = {
      ...asked,
      connection,
      opaque: header.opaque,
      later: this.deferredResponder(connection, header),
    }
    if (led) this.#pulls.pull(led, call)
    else this.#pulls.pullPhysical(call)
  }

  /** Returns a function that responds to a request later, when its reused header object is no longer valid. */
  deferredResponder(connection: RemotingConnection, header: HeaderScan): (result: Promise<Response>) => void {
    const { code, isOneway, opaque } = header
    return (result) => void this.#dispatcher.respondLater(connection, code, { opaque, isOneway }, result)
  }
}
