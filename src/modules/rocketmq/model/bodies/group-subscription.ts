import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import {
  readSubscriptionData,
  type SubscriptionData,
  subscriptionDataJson,
} from '../../../../protocol/model/subscription-data.ts'

/** Subscription of a group to a topic: the body of the response to QUERY_SUBSCRIPTION_BY_CONSUMER. */
export interface GroupSubscription {
  readonly group: string
  readonly topic: string
  /** Missing if no client of the group is connected. */
  readonly subscriptionData?: SubscriptionData
}

/** Encodes the response to QUERY_SUBSCRIPTION_BY_CONSUMER. */
export function encodeGroupSubscription({ group, subscriptionData, topic }: GroupSubscription): Buffer {
  return fastJsonBytes({
    group,
    subscriptionData: subscriptionData && subscriptionDataJson(subscriptionData),
    topic,
  })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeGroupSubscription(body: Buffer): GroupSubscription {
  const fields = JsonFields.ofBody(body, 'group subscription')
  const subscription = fields.optionalObject('subscriptionData')
  return {
    group: fields.text('group'),
    topic: fields.text('topic'),
    ...(subscription === undefined ? {} : { subscriptionData: readSubscriptionData(subscription) }),
  }
}

/** Whether a group may read a topic: the body of the response to UPDATE_AND_GET_GROUP_FORBIDDEN. */
export interface GroupForbidden {
  readonly group: string
  readonly topic: string
  readonly readable: boolean
}

/** Encodes the response to UPDATE_AND_GET_GROUP_FORBIDDEN. */
export function encodeGroupForbidden({ group, readable, topic }: GroupForbidden): Buffer {
  return fastJsonBytes({ group, readable, topic })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeGroupForbidden(body: Buffer): GroupForbidden {
  const fields = JsonFields.ofBody(body, 'group forbidden')
  return { group: fields.text('group'), topic: fields.text('topic'), readable: fields.flag('readable', true) }
}
