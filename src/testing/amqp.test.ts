import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { connect } from 'amqplib'
import { createTestBroker } from './test-broker.ts'

describe('a test broker with AMQP', () => {
  it('expires messages when its time advances, and keeps clients with heartbeats', async () => {
    await using broker = await createTestBroker({ amqp: true })
    const connection = await connect(`${broker.amqpUrl}?heartbeat=30`)
    const channel = await connection.createConfirmChannel()
    await channel.assertQueue('due')
    await channel.assertQueue('later', {
      messageTtl: 300_000,
      deadLetterExchange: '',
      deadLetterRoutingKey: 'due',
    })
    channel.sendToQueue('later', Buffer.from('m'))
    await channel.waitForConfirms()
    await broker.advance('4m')
    assert.equal((await channel.checkQueue('due')).messageCount, 0)
    await broker.advance('1m')
    assert.equal((await channel.checkQueue('due')).messageCount, 1)
    await connection.close()
  })

  it('serves at each member, keeps messages when the leader stops, and closes with 320 [sweep]', async () => {
    await using broker = await createTestBroker({ amqp: true, replicas: 3 })
    const first = await connect(broker.amqpUrls.find((url) => url !== broker.amqpUrl) ?? '')
    const channel = await first.createConfirmChannel()
    await channel.assertQueue('jobs')
    channel.sendToQueue('jobs', Buffer.from('m'))
    await channel.waitForConfirms()
    await first.close()
    const stopped = broker.amqpUrl
    await broker.stopMember()
    const second = await connect(broker.amqpUrl)
    assert.equal((await (await second.createChannel()).checkQueue('jobs')).messageCount, 1)
    const others = await Promise.all(
      broker.amqpUrls.filter((url) => url !== stopped).map((url) => connect(url)),
    )
    const closed = Promise.all([second, ...others].map((each) => once(each, 'close')))
    await broker.close()
    for (const [error] of await closed) assert.equal(error.code, 320)
  })
})
