import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { SerializeType } from '../../../../protocol/frame/frame.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { decodeMessages } from '../../../../protocol/message/message-codec.ts'
import { PullSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { type TestConnection, TestGateway } from '../test-kit/test-gateway.ts'

async function setUp(
  t: TestContext,
  settings: { longPollingEnable?: boolean } = {},
): Promise<{ gateway: TestGateway; connection: TestConnection }> {
  const gateway = await TestGateway.open({ settings })
  t.after(() => gateway.close())
  gateway.test.topic('orders', 1)
  return { gateway, connection: await gateway.connect() }
}

/** Sends a pull that may wait for 15 s, as push consumers do. */
function pull(
  connection: TestConnection,
  queueOffset = 0,
  serializeType: number = SerializeType.JSON,
): ReturnType<TestConnection['ask']> {
  const fields = {
    consumerGroup: 'billing',
    topic: 'orders',
    queueId: '0',
    queueOffset: String(queueOffset),
    sysFlag: String(PullSysFlag.SUSPEND | PullSysFlag.SUBSCRIPTION),
    commitOffset: '0',
    suspendTimeoutMillis: '15000',
    subscription: '*',
    subVersion: '1',
    maxMsgNums: '32',
  }
  return connection.ask(RequestCode.PULL_MESSAGE, fields, { serializeType })
}

describe('responses to pulls', () => {
  for (const [form, type] of Object.entries(SerializeType)) {
    it(`contain the result in their remark, which some clients use: ${form}`, async (t) => {
      const { gateway, connection } = await setUp(t)
      await gateway.test.send({ topic: 'orders', body: 'm' })
      const { response } = await pull(connection, 0, type)
      assert.deepEqual([response?.code, response?.remark], [ResponseCode.SUCCESS, 'FOUND'])
      assert.equal(response?.extFields.nextBeginOffset, '1')
      assert.equal(response && decodeMessages(response.body)[0]?.body.toString(), 'm')
      const beyond = await pull(connection, 9, type)
      assert.deepEqual(
        [beyond.response?.code, beyond.response?.remark],
        [ResponseCode.PULL_OFFSET_MOVED, 'OFFSET_OVERFLOW_BADLY'],
      )
    })
  }
})

describe('pulls that find nothing', () => {
  it('wait for a message as long as their client allows', async (t) => {
    const { gateway, connection } = await setUp(t)
    const late = await pull(connection)
    await gateway.test.clock.advance(14_000)
    assert.equal(late.hasResponse, false)
    await gateway.test.clock.advance(1500)
    assert.equal(late.response?.code, ResponseCode.PULL_NOT_FOUND)
    const lucky = await pull(connection)
    await gateway.test.send({ topic: 'orders' })
    await connection.pass(100)
    assert.equal(lucky.response?.code, ResponseCode.SUCCESS)
  })

  it('wait one second if longPollingEnable is off, because clients pull again at once', async (t) => {
    const { gateway, connection } = await setUp(t, { longPollingEnable: false })
    const late = await pull(connection)
    await gateway.test.clock.advance(500)
    assert.equal(late.hasResponse, false)
    await gateway.test.clock.advance(700)
    assert.equal(late.response?.code, ResponseCode.PULL_NOT_FOUND)
  })
})
