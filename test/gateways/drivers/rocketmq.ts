import assert from 'node:assert/strict'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { Turn } from '#ternmq/base/turn.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import { PullSysFlag } from '#ternmq/protocol/message/sys-flag.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { FaultLog } from '../../harness/test-system.ts'
import { closed, type Driver, Refused, WAIT_MS } from './driver.ts'

const { NO_PERMISSION, QUERY_NOT_FOUND, SUCCESS, SYSTEM_BUSY } = ResponseCode

const SEND = { producerGroup: 'shop', defaultTopic: 'TBW102', defaultTopicQueueNums: 1, sysFlag: 0, flag: 0 }

const PULL = {
  sysFlag: PullSysFlag.SUSPEND | PullSysFlag.SUBSCRIPTION,
  suspendTimeoutMillis: WAIT_MS,
  subscription: '*',
  maxMsgNums: 1,
}

export const rocketmq: Driver = {
  protocol: 'rocketmq',
  codes: { noPermission: NO_PERMISSION, deletedUser: NO_PERMISSION, quota: SYSTEM_BUSY },
  creation: { request: 'UPDATE_AND_CREATE_TOPIC', isChange: true },

  async connect(address, user) {
    const { clock, log, net } = realHost(new FaultLog())
    const [dispatcher, signer] = [new RequestDispatcher(log), user && new RequestSigner(user)]
    const client = new RemotingClient({ clock, log, net, dispatcher, signer, turn: new Turn(clock) })
    const connection = await client.connection(address)
    const ask = async (code: number, fields: Record<string, string | number>, text = '') => {
      const extFields = Object.fromEntries(
        Object.entries(fields).map(([name, value]) => [name, String(value)]),
      )
      const response = await connection
        .invoke({ code, extFields, body: Buffer.from(text) }, 2 * WAIT_MS)
        .catch(closed)
      const isNewGroup = code === RequestCode.QUERY_CONSUMER_OFFSET && response.code === QUERY_NOT_FOUND
      if (response.code !== SUCCESS && !isNewGroup) throw new Refused(response.code, response.remark)
      return response
    }
    return {
      async createTopic(topic) {
        await ask(RequestCode.UPDATE_AND_CREATE_TOPIC, {
          topic,
          readQueueNums: 1,
          writeQueueNums: 1,
          perm: 6,
        })
      },
      async send(topic, text) {
        await ask(RequestCode.SEND_MESSAGE, { ...SEND, topic, queueId: 0, bornTimestamp: Date.now() }, text)
      },
      async receive(consumerGroup, topic) {
        const queue = { consumerGroup, topic, queueId: 0 }
        const { offset = 0 } = (await ask(RequestCode.QUERY_CONSUMER_OFFSET, queue)).extFields
        const pulled = await ask(RequestCode.PULL_MESSAGE, { ...PULL, ...queue, queueOffset: offset })
        const { body, queueOffset } = decodeMessages(pulled.body, assert.fail)[0] ?? assert.fail('no message')
        const commit = { ...queue, commitOffset: queueOffset + 1 }
        return {
          text: body.toString(),
          ack: async () => void (await ask(RequestCode.UPDATE_CONSUMER_OFFSET, commit)),
        }
      },
      close: () => client.close(),
    }
  },
}
