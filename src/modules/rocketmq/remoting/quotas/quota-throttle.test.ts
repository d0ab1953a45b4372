import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'

const PULL = {
  consumerGroup: 'billing',
  topic: 'orders',
  queueId: '0',
  queueOffset: '0',
  maxMsgNums: '32',
  sysFlag: '4',
  commitOffset: '0',
  suspendTimeoutMillis: '0',
  subscription: '*',
  subVersion: '0',
}

describe('QuotaThrottle', () => {
  it('holds a pull until its quota allows it', async () => {
    const gateway = await TestGateway.open()
    const { broker, clock } = gateway.test
    gateway.test.topic('orders', 1)
    await gateway.test.send({ topic: 'orders' })
    broker.quotas.setRules('pull topic:orders 10/s')
    broker.quotas.charge('pull', { topic: 'orders' }, { messages: 50, bytes: 0, nowMs: clock.monoMs() })
    const client = await gateway.connect()
    const pull = await client.ask(RequestCode.PULL_MESSAGE, PULL)
    await client.pass(3000)
    assert.equal(pull.hasResponse, false)
    await client.pass(1500)
    assert.equal(pull.response?.code, ResponseCode.SUCCESS)
    await gateway.close()
  })

  it('rejects a pull after ten seconds, however far its group exceeds the quota', async () => {
    const gateway = await TestGateway.open()
    const { broker, clock } = gateway.test
    gateway.test.topic('orders', 1)
    broker.quotas.setRules('pull topic:orders 10/s')
    broker.quotas.charge('pull', { topic: 'orders' }, { messages: 100_000, bytes: 0, nowMs: clock.monoMs() })
    const client = await gateway.connect()
    const pull = await client.ask(RequestCode.PULL_MESSAGE, PULL)
    await client.pass(9000)
    assert.equal(pull.hasResponse, false)
    await client.pass(1500)
    assert.equal(pull.response?.code, ResponseCode.SYSTEM_BUSY)
    assert.match(pull.response?.remark ?? '', /FLOW_CONTROL.*topic orders/)
    await gateway.close()
  })
})
