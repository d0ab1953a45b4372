// An MQTT program, unchanged: a persistent session, a retained message and a will. It requires
// `npm install mqtt`, and a broker with a port for MQTT clients: `ternmq start --mqtt-listen-port 1883`.
import assert from 'node:assert/strict'
import { on } from 'node:events'
import mqtt from 'mqtt'

const url = process.env.MQTT_URL ?? 'mqtt://127.0.0.1:1883'

// The display subscribes and goes offline. Without `clean`, the broker keeps its session.
const session = { clientId: 'hall-display', clean: false }
const before = await mqtt.connectAsync(url, session)
await before.subscribeAsync('home/+/temp', { qos: 1 })
await before.endAsync()

const will = { topic: 'home/kitchen/status', payload: 'offline', qos: 1 }
const sensor = await mqtt.connectAsync(url, { will, reconnectPeriod: 0 })
await sensor.publishAsync('home/kitchen/status', 'online', { qos: 1, retain: true })
await sensor.publishAsync('home/kitchen/temp', '21.5', { qos: 1 })

const display = mqtt.connect(url, session)
const messages = on(display, 'message')
const next = async () => {
  const [topic, payload] = (await messages.next()).value
  console.log(`received ${topic}: ${payload}`)
  return String(payload)
}

// The reading has waited in the session.
assert.equal(await next(), '21.5')

// A new subscription gets the retained message at once.
await display.subscribeAsync('home/+/status', { qos: 1 })
assert.equal(await next(), 'online')

// The sensor loses its connection, so the broker publishes its will.
sensor.stream.destroy()
assert.equal(await next(), 'offline')

await display.unsubscribeAsync(['home/+/temp', 'home/+/status'])
await display.endAsync()
