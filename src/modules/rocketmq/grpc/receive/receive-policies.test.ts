import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testUsers } from '../../../../access/test-kit/test-users.ts'
import { timeOf } from '../codec/times.ts'
import { signedBy } from '../test-kit/test-client.ts'
import { assertStatus, messagesIn, receiveRequest, TestGrpc } from '../test-kit/test-grpc.ts'

describe('a waiting receive', () => {
  it('is refused after a Deny, and uses no attempt of the message', async (t) => {
    const { authority, grant } = testUsers('ann', 'bob')
    const grpc = await TestGrpc.open(t, { authority })
    grpc.topic('orders')
    const request = receiveRequest('g', 'orders', { longPollingTimeout: timeOf(20_000) })
    const post = async (user: string) => {
      grant(user, 'Allow All *')
      const call = grpc.client.post('ReceiveMessage', request, signedBy(user, user))
      await grpc.pass(100)
      return call
    }
    const [denied, allowed] = [await post('ann'), await post('bob')]
    grant('ann', 'Deny Sub Topic:orders')
    await grpc.test.send({ topic: 'orders' })
    await grpc.pass(500)
    assertStatus(denied.responses[0]?.status, 'UNAUTHORIZED')
    assert.deepEqual(
      messagesIn(allowed).map(({ systemProperties }) => systemProperties?.deliveryAttempt),
      [1],
    )
  })
})
