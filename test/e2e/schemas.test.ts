import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { eventually } from '../harness/eventually.ts'
import { REGISTRY_SECRET, startRegistry } from '../harness/schema-registry.ts'
import { SCHEMA_TOPIC, sendEncoded } from '../harness/schema-user.ts'
import { FREE_PORTS, MAIN, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { ORDER, PAYMENT, recorded } from '../vectors/confluent/recorded.ts'

interface Row {
  readonly bodyBase64?: string
  readonly decodedBody?: { readonly value?: unknown; readonly error?: string }
  readonly decodedKey?: { readonly value?: unknown }
}

describe('schemasFile', () => {
  it('gives the API and the commands the fields of Avro and Protobuf', async (t) => {
    const file = await startRegistry(t)
    const server = new ServerProcess(t, [
      ...['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t), '--log-format', 'json'],
      ...['--grpc-server-mode', 'disabled', '--kafka-listen-port', '0', '--amqp-listen-port', '0'],
      ...['--schemas-file', file],
    ])
    const ready = await server.logged('ready', 'dashboard')
    await sendEncoded(ready)
    const rowsOf = async (route: string): Promise<Row[]> => {
      const response = await fetch(new URL(`/api/v1/${route}`, String(ready.dashboard)))
      const text = await response.text()
      assert.equal(response.status, 200, text)
      return JSON.parse(text).rows
    }
    // a page ends early if loading the schemas takes long
    const [order, payment, redirected] = await eventually(async () => {
      const rows = await rowsOf(`message/browse?topic=${SCHEMA_TOPIC}&oldestFirst=true`)
      return rows.length === 3 && rows
    })
    assert.deepEqual([order?.decodedKey?.value, order?.decodedBody?.value], ['c-2', ORDER])
    assert.equal(order?.bodyBase64, recorded('order').toString('base64'))
    assert.deepEqual(payment?.decodedBody?.value, PAYMENT)
    assert.match(redirected?.decodedBody?.error ?? '', /redirects/)
    assert.deepEqual((await rowsOf('queue/browse?queue=invoices'))[0]?.decodedBody?.value, PAYMENT)

    const env = {
      NAMESRV_ADDR: `127.0.0.1:${(ready.namesrv as { port: number }).port}`,
      XDG_CONFIG_HOME: testFolder(t),
      TERNMQ_SCHEMAS_FILE: file,
    }
    const ternmq = (...words: string[]) => promisify(execFile)(process.execPath, [MAIN, ...words], { env })
    const printed = await ternmq('message', 'print', SCHEMA_TOPIC)
    assert.match(printed.stdout, /"c-2".*"id":"9007199254740993"/)
    assert.match(printed.stderr, /a body is not decoded: the schema registry redirects/)
    assert.match((await ternmq('queue', 'browse', 'invoices')).stdout, /"payment_id":"18446744073709551615"/)
    const settings = (await ternmq('broker', 'config', '--json')).stdout
    assert.match(settings, /schemasFile/)
    assert.ok(!(settings + JSON.stringify(server.log())).includes(REGISTRY_SECRET))
  })
})
