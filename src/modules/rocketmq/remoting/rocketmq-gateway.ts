import type { Connection } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import type { Broker } from '../../../broker/broker.ts'
import { isHiddenCopy } from '../../../broker/topics/retries/copy-filter.ts'
import type { Cluster } from '../../../cluster/cluster.ts'
import type { HandlersByCode, Request } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { RemotingServer } from '../../../remoting/remoting-server.ts'
import type { ConnectionBudget } from '../../../transport/connection-budget.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { type BrokerConfigPort, NOTHING_VISIBLE, type Visibility } from '../../contract/management.ts'
import { brokerInfoHandlers } from './admin/broker-info.ts'
import { addCatalogueHandlers } from './admin/catalogue-requests.ts'
import { coldReadHandlers } from './admin/cold-read-requests.ts'
import { brokerConfigHandlers } from './admin/config-requests.ts'
import { groupHandlers } from './admin/groups.ts'
import { importHandlers } from './admin/import-requests.ts'
import { messageHandlers } from './admin/messages.ts'
import { pendingHandlers } from './admin/pending-requests.ts'
import { consumeProgressHandlers } from './admin/progress-requests.ts'
import { reportHandlers } from './admin/report-requests.ts'
import { topicHandlers } from './admin/topics.ts'
import { assignmentHandlers } from './clients/assignments.ts'
import { ClientChannels } from './clients/client-channels.ts'
import { clientHandlers } from './clients/clients.ts'
import { connectionHandlers } from './clients/connections.ts'
import { peerHandlers } from './clients/peer-requests.ts'
import { readableQueuesOf } from './clients/topic-queues.ts'
import { batchAckHandlers, popAckHandlers } from './consume/ack-requests.ts'
import { lockHandlers } from './consume/locks.ts'
import { NewGroupStartOffsets } from './consume/new-group-start-offsets.ts'
import { consumerOffsetHandlers, queueOffsetHandlers } from './consume/offsets.ts'
import { PendingEndOffsets } from './consume/pending-end-offsets.ts'
import { popHandlers } from './consume/pop.ts'
import { popNotificationHandlers } from './consume/pop-polling.ts'
import { popQueryHandlers } from './consume/pop-queries.ts'
import { pullHandlers } from './consume/pull.ts'
import { retryHandlers } from './consume/retry.ts'
import { catalogueGate } from './guard/catalogue-gate.ts'
import type { SenderPermissions } from './guard/sender-permissions.ts'
import { SlaveGuard } from './guard/slave-guard.ts'
import { GuardedDispatcher, type GuardParts } from './guarded-dispatcher.ts'
import { liteHandlers } from './lite/lite-requests.ts'
import type { MemberPort } from './member/member-port.ts'
import { endTransactionHandlers, transactionHandlers } from './send/end-transaction.ts'
import { recallHandlers } from './send/recall.ts'
import { replyHandlers } from './send/replies.ts'
import { sendHandlers } from './send/send.ts'
import { SendResponseWriter, sendErrorFields } from './send/send-responses.ts'
import { StaticTopics } from './static-topics/static-topics.ts'

/** The request codes of sends. Their error responses have additional fields. */
const SEND_CODES = [
  ...[RequestCode.SEND_MESSAGE, RequestCode.SEND_MESSAGE_V2, RequestCode.SEND_BATCH_MESSAGE],
  ...[RequestCode.SEND_REPLY_MESSAGE, RequestCode.SEND_REPLY_MESSAGE_V2],
]

/** Dependencies of the gateway. */
export interface RocketmqGatewayParts {
  readonly turn: Turn
  readonly config: BrokerConfigPort
  /** Limits on connections and their memory, shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  readonly cluster: Cluster
  readonly guard: GuardParts
  /** Returns fields of the extended runtime info, such as those about gRPC. Default: none. */
  readonly extendedFacts?: () => Readonly<Record<string, string>>
  /** Returns what uses the disk space, as far as the sender may see it. Default: `SpaceHolders.text`. */
  readonly holdersFor?: (request: Request) => string
  /** Returns which destinations and clients of the modules the sender may see. Default: none. */
  readonly visibilityOf?: (request: Request) => Visibility
  /** Set at a Raft member, where this port owns the connections and passes their requests to the gateway. */
  readonly memberPort?: MemberPort | undefined
}

/** The RocketMQ gateway of a broker: handles the remoting protocol on the main port and the VIP port. */
export class RocketmqGateway implements Gateway {
  readonly channels: ClientChannels
  readonly #broker: Broker
  readonly #dispatcher: GuardedDispatcher
  readonly #server: RemotingServer
  readonly #cluster: Cluster
  readonly #staticTopics: StaticTopics
  readonly #memberPort: MemberPort | undefined

  constructor(broker: Broker, parts: RocketmqGatewayParts) {
    const { turn, budget, cluster } = parts
    this.#broker = broker
    this.#cluster = cluster
    const { clock, net, log } = broker.host
    const { declarationOf } = parts.guard.requests
    this.#dispatcher = new GuardedDispatcher({
      ...parts.guard,
      clusterName: broker.settings.brokerClusterName,
      topicOfRecord: (physicalOffset) => broker.messages.topicAt(physicalOffset),
      isHidden: (permit, physicalOffset) => {
        const record = broker.store.recordAt(physicalOffset)
        return record !== undefined && isHiddenCopy(broker.retryOwners, permit, record)
      },
      exists: ({ name, type }) => (type === 'Topic' ? broker.topics : broker.groups).get(name) !== undefined,
    })
    if (broker.role.isSlave && !parts.memberPort)
      this.#dispatcher.role = new SlaveGuard(broker, declarationOf)
    this.#dispatcher.gate = catalogueGate(cluster.clearance, parts.guard.access.authority, declarationOf)
    this.#dispatcher.longRequests = broker.longRequests
    this.#server = new RemotingServer({
      clock,
      net,
      log,
      turn,
      dispatcher: this.#dispatcher,
      budget,
      onClosed: ({ id }) => broker.lifecycle.connectionClosed(id),
    })
    this.channels = new ClientChannels(parts.memberPort?.server.connections ?? this.#server.connections)
    const { client, placements, registration } = cluster
    this.#staticTopics = new StaticTopics(broker, { client, placements, dispatcher: this.#dispatcher })
    registration.onAnnounce = () => this.#staticTopics.start()
    this.#addHandlers(parts)
    this.#memberPort = parts.memberPort
    this.#memberPort?.opened({
      access: parts.guard.access,
      requests: this.#dispatcher,
      connectionClosed: (id) => broker.lifecycle.connectionClosed(id),
    })
    if (!this.#memberPort) this.#server.startIdleChecks()
  }

  /**
   * Adds handlers for more request codes.
   * @throws MqError internal if a code already has a handler
   */
  add(family: HandlersByCode): void {
    this.#dispatcher.add(family)
  }

  /** Request codes that have a handler. */
  get codes(): number[] {
    return this.#dispatcher.codes
  }

  get senders(): SenderPermissions {
    return this.#dispatcher.senders
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  /** Completes waiting requests and closes all connections. */
  async drain(): Promise<void> {
    this.#staticTopics.stop()
    this.#dispatcher.isShuttingDown = true
    this.#broker.lifecycle.refuseWaiting()
    await this.#server.close()
  }

  abort(): void {
    this.#staticTopics.stop()
    this.#memberPort?.brokerClosing()
    for (const connection of this.#server.connections.values()) connection.destroy()
    this.#dispatcher.isShuttingDown = true
    if (!this.#memberPort) void this.#server.close()
  }

  #addHandlers({
    budget,
    config,
    extendedFacts,
    holdersFor,
    visibilityOf = () => NOTHING_VISIBLE,
  }: RocketmqGatewayParts): void {
    const dispatcher = this.#dispatcher
    const { senders } = dispatcher
    const broker = this.#broker
    const { calls, placements, registration } = this.#cluster
    const fields = sendErrorFields(broker)
    dispatcher.errorFields = {
      ...Object.fromEntries(SEND_CODES.map((code) => [code, fields])),
      [RequestCode.RECALL_MESSAGE]: { MSG_REGION: broker.settings.regionId },
    }
    const writer = new SendResponseWriter(broker)
    dispatcher.addFast(sendHandlers(broker, writer, dispatcher))
    dispatcher.addFast(pullHandlers(broker, this.#staticTopics, senders))
    dispatcher.addFast(endTransactionHandlers(broker))
    dispatcher.addFast(popHandlers(broker, senders))
    dispatcher.addFast(popNotificationHandlers(broker, senders))
    dispatcher.addFast(popAckHandlers(broker))
    const ends = new PendingEndOffsets(broker.host.clock)
    const starts = new NewGroupStartOffsets(broker, ends)
    dispatcher.addFast(consumerOffsetHandlers(broker, starts, this.#staticTopics))
    addCatalogueHandlers(dispatcher, this.#cluster, config)
    for (const family of [
      queueOffsetHandlers(broker, ends, this.#staticTopics),
      clientHandlers(broker, this.channels, starts, senders),
      lockHandlers(broker),
      liteHandlers(broker, this.channels, senders),
      batchAckHandlers(broker),
      popQueryHandlers(broker, senders),
      assignmentHandlers(broker, { queuesOf: (topic) => readableQueuesOf(broker, placements, topic) }),
      peerHandlers(calls),
      topicHandlers(broker, senders),
      groupHandlers(broker, senders),
      connectionHandlers(broker, this.channels, budget, visibilityOf),
      consumeProgressHandlers(broker, this.channels, senders),
      reportHandlers(broker, senders, visibilityOf),
      brokerInfoHandlers(
        broker,
        registration.claim,
        () => registration.groupBefore,
        extendedFacts,
        holdersFor,
      ),
      registration.claim.handlers(),
      brokerConfigHandlers(config, broker),
      coldReadHandlers(broker, config),
      messageHandlers(broker, senders),
      importHandlers(broker, senders),
      pendingHandlers(broker, senders, visibilityOf),
      retryHandlers(broker),
      recallHandlers(broker),
      transactionHandlers(broker),
      replyHandlers(broker, this.channels, writer),
    ]) {
      dispatcher.add(family)
    }
  }
}
