import { runToEnd, type Steps } from '../../base/steps.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
import {
  readSubscriptionDataInSteps,
  type SubscriptionData,
  subscriptionDataJson,
} from '../model/subscription-data.ts'

/** Asks the broker whether it can evaluate a filter expression other than tags: the body of CHECK_CLIENT_CONFIG. */
export interface ClientConfigCheck {
  readonly clientId: string
  readonly group: string
  readonly subscriptionData: SubscriptionData
  readonly namespace?: string
}

/** Encodes the body of CHECK_CLIENT_CONFIG. */
export function encodeClientConfigCheck(check: ClientConfigCheck): Buffer {
  const { clientId, group, namespace } = check
  return fastJsonBytes({
    clientId,
    group,
    namespace,
    subscriptionData: subscriptionDataJson(check.subscriptionData),
  })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeClientConfigCheck(body: Buffer): ClientConfigCheck {
  return runToEnd(decodeClientConfigCheckInSteps(body))
}

/** Like `decodeClientConfigCheck`, in steps. */
export function* decodeClientConfigCheckInSteps(body: Buffer): Steps<ClientConfigCheck> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'client config check')
  const namespace = fields.optionalText('namespace')
  return {
    clientId: fields.text('clientId'),
    group: fields.text('group'),
    subscriptionData: yield* readSubscriptionDataInSteps(fields.object('subscriptionData')),
    ...(namespace === undefined ? {} : { namespace }),
  }
}
