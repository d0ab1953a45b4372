import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { ClientChannel } from '../../../../broker/topics/clients/client-channel.ts'
import type { CommandParts } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { encodeMessage, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { offsetMessageIdText } from '../../../../protocol/message/message-id.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { ClientChannels } from './client-channels.ts'

/** Returns a channel that sends requests to a client with RocketMQ's protocol, on the connection of its heartbeats. */
export function clientChannelOf(
  channels: Pick<ClientChannels, 'invoke' | 'sendOneway' | 'close'>,
  connectionId: number,
  settings: Pick<BrokerSettings, 'brokerName' | 'storeHost'>,
): ClientChannel {
  return {
    protocol: 'remoting',
    groupChanged: (consumerGroup) =>
      channels.sendOneway(connectionId, {
        code: RequestCode.NOTIFY_CONSUMER_IDS_CHANGED,
        extFields: { consumerGroup },
      }),
    checkTransaction: (message) => channels.sendOneway(connectionId, transactionCheck(message, settings)),
    runningInfo: async (consumerGroup, clientId, timeoutMs) => {
      const extFields = { consumerGroup, clientId, jstackEnable: 'false' }
      const command = { code: RequestCode.GET_CONSUMER_RUNNING_INFO, extFields }
      const { body, code } = await channels.invoke(connectionId, command, timeoutMs)
      return code === ResponseCode.SUCCESS ? body : undefined
    },
    close: () => channels.close(connectionId),
  }
}

function transactionCheck(
  message: MessageExt,
  { brokerName, storeHost }: Pick<BrokerSettings, 'brokerName' | 'storeHost'>,
): Omit<CommandParts, 'opaque' | 'flag'> {
  const host = { ip: storeHost.host, port: storeHost.port }
  const uniqueKey = message.properties.get(PropertyName.UNIQ_KEY) ?? ''
  const extFields = {
    bname: brokerName,
    topic: SystemTopic.TRANS_HALF,
    tranStateTableOffset: String(message.queueOffset),
    commitLogOffset: String(message.commitLogOffset),
    offsetMsgId: offsetMessageIdText({ host, offset: message.commitLogOffset }),
    msgId: uniqueKey,
    transactionId: uniqueKey,
  }
  return { code: RequestCode.CHECK_TRANSACTION_STATE, extFields, body: encodeMessage(message) }
}
