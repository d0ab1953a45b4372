import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { connect, connectAsync, type IClientOptions } from 'mqtt'
import { createTestBroker } from './test-broker.ts'

const LAMP: IClientOptions = {
  ...{ clientId: 'lamp', clean: false, reconnectPeriod: 0 },
  protocolVersion: 5,
  properties: { sessionExpiryInterval: 300 },
}

describe('a test broker with MQTT', () => {
  it('expires sessions when its time advances, and keeps clients with a keep-alive', async () => {
    await using broker = await createTestBroker({ mqtt: true })
    const other = await connectAsync(broker.mqttUrl, { keepalive: 30, reconnectPeriod: 0 })
    const isResumed = async (): Promise<boolean> => {
      const client = connect(broker.mqttUrl, LAMP)
      const isPresent = await new Promise<boolean>((resolve) =>
        client.once('connect', ({ sessionPresent }) => resolve(sessionPresent)),
      )
      await client.endAsync()
      return isPresent
    }
    await isResumed()
    await broker.advance('4m')
    assert.equal(await isResumed(), true)
    await broker.advance('6m')
    assert.equal(await isResumed(), false)
    assert(other.connected)
    await other.endAsync()
  })

  it('serves at each member, and keeps a backlog when the leader stops [sweep]', async () => {
    await using broker = await createTestBroker({ mqtt: true, replicas: 3 })
    const first = await connectAsync(broker.mqttUrls.find((url) => url !== broker.mqttUrl) ?? '', LAMP)
    await first.subscribeAsync('lamp/set', { qos: 1 })
    await first.endAsync()
    const sender = await connectAsync(broker.mqttUrl)
    await sender.publishAsync('lamp/set', 'on', { qos: 1 })
    await sender.endAsync()
    await broker.stopMember()
    const second = connect(broker.mqttUrl, LAMP)
    assert.equal(
      await new Promise((resolve) => second.once('message', (_, body) => resolve(String(body)))),
      'on',
    )
    await second.endAsync()
  })
})
