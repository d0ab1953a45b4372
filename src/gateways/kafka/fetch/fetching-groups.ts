import { remoteOf } from '../../../base/peer.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Topic } from '../../../broker/metadata/topic-table.ts'
import type { GroupTopicState } from '../../../broker/offsets/consumer-offsets.ts'
import type { KafkaCaller } from '../call.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { Member } from '../groups/member-set.ts'
import type { KafkaConnection } from '../kafka-connection.ts'

/** A topic can have thousands of groups, so the result for a connection is kept for this time. */
const KEPT_MS = 2000

interface Known {
  readonly untilMs: number
  readonly byTopic: Map<Topic, GroupTopicState | undefined>
}

/** One of the partitions that a client fetches. */
interface Position {
  readonly partition: number
  readonly fetchOffset: number
}

/** A member that may have sent a fetch. */
interface Candidate {
  readonly state: GroupTopicState
  readonly member: Member
  /** A member that has joined later has a higher one. */
  readonly listedId: number
  readonly likelihood: number
}

/**
 * Finds the group for which a client fetches, for statistics and quotas. A fetch does not name it, and comes on
 * another connection than the member's heartbeats. So it is the group that has assigned the partition to a member
 * with the same client id and IP address.
 */
export class FetchingGroups {
  readonly #broker: Broker
  readonly #coordinator: Pick<GroupCoordinator, 'groupOf'>
  readonly #known = new WeakMap<KafkaConnection, Known>()
  /** The connection that was last taken for that of a member. */
  readonly #fetchers = new WeakMap<Member, KafkaConnection>()

  constructor(broker: Broker, coordinator: Pick<GroupCoordinator, 'groupOf'>) {
    this.#broker = broker
    this.#coordinator = coordinator
  }

  /** @returns undefined if no group fits */
  find(caller: KafkaCaller, topic: Topic, position: Position): GroupTopicState | undefined {
    const nowMs = this.#broker.host.clock.monoMs()
    let known = this.#known.get(caller.connection)
    if (!known || known.untilMs <= nowMs) {
      known = { untilMs: nowMs + KEPT_MS, byTopic: new Map() }
      this.#known.set(caller.connection, known)
    }
    if (!known.byTopic.has(topic)) known.byTopic.set(topic, this.#choose(caller, topic, position))
    const state = known.byTopic.get(topic)
    return state?.isDeleted ? undefined : state
  }

  #choose(caller: KafkaCaller, topic: Topic, position: Position): GroupTopicState | undefined {
    const [best] = [...this.#broker.offsets.statesOf(topic.name)]
      .flatMap((state) => this.#candidateIn(state, caller, position) ?? [])
      .sort((a, b) => b.likelihood - a.likelihood || b.listedId - a.listedId)
    if (best && best.likelihood > 0) this.#fetchers.set(best.member, caller.connection)
    return best?.state
  }

  #candidateIn(state: GroupTopicState, caller: KafkaCaller, position: Position): Candidate | undefined {
    const { clientId, connection } = caller
    const listedId = state.activity.pullerOf(position.partition) ?? -1
    const listed = this.#broker.clients.consumerGroup(state.group)?.member(listedId)
    if (listed?.channel.protocol !== 'kafka') return undefined
    const member = this.#coordinator.groupOf(state.group)?.members.get(listed.clientId)
    if (member?.declared.clientId !== clientId) return undefined
    if (remoteOf({ id: 0, address: member.declared.address }).ip !== connection.remote.host) return undefined
    return { state, member, listedId, likelihood: this.#likelihoodOf(state, member, connection, position) }
  }

  /** Several groups can fit, because all clients of librdkafka have the same id by default. */
  #likelihoodOf(
    state: GroupTopicState,
    member: Member,
    connection: KafkaConnection,
    position: Position,
  ): number {
    const fetcher = this.#fetchers.get(member)
    if (fetcher && !fetcher.isClosed) return fetcher === connection ? 3 : 0
    // a member begins at the offset of its group, if there is one
    return (state.get(position.partition) ?? position.fetchOffset) === position.fetchOffset ? 2 : 1
  }
}
