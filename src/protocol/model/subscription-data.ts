import { runToEnd, type Steps } from '../../base/steps.ts'
import type { FastJson } from '../json/fastjson.ts'
import { type JsonFields, readInteger, readText } from '../json/json-fields.ts'
import { SUBSCRIBE_ALL, type TagExpression } from './tag-expression.ts'

/** Type of a filter expression. Other types sent by clients are stored, and rejected when they are used. */
export const ExpressionType = { TAG: 'TAG', SQL92: 'SQL92' } as const

/** Subscription of a consumer to one topic. */
export interface SubscriptionData {
  readonly topic: string
  readonly subString: string
  readonly tagsSet: readonly string[]
  /** Java hash codes of the tags. */
  readonly codeSet: readonly number[]
  /** Creation time, in ms from Java clients and in ns from Go clients. Only for comparison. */
  readonly subVersion: bigint
  readonly expressionType: string
  readonly classFilterMode: boolean
}

/** Creates a subscription with a filter by tag. */
export function tagSubscription(
  topic: string,
  expression: TagExpression,
  subVersion: bigint,
): SubscriptionData {
  return {
    topic,
    subString: expression.subString,
    tagsSet: [...expression.tags],
    codeSet: [...expression.codes],
    subVersion,
    expressionType: ExpressionType.TAG,
    classFilterMode: false,
  }
}

/** Creates a subscription with an SQL92 filter. */
export function sqlSubscription(topic: string, expression: string, subVersion: bigint): SubscriptionData {
  return {
    topic,
    subString: expression,
    tagsSet: [],
    codeSet: [],
    subVersion,
    expressionType: ExpressionType.SQL92,
    classFilterMode: false,
  }
}

/** Converts the subscription to JSON, with the keys in fastjson's order. */
export function subscriptionDataJson(subscription: SubscriptionData): FastJson {
  return {
    classFilterMode: subscription.classFilterMode,
    codeSet: subscription.codeSet,
    expressionType: subscription.expressionType,
    subString: subscription.subString,
    subVersion: subscription.subVersion,
    tagsSet: subscription.tagsSet,
    topic: subscription.topic,
  }
}

/**
 * Reads a subscription.
 * @throws MqError badBody if a field is missing or has the wrong type
 */
export function readSubscriptionData(fields: JsonFields): SubscriptionData {
  return runToEnd(readSubscriptionDataInSteps(fields))
}

/** Reads a subscription from JSON, in steps that can be paused. */
export function* readSubscriptionDataInSteps(fields: JsonFields): Steps<SubscriptionData> {
  return {
    topic: fields.text('topic'),
    subString: fields.text('subString', SUBSCRIBE_ALL),
    tagsSet: yield* fields.listInSteps('tagsSet', readText),
    codeSet: yield* fields.listInSteps('codeSet', readInteger),
    subVersion: fields.int64('subVersion', 0n),
    expressionType: fields.text('expressionType', ExpressionType.TAG),
    classFilterMode: fields.flag('classFilterMode', false),
  }
}
