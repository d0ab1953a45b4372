import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { launchChromium } from '#ternmq/test/browser/chromium.ts'

const BUNDLE = fileURLToPath(new URL('../bundles/stomp.umd.js', import.meta.resolve('@stomp/stompjs')))

/** Runs in the page: sends bodies in a transaction, refuses the first once, and waits for a heart-beat in 1.2. */
async function exchange({ url, version, bodies }) {
  const { Client, Versions } = globalThis.StompJs
  const client = new Client({
    brokerURL: url,
    stompVersions: new Versions([version]),
    heartbeatIncoming: 1000,
    heartbeatToleranceMultiplier: 30,
  })
  const [destination, got, kinds] = [`/queue/${version}`, [], []]
  const beat = new Promise((onHeartbeatReceived) => client.configure({ onHeartbeatReceived }))
  await new Promise((onConnect) => Object.assign(client, { onConnect }).activate())
  client.webSocket.addEventListener('message', ({ data }) => data === '\n' || kinds.push(typeof data))
  const transaction = client.begin()
  const headers = { transaction: transaction.id, note: 'a:ü' }
  for (const body of bodies)
    client.publish({
      destination,
      headers,
      ...(Array.isArray(body) ? { binaryBody: Uint8Array.from(body) } : { body }),
    })
  transaction.commit()
  const note = await new Promise((resolve) => {
    const receive = (message) => {
      if (got.push(message.binaryBody.includes(0) ? [...message.binaryBody] : message.body) === 1)
        message.nack()
      else message.ack()
      if (got.length > bodies.length) resolve(message.headers.note)
    }
    client.subscribe(destination, receive, { ack: 'client-individual', 'prefetch-count': '1' })
  })
  if (version === '1.2') await beat
  await client.deactivate()
  return { got, kinds, note }
}

export const chromiumChecks = {
  async 'web-page'({ broker }, t) {
    const site = createServer((_, response) => response.end('<!doctype html>')).listen(0, '127.0.0.1')
    t.after(() => site.close())
    await once(site, 'listening')
    const browser = await launchChromium()
    t.after(() => browser.close())
    const page = await browser.newPage()
    await page.goto(`http://127.0.0.1:${site.address().port}`)
    await page.addScriptTag({ path: BUNDLE })
    const bodies = ['grüße', 'ü'.repeat(70_000), [0, 255]]
    for (const version of ['1.0', '1.1', '1.2'])
      assert.deepEqual(
        await page.evaluate(exchange, { url: `ws://127.0.0.1:${broker.ports.stomp}/ws`, version, bodies }),
        {
          got: [bodies[0], ...bodies],
          kinds: ['string', 'string', 'string', 'object', 'string'],
          // stomp.js ignores the escapes of 1.1
          note: version === '1.1' ? 'a\\cü' : 'a:ü',
        },
      )
  },
}
