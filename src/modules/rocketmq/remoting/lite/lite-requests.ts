import {
  asChange,
  asQuery,
  asTraffic,
  type RequestDeclarations,
} from '../../../../auth/requests/declaration.ts'
import { both, onCluster, onGroup, onTopic, READ_ACTIONS } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HandlersByCode, Request, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { liteRulesOf } from '../../../../protocol/model/lite-attributes.ts'
import { LiteError } from '../../../../protocol/model/lite-names.ts'
import { readingLiteSubscriptions } from '../../model/lite/lite-subscription.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { ClientChannels } from '../clients/client-channels.ts'
import { liteSubscriptionAccesses } from '../guard/body-rights.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'

export const liteRequests = {
  LITE_SUBSCRIPTION_CTL: asTraffic({ ofBody: liteSubscriptionAccesses }),
  GET_BROKER_LITE_INFO: asQuery(onCluster('Get')),
  GET_PARENT_TOPIC_INFO: asQuery(onTopic('topic', ...READ_ACTIONS)),
  GET_LITE_TOPIC_INFO: asQuery(onTopic('parentTopic', ...READ_ACTIONS)),
  GET_LITE_CLIENT_INFO: asQuery(
    both(onTopic('parentTopic', ...READ_ACTIONS), onGroup('group', ...READ_ACTIONS)),
  ),
  GET_LITE_GROUP_INFO: asQuery(onGroup('group', ...READ_ACTIONS)),
  TRIGGER_LITE_DISPATCH: asChange(onGroup('group', 'Sub', 'Update')),
} satisfies RequestDeclarations

/** Handles lite topic subscriptions, and the admin tools' reports on lite topics (docs/protocol/requests.md). */
export function liteHandlers(
  broker: Broker,
  channels: ClientChannels,
  senders: SenderPermissions,
): HandlersByCode {
  const { reports, subscriptions } = broker.feature(rocketmqModel).lite
  const shownGroups = (request: Request) => senders.visibleInReports(request)?.hasGroup ?? (() => true)
  return {
    [RequestCode.LITE_SUBSCRIPTION_CTL]: (request) => subscribe(broker, channels, request),
    [RequestCode.GET_BROKER_LITE_INFO]: () => responseOf(reports.broker()),
    [RequestCode.GET_PARENT_TOPIC_INFO]: (request) =>
      responseOf(reports.parentReport(request.text('topic'), shownGroups(request))),
    [RequestCode.GET_LITE_TOPIC_INFO]: (request) =>
      responseOf(reports.topic(request.text('parentTopic'), request.text('liteTopic'), shownGroups(request))),
    [RequestCode.GET_LITE_CLIENT_INFO]: (request) => {
      const [parent, group] = [request.text('parentTopic'), request.text('group')]
      return responseOf(
        reports.client(parent, group, request.text('clientId'), request.optionalInteger('maxCount', 1000)),
      )
    },
    [RequestCode.GET_LITE_GROUP_INFO]: (request) => {
      const [group, liteTopic] = [request.text('group'), request.optionalText('liteTopic')]
      const { parent } = liteRulesOf(broker.groups.get(group))
      if (parent !== undefined && !senders.readableTopics(request)(parent))
        throw new MqError(
          'noPermission',
          `the lite topics of group ${group} require Get or Sub on topic ${parent}`,
        )
      return (
        liteTopic ? reports.lag(group, liteTopic) : reports.lags(group, request.optionalInteger('topK', 20))
      ).then(responseOf)
    },
    [RequestCode.TRIGGER_LITE_DISPATCH]: (request) => {
      subscriptions.dispatch(request.text('group'), request.optionalText('clientId'))
      return {}
    },
  }
}

async function subscribe(broker: Broker, channels: ClientChannels, request: Request): Promise<Response> {
  const { longRequests } = broker
  const { lite } = broker.feature(rocketmqModel)
  const { id } = request.peer
  try {
    for (const change of await longRequests.run(request, readingLiteSubscriptions(request.body))) {
      const { clientId, group: consumerGroup } = change
      await lite.subscriptions.change(change, (liteTopic) =>
        channels.sendOneway(id, {
          code: RequestCode.NOTIFY_UNSUBSCRIBE_LITE,
          extFields: { liteTopic, consumerGroup, clientId },
        }),
      )
    }
    return {}
  } catch (error) {
    if (!(error instanceof LiteError && error.reason === 'quota')) throw error
    return { code: ResponseCode.LITE_SUBSCRIPTION_QUOTA_EXCEEDED, remark: error.message }
  }
}

function responseOf(report: FastJsonObject): Response {
  return { body: fastJsonBytes(report) }
}
