import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { runToEnd } from '#ternmq/base/steps.ts'
import { silentChannel } from '#ternmq/broker/test-kit/broker-fixture.ts'
import type { ClientCalls } from '#ternmq/modules/rocketmq/remoting/clients/connections.ts'
import { replyHandlers } from '#ternmq/modules/rocketmq/remoting/send/replies.ts'
import { SendResponseWriter } from '#ternmq/modules/rocketmq/remoting/send/send-responses.ts'
import { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import { decodeCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { Request } from '#ternmq/protocol/frame/request.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { parseProperties } from '#ternmq/protocol/message/message-properties.ts'
import { testHost } from '#ternmq/store/test-kit/test-store.ts'
import { type FrameVector, frameVectors } from './vectors.ts'

const ADDRESS = { host: '127.0.0.2', port: 30_911 }

/** Fields whose values differ in each run. */
const OWN = new Set(['storeTimestamp', 'bornHost', 'properties', 'msgId', 'queueOffset'])

function captured(code: number, part: FrameVector['part']): FrameVector[] {
  return frameVectors().filter((vector) => vector.requestCode === code && vector.part === part)
}

function comparable(fields: Readonly<Record<string, string>> | null | undefined): unknown[] {
  return Object.entries(fields ?? {})
    .map(([name, value]) => (OWN.has(name) ? [name] : [name, value]))
    .sort()
}

describe('captured replies', () => {
  it('SEND_REPLY_MESSAGE_V2 gets a response and is pushed to the requester, both with the same fields', async () => {
    const requests = captured(RequestCode.SEND_REPLY_MESSAGE_V2, 'request')
    const responses = captured(RequestCode.SEND_REPLY_MESSAGE_V2, 'response')
    const pushes = captured(RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT, 'request')
    assert.ok(requests.length >= 2 && requests.length === pushes.length)
    for (const [index, vector] of requests.entries()) {
      const pushed: Parameters<ClientCalls['invoke']>[1][] = []
      const test = ModuleFixture.open({
        host: testHost(undefined, new VirtualClock(1_795_223_413_000)),
        settings: { brokerClusterName: 'GoldenCluster', advertised: ADDRESS, storeHost: ADDRESS },
      })
      const command = decodeCommand(vector.frame)
      const clientId = parseProperties(command.extFields.i ?? '').get('REPLY_TO_CLIENT') ?? ''
      runToEnd(
        test.broker.clients.takingHeartbeat(
          {
            clientId,
            connectionId: 2,
            address: '127.0.0.1:40002',
            language: 0,
            version: 479,
            channel: silentChannel,
          },
          {
            clientID: clientId,
            heartbeatFingerprint: 0,
            withoutSub: false,
            producerGroups: ['g'],
            consumers: [],
          },
          test.clock.nowMs(),
          () => true,
        ),
      )
      const calls: ClientCalls = {
        sendOneway: () => undefined,
        invoke: async (_, request) => {
          pushed.push(request)
          const header = { code: 0, language: 0, version: 479, opaque: 1, flag: 1, remark: undefined }
          return { ...header, extFields: {}, body: Buffer.alloc(0) }
        },
      }
      const handler = replyHandlers(test.broker, calls, new SendResponseWriter(test.broker))[command.code]
      const reply = handler?.(new Request(command, { id: 1, address: '127.0.0.1:40001' }))
      await test.clock.settle()
      const [push, response] = [pushes[index], responses[index]]
      assert.equal((await reply)?.code ?? 0, response?.decoded.code)
      assert.deepEqual(
        comparable((await reply)?.extFields),
        comparable(response?.decoded.extFields),
        vector.name,
      )
      assert.deepEqual(comparable(pushed[0]?.extFields), comparable(push?.decoded.extFields), vector.name)
      const names = (text: string | undefined): string[] => [...parseProperties(text ?? '').keys()].sort()
      assert.deepEqual(names(pushed[0]?.extFields?.properties), names(push?.decoded.extFields?.properties))
      assert.deepEqual(pushed[0]?.body, push?.body)
      await test.close()
    }
  })
})
