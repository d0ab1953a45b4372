import type { Steps } from '../../../../base/steps.ts'
import { JsonFields, readText } from '../../../../protocol/json/json-fields.ts'

/** The subscription actions, indexed by their gRPC enum numbers. */
export const liteActions = ['PARTIAL_ADD', 'PARTIAL_REMOVE', 'COMPLETE_ADD', 'COMPLETE_REMOVE'] as const

const startTypes = ['POLICY', 'OFFSET', 'TAIL_N', 'TIMESTAMP'] as const

/** Start positions of the type POLICY. Any other value keeps the group's offset. */
export const StartPolicy = { MIN: 1, MAX: 2 } as const

/** Where a group starts in a lite topic (RocketMQ's OffsetOption). */
export interface LiteStart {
  readonly type: (typeof startTypes)[number]
  readonly value: number
}

/** A change of the lite topics of one client (RocketMQ's LiteSubscriptionDTO). */
export interface LiteSubscription {
  readonly action: (typeof liteActions)[number]
  readonly clientId: string
  readonly group: string
  /** The parent topic. */
  readonly topic: string
  readonly names: readonly string[]
  /** Where to start consuming; only for PARTIAL_ADD. */
  readonly start?: LiteStart | undefined
}

/**
 * Decodes the body of LITE_SUBSCRIPTION_CTL.
 * @throws MqError badBody
 */
export function* readingLiteSubscriptions(body: Buffer): Steps<LiteSubscription[]> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'lite subscriptions')
  return yield* fields.largeObjectsInSteps('subscriptionSet', readingSubscription)
}

function* readingSubscription(fields: JsonFields): Steps<LiteSubscription> {
  const start = fields.optionalObject('offsetOption')
  return {
    action: fields.word('action', liteActions),
    clientId: fields.text('clientId'),
    group: fields.text('group'),
    topic: fields.text('topic'),
    names: yield* fields.listInSteps('liteTopicSet', readText),
    start: start && { type: start.word('type', startTypes), value: start.integer('value', 0) },
  }
}
