import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { launchChromium } from '#ternmq/test/browser/chromium.ts'
import { fields } from './device.mjs'

const BUNDLE = fileURLToPath(new URL('dist/mqtt.min.js', import.meta.resolve('mqtt/package.json')))

/** Runs in the page: returns each request, with its QoS. */
async function echo({ url, prefix, protocolVersion }) {
  const will = { topic: `${prefix}reply`, payload: 'tab closed' }
  const client = await globalThis.mqtt.connectAsync(url, { protocolVersion, will, reconnectPeriod: 0 }, false)
  client.on('message', (_, payload, { qos }) => client.publish(`${prefix}reply`, payload, { qos }))
  await client.subscribeAsync(`${prefix}request`, { qos: 2 })
}

export const chromiumChecks = {
  async 'web-page'(s) {
    const site = createServer((_, response) => response.end('<!doctype html>')).listen(0, '127.0.0.1')
    s.after(() => site.close())
    await once(site, 'listening')
    const browser = await launchChromium()
    s.after(() => browser.close())
    const device = await s.subscriber('reply')
    await device.publish('request', 'retained', { retain: true })
    for (const protocolVersion of [4, 5]) {
      const page = await browser.newPage()
      await page.goto(`http://127.0.0.1:${site.address().port}`)
      await page.addScriptTag({ path: BUNDLE })
      await page.evaluate(echo, {
        url: `ws://127.0.0.1:${s.broker.wsPort}/mqtt`,
        prefix: s.topic(''),
        protocolVersion,
      })
      await device.gets(['retained'])
      // the three forms of a frame's length. Chromium splits the longest message into several frames
      const texts = [10, 1000, 400_000].map((length) => 'x'.repeat(length))
      for (const [qos, text] of texts.entries()) await device.publish('request', text, { qos })
      assert.deepEqual(fields(await device.gets(texts), 'qos'), ['0', '1', '2'])
      await page.close()
      await device.gets(['tab closed'])
    }
  },
}
