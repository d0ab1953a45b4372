import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { decodeMessage } from '../../../../protocol/message/message-codec.ts'
import { offsetMessageIdText } from '../../../../protocol/message/message-id.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { responseCodeOf } from '../../../../remoting/response-code-of.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { clientChannelOf } from '../clients/client-requests.ts'
import type { ClientCalls } from '../clients/connections.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'
import { ask } from '../test-kit/test-request.ts'
import { transactionHandlers } from './end-transaction.ts'

type Check = { connectionId: number; command: Parameters<ClientCalls['sendOneway']>[1] }

const HALF = {
  topic: 'orders',
  queueId: 2,
  body: 'm',
  sysFlag: 4,
  properties: { TRAN_MSG: 'true', PGROUP: 'tx-group', UNIQ_KEY: 'key' },
}

/** Opens a broker with a half message, and collects the requests to its producer. */
async function withHalf(): Promise<{ test: ModuleFixture; checks: Check[]; offset: number }> {
  const test = ModuleFixture.open({ settings: { transactionCheckMax: 1 } })
  const checks: Check[] = []
  const channels = {
    sendOneway: (connectionId: number, command: Check['command']) => checks.push({ connectionId, command }),
    invoke: () => assert.fail('a producer gets only one-way requests'),
    close: () => undefined,
  }
  test.channelOf = (connectionId) => clientChannelOf(channels, connectionId, test.broker.settings)
  test.topic('orders')
  test.produce('tx-group', 3)
  const offset = await test.send(HALF)
  return { test, checks, offset }
}

/** Opens a gateway with a half message. `end` sends the request of its producer, and returns the code. */
async function withGateway() {
  const gateway = await TestGateway.open()
  const { test } = gateway
  test.topic('orders')
  const offset = await test.send(HALF)
  const connection = await gateway.connect()
  const fields = { producerGroup: 'tx-group', tranStateTableOffset: '0', commitLogOffset: String(offset) }
  const end = async (more = {}) => {
    const all = { ...fields, commitOrRollback: '8', fromTransactionCheck: 'false', ...more }
    return (await connection.ask(RequestCode.END_TRANSACTION, all)).response?.code
  }
  return { gateway, test, end }
}

describe('requests about transactions', () => {
  it('respond with success once the end is in the log, and again if it is repeated', async () => {
    const { gateway, test, end } = await withGateway()
    assert.equal(await end(), 0)
    assert.equal(await end(), 0)
    assert.deepEqual(await test.bodies('orders', 2), ['m'])
    await gateway.close()
  })

  it('leave a transaction open if its producer does not know the state', async () => {
    const { gateway, test, end } = await withGateway()
    assert.equal(await end({ commitOrRollback: '0' }), 0)
    assert.equal(await end({ commitOrRollback: '4' }), responseCodeOf('invalidParameter'))
    assert.equal(await end({ producerGroup: 'x' }), responseCodeOf('transactionRefused'))
    assert.equal(test.broker.feature(rocketmqModel).transactions.count, 1)
    await gateway.close()
  })

  it('send the new copy of the half message to the producer, with the field names of RocketMQ', async () => {
    const { test, checks, offset } = await withHalf()
    await test.clock.advance(30_000)
    const [{ connectionId, command }] = checks as [Check]
    assert.equal(connectionId, 3)
    assert.equal(command.code, RequestCode.CHECK_TRANSACTION_STATE)
    const message = decodeMessage(command.body ?? Buffer.alloc(0))
    assert.deepEqual([message.topic, message.queueId, message.queueOffset], ['orders', 2, 1])
    assert.ok(message.commitLogOffset > offset)
    const host = { ip: '127.0.0.1', port: 10_911 }
    assert.deepEqual(command.extFields, {
      bname: 'broker-a',
      topic: 'RMQ_SYS_TRANS_HALF_TOPIC',
      msgId: 'key',
      transactionId: 'key',
      tranStateTableOffset: '1',
      commitLogOffset: String(message.commitLogOffset),
      offsetMsgId: offsetMessageIdText({ host, offset: message.commitLogOffset }),
    })
    await test.close()
  })

  it('resume the checks of a parked message by its id', async () => {
    const { test, checks } = await withHalf()
    await test.clock.advance(60_000)
    const [parked] = await test.messages(SystemTopic.TRANS_CHECK_MAX_TIME)
    const msgId = offsetMessageIdText({
      host: { ip: '127.0.0.1', port: 10_911 },
      offset: parked?.commitLogOffset ?? 0,
    })
    const resumed = ask(transactionHandlers(test.broker), RequestCode.RESUME_CHECK_HALF_MESSAGE, {
      fields: { msgId },
    })
    await test.clock.settle()
    assert.deepEqual(await resumed, {})
    await test.clock.advance(30_000)
    assert.equal(checks.length, 2)
    await test.close()
  })
})
