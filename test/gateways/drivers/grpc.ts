import assert from 'node:assert/strict'
import { Code, type Status } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { timeOf } from '#ternmq/modules/rocketmq/grpc/codec/times.ts'
import { signedBy, TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { message, messagesIn, receiveRequest } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { closed, type Driver, dial, Refused, WAIT_MS } from './driver.ts'

export const grpc: Driver = {
  protocol: 'grpc',
  codes: { noPermission: Code.UNAUTHORIZED, deletedUser: Code.UNAUTHORIZED, quota: Code.TOO_MANY_REQUESTS },
  // the protocol has no administration: the first lookup creates a topic
  creation: { request: 'GRPC_QUERY_ROUTE', isChange: false },

  async connect(address, user) {
    const client = new TestGrpcClient(
      await dial(address),
      user && {
        ...signedBy(user.accessKey, user.secretKey),
        ...(user.securityToken && { 'x-mq-session-token': user.securityToken }),
      },
    )
    return {
      createTopic: async (name) => client.ask('QueryRoute', { topic: { name } }).then(check, closed),
      send: async (topic, text) =>
        client.ask('SendMessage', { messages: [message(topic, text)] }).then(check, closed),
      async receive(group, topic) {
        const request = receiveRequest(group, topic, { batchSize: 1, longPollingTimeout: timeOf(WAIT_MS) })
        const call = await client.post('ReceiveMessage', request).ended
        check(call.responses[0] ?? {})
        const { body, systemProperties } = messagesIn(call)[0] ?? assert.fail('no message')
        const ack = { group: { name: group }, topic: { name: topic }, entries: [{ ...systemProperties }] }
        return { text: body.toString(), ack: async () => client.ask('AckMessage', ack).then(check, closed) }
      },
      close: async () => client.destroy(),
    }
  },
}

function check({ status }: { readonly status?: Status | undefined }): void {
  if (status?.code !== Code.OK) throw new Refused(status?.code, status?.message)
}
