/** Delay level of the first retry. Each further retry waits one level longer (docs/protocol/semantics.md#retries). */
const FIRST_RETRY_LEVEL = 3

/** The retry counts and requested delay of a message that a consumer sends back. */
export interface SendBackCounts {
  /** Retries so far. */
  readonly reconsumeTimes: number
  /** Retries after which the message becomes a dead letter. */
  readonly reconsumeTimesMax: number
  /** Delay level of the retry; 0: the broker chooses; negative: no retry, the message becomes a dead letter. */
  readonly delayLevel: number
}

/** Whether a failed message is retried or dead-lettered, and with which delay. */
export interface RetryDecision {
  readonly isDead: boolean
  /** Delay level of the copy. A value above the highest level counts as the highest. Unused for dead letters. */
  readonly level: number
  readonly reconsumeTimes: number
}

/**
 * Decides between a retry and the dead letters for a message that a consumer sends back (RocketMQ's
 * AbstractSendMessageProcessor.consumerSendMsgBack; docs/protocol/semantics.md#retries).
 */
export function decideRetry({
  reconsumeTimes,
  reconsumeTimesMax,
  delayLevel,
}: SendBackCounts): RetryDecision {
  return {
    isDead: delayLevel < 0 || reconsumeTimes >= reconsumeTimesMax,
    level: delayLevel > 0 ? delayLevel : FIRST_RETRY_LEVEL + reconsumeTimes,
    reconsumeTimes: reconsumeTimes + 1,
  }
}
