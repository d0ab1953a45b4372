import {
  ExpressionType,
  type SubscriptionData,
  sqlSubscription,
  tagSubscription,
} from '../../../../protocol/model/subscription-data.ts'
import { parseTagExpression } from '../../../../protocol/model/tag-expression.ts'
import { type FilterExpression, FilterType } from '../codec/generated/definition.ts'

export function expressionTypeOf(filter: FilterExpression | undefined): string {
  return filter?.type === FilterType.SQL ? ExpressionType.SQL92 : ExpressionType.TAG
}

/** Converts a gRPC filter expression to a RocketMQ subscription. @throws MqError subscriptionParseFailed */
export function subscriptionOf(
  topic: string,
  filter: FilterExpression | undefined,
  version: bigint,
): SubscriptionData {
  if (filter?.type === FilterType.SQL) return sqlSubscription(topic, filter.expression, version)
  return tagSubscription(topic, parseTagExpression(filter?.expression), version)
}
