import type { Steps } from '../../../../base/steps.ts'
import { JsonFields, readText } from '../../../../protocol/json/json-fields.ts'

/** In the order of their numbers in gRPC. */
export const liteActions = ['PARTIAL_ADD', 'PARTIAL_REMOVE', 'COMPLETE_ADD', 'COMPLETE_REMOVE'] as const

const startTypes = ['POLICY', 'OFFSET', 'TAIL_N', 'TIMESTAMP'] as const

/** Values of the type POLICY. All others keep the offset of the group. */
export const StartPolicy = { MIN: 1, MAX: 2 } as const

/** Where a group continues in a lite topic (RocketMQ's OffsetOption). */
export interface LiteStart {
  readonly type: (typeof startTypes)[number]
  readonly value: number
}

/** A change of the lite topics of one client (RocketMQ's LiteSubscriptionDTO). */
export interface LiteSubscription {
  readonly action: (typeof liteActions)[number]
  readonly clientId: string
  readonly group: string
  /** The parent. */
  readonly topic: string
  readonly names: readonly string[]
  /** For PARTIAL_ADD. */
  readonly start?: LiteStart | undefined
}

/**
 * Decodes the body of LITE_SUBSCRIPTION_CTL.
 * @throws MqError badBody
 */
export function* readingLiteSubscriptions(body: Buffer): Steps<LiteSubscription[]> {
  const fields = yield* JsonFields.readingBody(body, 'lite subscriptions')
  return yield* fields.readingLargeObjects('subscriptionSet', readingOne)
}

function* readingOne(fields: JsonFields): Steps<LiteSubscription> {
  const start = fields.optionalObject('offsetOption')
  return {
    action: fields.word('action', liteActions),
    clientId: fields.text('clientId'),
    group: fields.text('group'),
    topic: fields.text('topic'),
    names: yield* fields.readingList('liteTopicSet', readText),
    start: start && { type: start.word('type', startTypes), value: start.integer('value', 0) },
  }
}
