import type { Broker } from '../../../../broker/broker.ts'
import type { LedQueue } from '../../../../broker/topics/static/static-topic.ts'
import type { Placements } from '../../../../cluster/placements.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { RemotingClient } from '../../../../remoting/remoting-client.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { RequestDispatcher } from '../../../../remoting/request-dispatcher.ts'
import { FollowingGroups } from '../../model/static-topics/following-groups.ts'
import { LogicalOffsets } from '../../model/static-topics/logical-offsets.ts'
import { MappingCleaner } from '../../model/static-topics/mapping-cleaner.ts'
import { LateMessages } from './late-messages.ts'
import { LogicalPulls, type PullCall } from './logical-pulls.ts'
import { RemoteBrokers } from './remote-brokers.ts'

interface Parts {
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly placements: Placements
  readonly dispatcher: RequestDispatcher
}

/** What the handlers of this gateway need for static topics (docs/operations/static-topics.md). */
export class StaticTopics {
  readonly offsets: LogicalOffsets
  readonly #cleaner: MappingCleaner
  readonly #following: FollowingGroups
  readonly #late: LateMessages
  readonly #broker: Broker
  readonly #dispatcher: RequestDispatcher
  readonly #pulls: LogicalPulls

  constructor(broker: Broker, { client, dispatcher, placements }: Parts) {
    const others = new RemoteBrokers(client, placements)
    this.#broker = broker
    this.#dispatcher = dispatcher
    this.offsets = new LogicalOffsets(broker, others)
    this.#following = new FollowingGroups(broker, this.offsets)
    this.#late = new LateMessages(broker, others)
    this.#cleaner = new MappingCleaner(broker, this.offsets, others)
    this.#pulls = new LogicalPulls(broker, this.offsets, others)
  }

  /** Begins the work in the background. Called again when the role of the broker has changed. */
  start(): void {
    this.#cleaner.start()
    this.#following.start()
    this.#late.start()
  }

  stop(): void {
    this.#cleaner.stop()
    this.#following.stop()
    this.#late.stop()
  }

  /**
   * Returns the logical queue that a request names; undefined if it names a physical one.
   * @param isLogical the field `lo`. Brokers and tools set it to false
   * @throws MqError notLeader
   */
  ledOf({ queueId, topic }: TopicQueue, isLogical: boolean | undefined): LedQueue | undefined {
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
    const led = this.ledOf(asked.request, header.optionalBoolean('lo'))
    const call = { ...asked, connection, opaque: header.opaque, later: this.later(connection, header) }
    if (led) this.#pulls.pull(led, call)
    else this.#pulls.pullPhysical(call)
  }

  /** Returns a function that responds to a request when its header is no longer valid. */
  later(connection: RemotingConnection, header: HeaderScan): (result: Promise<Response>) => void {
    const { code, isOneway, opaque } = header
    return (result) => void this.#dispatcher.respondLater(connection, code, { opaque, isOneway }, result)
  }
}
