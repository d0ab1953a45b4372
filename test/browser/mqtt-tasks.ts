// The dashboard for the operator of MQTT devices.
import assert from 'node:assert/strict'
import { connectAsync, type MqttClient } from 'mqtt'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import { PHONE, type Visitor } from './visitor.ts'

/** Is found on a page only if it has stayed text. */
const MARKUP = '<b>hall & 厅?%20'

export const mqttTasks: Checks = {
  'mqtt-user': (parts) =>
    withServer(parts, ['--mqtt-listen-port', '0'], async (visitor, server) => {
      const { mqttAddresses } = await server.logged('ready', 'dashboard')
      const device = await connectAsync(`mqtt://${mqttAddresses}`, {
        clientId: MARKUP,
        clean: false,
        reconnectPeriod: 0,
      })
      try {
        await device.subscribeAsync(['lamp/+', '$share/workers/jobs'], { qos: 1 })
        for (const name of ['home/kitchen/lamp', `home/${MARKUP}/lamp`, 'home/mode'])
          await device.publishAsync(name, MARKUP, { qos: 1, retain: true })
        const origin = new URL(visitor.page.url()).origin
        const phone = await parts.another({ ...PHONE, colorScheme: 'dark', locale: 'zh-CN' }, origin)
        await phone.visit('mqtt?tab=retained')
        await phone.sees('home/mode')
        await phone.examine('mqtt-phone')
        await phone.page.goto('about:blank')
        await retained(visitor)
        await tail(visitor, device)
        await session(visitor)
        assert(!device.connected)
      } finally {
        await device.endAsync(true)
      }
    }),
}

async function retained(visitor: Visitor): Promise<void> {
  await visitor.menu('MQTT messages')
  await visitor.click('home/')
  await visitor.sees('kitchen/')
  await visitor.examine('mqtt-tree')
  await visitor.click(`${MARKUP}/`)
  await visitor.click('lamp')
  await visitor.click('Show', visitor.rows('Retained messages', `home/${MARKUP}/lamp`))
  await visitor.examine('mqtt-message')
  await visitor.click('Close the dialog')
  await visitor.fill({ 'Topic filter': 'home/#' })
  await visitor.click('Search')
  await visitor.sees('home/mode')
  await visitor.click('Delete')
  await visitor.fill({ 'Type home/# to confirm': 'home/#' })
  await visitor.click('Preview')
  await visitor.sees('Messages: 3.')
  await visitor.click('Delete')
  await visitor.click('Close')
  await visitor.sees('No retained messages were found.')
}

async function tail(visitor: Visitor, device: MqttClient): Promise<void> {
  await visitor.click('Live')
  await visitor.click('Start')
  // the page cannot tell when the broker has begun the tail
  const sensor = setInterval(() => device.publish('home/door', MARKUP), 100)
  await visitor.sees(MARKUP).finally(() => clearInterval(sensor))
  await visitor.change('Send a message', { Topic: 'home/mode', Body: 'away' }, 'Send')
  await visitor.rows('Newest messages', 'away').waitFor()
  await visitor.examine('mqtt-live')
  await visitor.click('Stop')
}

async function session(visitor: Visitor): Promise<void> {
  await visitor.menu('MQTT sessions')
  await visitor.click('Shared subscriptions')
  await visitor.sees('$share/workers/jobs')
  await visitor.click('Sessions')
  await visitor.examine('mqtt-sessions')
  await visitor.click(MARKUP)
  await visitor.rows('Subscriptions', 'lamp/+').waitFor()
  await visitor.examine('mqtt-session')
  await visitor.change('Disconnect', {})
  await visitor.sees('Offline')
  await visitor.change('Delete', { 'Type .* to confirm': MARKUP })
  await visitor.sees('No sessions were found.')
}
