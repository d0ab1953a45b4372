import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import type { GroupFeature, JoinedBroker } from '../../../cluster/catalogue/group-feature.ts'
import type { PlacementFeature } from '../../../cluster/cluster.ts'
import type { DrainFeature, RemainsKind, RemainsSearch } from '../../../cluster/drain/drain-feature.ts'
import type { PlacementCache } from '../../../cluster/placements.ts'
import { PARTLY_READ_INFO } from '../../../protocol/body/cluster-info.ts'
import { handlerOf } from '../../../protocol/catalogue/calls.ts'
import { DISPUTES } from '../../../protocol/catalogue/disputes.ts'
import type { CopyProgress } from '../../../protocol/catalogue/drain-calls.ts'
import { CLOSED_GROUPS } from '../../../protocol/catalogue/drains.ts'
import { TOPICS } from '../../../protocol/catalogue/topics.ts'
import type { HandlersByCode } from '../../../protocol/frame/request.ts'
import { POLL_FEEDS, STORE_COPIES } from '../../../protocol/peer/copy-calls.ts'
import { GroupBridge } from '../model/groups/group-bridge.ts'
import { bridgeModel, type TopicBridge } from '../model/topic-bridge.ts'
import { CatalogueDirectory } from './catalogue-directory.ts'
import { OutsideQueues } from './outside-queues.ts'

const UNCOPIED_FEED_RECORDS: RemainsKind = {
  what: 'messages that bindings or sessions have not copied',
  advice: 'The topic must be readable',
}
const OUTBOXES: RemainsKind = { what: 'messages in outboxes', advice: 'The groups of their topics must run' }

/** The part of the protocol bridge that deals with other brokers. */
class BridgeCluster implements PlacementFeature, GroupFeature, DrainFeature {
  readonly #broker: Broker
  readonly #bridge: TopicBridge
  /** Set while this broker leads a group that is in a catalogue. */
  #groups: GroupBridge | undefined

  constructor(broker: Broker) {
    this.#broker = broker
    this.#bridge = broker.feature(bridgeModel)
  }

  hasNameServers(placements: PlacementCache): void {
    this.#bridge.access.spread = new OutsideQueues(this.#broker, placements)
  }

  joined(own: JoinedBroker): HandlersByCode {
    this.#groups = bridgeGroups(own)
    return copyHandlers(this.#groups)
  }

  copiesWith(group: string): CopyProgress {
    const feeds = this.#groups?.feeds.wantedFrom(group) ?? []
    const outboxes = this.#groups?.outboxes.all.filter(({ target }) => target.group === group) ?? []
    return { feeds, outboxed: outboxes.reduce((sum, { count }) => sum + count, 0) }
  }

  remains(search: RemainsSearch): string[] {
    if (!this.#groups) return []
    for (const feed of search.feeds)
      search.count(UNCOPIED_FEED_RECORDS, this.#groups.source.lagOf(feed), feed.name)
    for (const { count, target } of this.#groups.outboxes.all) search.count(OUTBOXES, count, target.topic)
    return []
  }

  toolInfo(): (readonly [string, string])[] {
    const names = this.#bridge.access.spread?.partlyRead ?? []
    return names.length > 0 ? [[PARTLY_READ_INFO, names.join(' ')]] : []
  }
}

export const bridgeCluster: FeatureFactory<GroupFeature> = {
  name: 'bridge-cluster',
  create: (broker) => new BridgeCluster(broker),
}

/** Creates the bridge that connects this leader's bindings and MQTT sessions to the topics of all groups. */
function bridgeGroups({ broker, groups }: JoinedBroker): GroupBridge {
  const { catalogue } = broker
  const directory = new CatalogueDirectory(broker)
  const bridge = new GroupBridge(broker.feature(bridgeModel), { directory, call: groups.call.bind(groups) })
  catalogue.watch(TOPICS, (topic) => bridge.changed([topic]))
  catalogue.watch(CLOSED_GROUPS, () => directory.clearCache())
  catalogue.watch(DISPUTES, () => {
    directory.clearCache()
    bridge.changed()
  })
  return bridge
}

function copyHandlers({ inbox, source }: GroupBridge): HandlersByCode {
  return {
    ...handlerOf(POLL_FEEDS, (poll) => source.poll(poll)),
    ...handlerOf(STORE_COPIES, (batch) => inbox.store(batch)),
  }
}
