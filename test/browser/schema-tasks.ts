// The dashboard for a team whose bodies are Avro and Protobuf.
import assert from 'node:assert/strict'
import { startRegistry } from '../harness/schema-registry.ts'
import { SCHEMA_TOPIC, sendEncoded } from '../harness/schema-user.ts'
import { ORDER, PAYMENT } from '../vectors/confluent/recorded.ts'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import type { Visitor } from './visitor.ts'

export const schemaTasks: Checks = {
  async 'read-fields'(parts) {
    const endings: (() => unknown)[] = []
    try {
      const file = await startRegistry({ after: (run) => void endings.push(run) })
      const flags = ['--kafka-listen-port', '0', '--amqp-listen-port', '0', '--schemas-file', file]
      await withServer(parts, [...flags, '--broker-name', 'broker-a'], async (visitor, server) => {
        await sendEncoded(await server.logged('ready', 'dashboard'))
        await readTopic(visitor)
        await readQueue(visitor)
      })
    } finally {
      for (const run of endings) await run()
    }
  },
}

async function readTopic(visitor: Visitor): Promise<void> {
  const place = `message?topic=${SCHEMA_TOPIC}&broker=broker-a&queue=0&offset=`
  await visitor.visit(`${place}0`)
  await visitor.sees('Avro · shop.Order · Schema 1')
  assert.deepEqual([await shown(visitor, 'key'), await shown(visitor, 'fields')], ['c-2', ORDER])
  await visitor.examine('fields-avro')
  await visitor.visit(`${place}2`)
  await visitor.sees('Not decoded: the schema registry redirects')
  await visitor.page.locator('[data-view=hex]').waitFor()
  await visitor.examine('fields-not-decoded')
}

async function readQueue(visitor: Visitor): Promise<void> {
  await visitor.visit('queue?name=invoices')
  await visitor.click('Messages', visitor.page.getByRole('main'))
  await visitor.click('Show', visitor.rows('Ready messages', 'thanks'))
  assert.deepEqual(await shown(visitor, 'fields'), PAYMENT)
  await visitor.examine('fields-protobuf')
}

async function shown({ page }: Visitor, view: string): Promise<unknown> {
  return JSON.parse((await page.locator(`[data-view=${view}]`).textContent()) ?? '')
}
