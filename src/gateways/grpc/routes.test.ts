import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { assertStatus, TestGrpc } from './test-kit/test-grpc.ts'

const endpoints = { addresses: [{ host: 'mq.test', port: 8081 }] }

describe('the connection of a lookup at a Raft member', () => {
  for (const code of ['OK', 'TOPIC_NOT_FOUND'] as const)
    it(`is closed after the status ${code}`, async (t) => {
      const grpc = await TestGrpc.open(t, { settings: { isRaftMember: true, autoCreateTopicEnable: false } })
      if (code === 'OK') grpc.topic('orders')
      assertStatus((await grpc.ask('QueryRoute', { topic: { name: 'orders' }, endpoints })).status, code)
      await grpc.pass(1000)
      assert.equal(grpc.gateway.connectionCount, 0)
    })
})
