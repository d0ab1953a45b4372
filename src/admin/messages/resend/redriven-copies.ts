import { ClientError } from '../../../client/client-error.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { retryTopicOf } from '../../../protocol/model/names.ts'
import { retryTopicsOf } from '../../../protocol/model/retry-owner.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { isOutage } from '../../cluster/failover.ts'
import { findCopy } from './resend.ts'

/** Where a dead letter can be redriven: `retry` reaches only its group, `origin` all groups of its original topic. */
export const redriveTargets = ['retry', 'origin'] as const

export type RedriveTarget = (typeof redriveTargets)[number]

/** The topic that a dead letter was originally sent to. Undefined if the message does not record it. */
export function originTopicOf({ properties }: MessageExt): string | undefined {
  return properties.get(PropertyName.RETRY_TOPIC) ?? properties.get(PropertyName.DLQ_ORIGIN_TOPIC)
}

/** The topic to redrive a dead letter to. Undefined if it cannot be sent to this target. */
export function targetTopicOf(message: MessageExt, group: string, target: RedriveTarget): string | undefined {
  return target === 'retry' ? retryTopicOf(group) : originTopicOf(message)
}

/** Finds the copies that earlier redrives made of a group's dead letters. May miss copies sent after its first call. */
export class RedrivenCopies {
  readonly #cluster: Cluster
  readonly #group: string
  /** Caches the pop retry topics, by broker address and original topic. */
  readonly #popTopics = new Map<string, Promise<string[]>>()

  constructor(cluster: Cluster, group: string) {
    this.#cluster = cluster
    this.#group = group
  }

  /** Whether a dead letter has already been redriven to this target. */
  async has(
    { address, message }: { readonly address: string; readonly message: MessageExt },
    target: RedriveTarget,
  ): Promise<boolean> {
    const [group, origin] = [this.#group, originTopicOf(message)]
    const topic = targetTopicOf(message, group, target)
    if (topic !== undefined && (await findCopy(this.#cluster, message, { address, topic }))) return true
    if (target === 'origin' || origin === undefined) return false
    for (const name of await this.#popTopicsOf(address, origin))
      if (await findCopy(this.#cluster, message, { address, topic: name, group })) return true
    return false
  }

  /** Returns the group's non-empty pop retry topics, where TernMQ stores redriven copies if the group uses pop. */
  #popTopicsOf(address: string, origin: string): Promise<string[]> {
    const key = `${address} ${origin}`
    const names = retryTopicsOf({ group: this.#group, topic: origin })
    const found =
      this.#popTopics.get(key) ??
      Promise.all(names.map((name) => this.#hasHadMessages(address, name))).then((used) =>
        names.filter((_, at) => used[at]),
      )
    this.#popTopics.set(key, found)
    return found
  }

  async #hasHadMessages(address: string, topic: string): Promise<boolean> {
    try {
      const fields = { topic, queueId: 0, consumerGroup: this.#group }
      return (
        Number((await this.#cluster.broker(address, RequestCode.GET_MAX_OFFSET, fields)).extFields.offset) > 0
      )
    } catch (error) {
      // Ignore refusals, because a redrive for a pull group needs no right to the pop retry topics.
      if (error instanceof ClientError && error.responseCode !== undefined && !isOutage(error)) return false
      throw error
    }
  }
}
