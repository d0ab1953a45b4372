import type { MessageRequestMode } from '../protocol/body/message-request-mode.ts'

/** Settings for pop consumers. The names are RocketMQ's. */
export interface PopSettings {
  /** Percentage of pops that read the retry topic first. */
  readonly popFromRetryProbability: number
  /** Percentage of priority pops that read the retry topic first. */
  readonly popFromRetryProbabilityForPriority: number
  /** Whether a higher number is a higher priority. */
  readonly priorityOrderAsc: boolean
  /** Whether pop retry topics use RocketMQ's version 2 names, `%RETRY%group+topic`. */
  readonly enableRetryTopicV2: boolean
  /** Whether pop retry topics with version 1 names (`%RETRY%group_topic`) are still read when version 2 is on. */
  readonly retrieveMessageFromPopRetryTopicV1: boolean
  /** Whether consumers get the retry topic's name for its messages, instead of the original topic. */
  readonly popResponseReturnActualRetryTopic: boolean
  /** Whether a new group begins at the first message instead of the end if that message is still in memory. */
  readonly initPopOffsetByCheckMsgInMem: boolean
  /** Whether pops skip a queue while the group has too many unacknowledged messages of it. */
  readonly enablePopMessageThreshold: boolean
  /** Maximum number of unacknowledged messages per group and queue, if `enablePopMessageThreshold` is on. */
  readonly popInflightMessageThreshold: number
  /** Maximum number of waiting pops per group and queue. */
  readonly popPollingSize: number
  /** Maximum number of waiting pops of the broker. */
  readonly maxPopPollingSize: number
  /**
   * Whether the broker assigns a share of the queues to each client that requests its assignment,
   * instead of all queues.
   */
  readonly serverLoadBalancerEnable: boolean
  /** Request mode (pull or pop) of groups without a setting of their own. */
  readonly defaultMessageRequestMode: MessageRequestMode
  /** Number of clients that share a queue in pop mode; less than 1: all. */
  readonly defaultPopShareQueueNum: number
}
