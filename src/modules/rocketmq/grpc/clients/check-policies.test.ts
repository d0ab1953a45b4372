import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testUsers } from '../../../../access/test-kit/test-users.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { ClientType } from '../codec/generated/definition.ts'
import { signedBy } from '../test-kit/test-client.ts'
import { TestGrpc } from '../test-kit/test-grpc.ts'

describe('an open Telemetry stream', () => {
  it('gets no transaction checks after a Deny', async (t) => {
    const { authority, grant } = testUsers('ann', 'bob')
    const grpc = await TestGrpc.open(t, { authority })
    grpc.topic('orders')
    const settings = { clientType: ClientType.PRODUCER, publishing: { topics: [{ name: 'orders' }] } }
    const streams = ['ann', 'bob'].map((user) => {
      grant(user, 'Allow All *')
      return grpc.client.open('Telemetry', signedBy(user, user)).send({ settings })
    })
    await grpc.until(() => streams.every(({ responses }) => responses.length > 0))
    grant('ann', 'Deny All Topic:orders')
    const properties = { TRAN_MSG: 'true', PGROUP: 'orders', UNIQ_KEY: 'A' }
    await grpc.test.send({ topic: 'orders', properties, sysFlag: MessageSysFlag.TRANSACTION_PREPARED })
    await grpc.pass(65_000)
    assert.deepEqual(
      streams.map(({ responses }) => responses.some((each) => each.recoverOrphanedTransactionCommand)),
      [false, true],
    )
  })
})
