import type { HeapEstimators } from '../../../base/heap-budget.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import type { InFlightFeature, InFlightMessages } from '../../../broker/topics/offsets/in-flight-messages.ts'
import { delayDiversion } from './delay/delay-diversion.ts'
import { DelaySchedule } from './delay/delay-schedule.ts'
import { ConsumerFilters } from './filter/consumer-filters.ts'
import { FilterBudget } from './filter/filter-budget.ts'
import { FilterSelection } from './filter/filter-selection.ts'
import { ClientUpkeep } from './groups/client-upkeep.ts'
import { GroupMembers } from './groups/group-members.ts'
import { LiteTopics } from './lite/lite-topics.ts'
import { OffsetCommitGuard } from './locks/offset-commit-guard.ts'
import { PreviousLockHolders } from './locks/previous-lock-holders.ts'
import { QueueLocks } from './locks/queue-locks.ts'
import { MessageRequestModes } from './pop/message-request-modes.ts'
import type { HeldMessage, PopAcks } from './pop/pop-acks.ts'
import { PopNotifications } from './pop/pop-notifications.ts'
import { PopRequests } from './pop/pop-requests.ts'
import { PopService } from './pop/pop-service.ts'
import { redriveDiversion } from './pop/redrive-diversion.ts'
import { MessagePuller } from './pull/message-puller.ts'
import { Pulls } from './pull/pulls.ts'
import { MessageRetry } from './retry/message-retry.ts'
import { BatchSender } from './send/batch-sender.ts'
import { MessageRecall } from './send/message-recall.ts'
import { Sends } from './send/sends.ts'
import { transactionDiversion } from './transaction/transaction-diversion.ts'
import { Transactions } from './transaction/transactions.ts'

/** RocketMQ's messaging features in a broker: pulls, pops, retries, delay levels, transactions, locks, lite topics. */
export class RocketmqModel implements InFlightFeature {
  readonly locks: QueueLocks
  readonly previousHolders = new PreviousLockHolders()
  readonly commitGuard: OffsetCommitGuard
  readonly consumerFilters: ConsumerFilters
  readonly filters: FilterSelection
  readonly delays: DelaySchedule
  readonly recalls: MessageRecall
  readonly retry: MessageRetry
  readonly transactions: Transactions
  readonly batches: BatchSender
  readonly sends: Sends
  readonly lite: LiteTopics
  readonly puller: MessagePuller
  readonly pulls: Pulls
  readonly members: GroupMembers
  readonly pops: PopService
  readonly popRequests: PopRequests
  readonly popNotifications: PopNotifications
  readonly requestModes: MessageRequestModes
  readonly inFlight: InFlightMessages
  readonly estimates: HeapEstimators = { consumers: () => this.locks.memoryBytes }
  readonly #broker: Broker

  constructor(broker: Broker) {
    const { clock, definitions, host, log, role, settings, store, topics } = broker
    const filterBudget = new FilterBudget(clock)
    const isMasterUp = (): boolean => broker.replication?.isMasterUp ?? false
    // Each component gets the broker core and all earlier components, and declares which of them it uses.
    const parts = () => ({ ...broker, ...this, filterBudget, isMasterUp })
    const sparseLog = new RateLimitedLog(log, clock)
    this.#broker = broker
    this.locks = new QueueLocks(broker.memory)
    this.commitGuard = new OffsetCommitGuard(parts())
    this.consumerFilters = new ConsumerFilters(clock, role)
    this.filters = new FilterSelection(settings, this.consumerFilters)
    this.delays = new DelaySchedule(parts())
    this.recalls = new MessageRecall(parts())
    this.retry = new MessageRetry({ ...parts(), random: host.random.fork('retry') })
    this.transactions = new Transactions(parts())
    this.batches = new BatchSender(parts())
    this.sends = new Sends(parts())
    this.lite = new LiteTopics({ ...parts(), log: sparseLog, engine: broker.queues })
    this.puller = new MessagePuller({ ...parts(), log: sparseLog })
    this.pulls = new Pulls({ ...parts(), log: sparseLog })
    this.members = new GroupMembers({ ...parts(), log: sparseLog })
    this.pops = new PopService({ ...parts(), random: host.random.fork('pop') })
    this.popRequests = new PopRequests({ ...parts(), log: sparseLog })
    this.popNotifications = new PopNotifications(parts())
    const hasTopic = (name: string): boolean => definitions.topic(name).config !== undefined
    this.requestModes = new MessageRequestModes({ ...parts(), hasTopic })
    this.inFlight = poppedMessages(this.pops, this.requestModes)

    broker.sender.lights = this.lite.index
    // Divert transactions before delays: an uncommitted message's delay begins only at the commit.
    broker.sender.addDiverters(
      this.retry.divert,
      redriveDiversion({
        ...parts(),
        hasPopped: (group, topic) => this.pops.hasPopped(group, topic),
        isLite: (group, topic) => this.lite.isBound(group, topic),
      }),
      transactionDiversion(settings, topics, this.transactions),
      delayDiversion(store, topics),
    )
    // The order of these features is fixed; test/feature-order.test.ts explains why.
    broker.addBefore(broker.timers, this.delays)
    broker.addBefore(broker.dedup, this.transactions)
    broker.addBefore(broker.lateReaders, this.consumerFilters, this.pulls, this.pops, this.popRequests)
    broker.addBefore(broker.lateReaders, this.popNotifications, this.requestModes, new ClientUpkeep(parts()))
    broker.addBefore(broker.history, this.lite)
  }

  /** Returns the component that handles acks and invisible times for a popped message. */
  acksOf({ topic }: HeldMessage): Pick<PopAcks, 'ack' | 'changeInvisible' | 'renew' | 'visibleMs'> {
    return this.lite.index.has(topic) ? this.lite.flights : this.pops.acks
  }

  /** Moves a popped message to its group's dead letters, and acknowledges it. */
  deadLetter(message: HeldMessage): Promise<void> {
    return (this.lite.index.has(message.topic) ? this.lite.flights : this.pops.deadLetters).move(message)
  }

  forgetDeleted(): void {
    const { clients, groups, topics } = this.#broker
    this.consumerFilters.expire(
      (group, topic) => groups.get(group) !== undefined && topics.get(topic) !== undefined,
      (group) => clients.consumerGroup(group) !== undefined,
    )
  }

  /** Reports the delivered offset and the end offset of each delay level that was ever used. */
  runtimeInfo(): (readonly [string, string])[] {
    return [...this.delays.progress()]
      .filter(([, { end }]) => end > 0)
      .map(([level, { next, end }]) => [`scheduleMessageOffset_${level}`, `${next},${end}`] as const)
  }
}

export const rocketmqModel: FeatureFactory<RocketmqModel> = {
  name: 'rocketmq',
  create: (broker) => new RocketmqModel(broker),
}

function poppedMessages(pops: PopService, modes: MessageRequestModes): InFlightMessages {
  return {
    isPopping: (group, topic) => modes.of(topic, group).mode === 'POP',
    hasPopped: (group, topic) => pops.hasPopped(group, topic),
    heldCount: (offsets, queueId) => pops.heldCount(offsets, queueId),
    orderedCount: (group, { queueId, topic }, nowMs) =>
      pops.order.heldCount({ topic, queueId, group }, nowMs),
    heldSinceMs: (offsets, queueId) => pops.heldSinceMs(offsets, queueId),
    forEachHeld: (offsets, queueId, add) => pops.forEachHeld(offsets, queueId, add),
    isNeededByOthers: (retryTopic, owner) => pops.retries.isNeededByOthers(retryTopic, owner),
    drop: (owner) => pops.retries.drop(owner),
  }
}
