import { asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onConsumed } from '../../../../auth/requests/rights.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { PullSysFlag } from '../../../../protocol/message/sys-flag.ts'
import type { FastHandler } from '../../../../remoting/request-dispatcher.ts'
import type { PullRequest } from '../../model/pull/message-puller.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { lightPullResponse } from '../reply/light-pull-response.ts'
import { PullResponse } from '../reply/pull-response.ts'
import type { StaticTopics } from '../static-topics/static-topics.ts'

const INT32_MAX = 2_147_483_647

export const pullRequests = {
  PULL_MESSAGE: asTraffic(onConsumed('Sub'), {
    atSlave: 'read',
    atMember: 'poll',
    quota: 'pull',
    isLongPoll: true,
  }),
  LITE_PULL_MESSAGE: asTraffic(onConsumed('Sub'), {
    atSlave: 'read',
    atMember: 'poll',
    quota: 'pull',
    isLongPoll: true,
  }),
} satisfies RequestDeclarations

/** Handles PULL_MESSAGE and LITE_PULL_MESSAGE (docs/protocol/requests.md#pull). */
export function pullHandlers(
  broker: Broker,
  statics: StaticTopics,
  senders: SenderPermissions,
): Readonly<Record<number, FastHandler>> {
  const { mappings } = broker
  const { lite, pulls } = broker.feature(rocketmqModel)
  const pull: FastHandler = (connection, header) => {
    const sysFlag = header.requiredInteger('sysFlag')
    const request = requestOf(header, sysFlag, connection.id)
    const suspendMs = header.optionalInteger('suspendTimeoutMillis', 0)
    const waitMs = (sysFlag & PullSysFlag.SUSPEND) !== 0 ? suspendMs : 0
    const permit = senders.permitOf(connection, header)
    if (mappings.get(request.topic)) statics.pull(connection, header, { request, waitMs, permit })
    else if (lite.index.has(request.topic))
      lite.pulls.pull(request, waitMs, lightPullResponse(connection, header.opaque, permit))
    else pulls.pull(request, waitMs, new PullResponse(connection, header.opaque, permit))
  }
  return { [RequestCode.PULL_MESSAGE]: pull, [RequestCode.LITE_PULL_MESSAGE]: pull }
}

function requestOf(header: HeaderScan, sysFlag: number, connectionId: number): PullRequest {
  const hasSubscription = (sysFlag & PullSysFlag.SUBSCRIPTION) !== 0
  const hasCommit = (sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  const subVersion = header.find('subVersion')
  const commitOffset = header.optionalInteger('commitOffset', 0)
  return {
    connectionId,
    group: header.requiredText('consumerGroup'),
    topic: header.requiredText('topic'),
    queueId: header.requiredInteger('queueId'),
    queueOffset: header.requiredInteger('queueOffset'),
    countMax: header.requiredInteger('maxMsgNums'),
    bytesMax: header.optionalInteger('maxMsgBytes', INT32_MAX),
    commitOffset: hasCommit ? commitOffset : -1,
    hasSubscription,
    subscription: hasSubscription ? header.optionalText('subscription') : undefined,
    subVersion: subVersion < 0 ? 0 : header.integer(subVersion, 'subVersion'),
    expressionType: hasSubscription ? (header.optionalText('expressionType') ?? '') : '',
    isLitePull: header.code === RequestCode.LITE_PULL_MESSAGE,
  }
}
