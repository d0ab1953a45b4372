import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ClientError } from '#ternmq/client/client-error.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { LogOutput } from '#ternmq/server/cli/log-output.ts'
import { verbs } from '#ternmq/server/offers.ts'
import { until } from '../harness/eventually.ts'
import { type CliRun, TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { wordsFor } from './verb-samples.ts'

const ODD = 'x\u001b]0;\u009b\u202e\u2028\ufeff\nfaked'
const SHOWN = String.raw`x\u001b]0;\u009b\u202e\u2028\ufeff\nfaked`

/** Colours and cursor movements of the commands themselves. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what it finds
const OWN = /\u001b\[(\d+m|H|2J)|\r\u001b\[K/g

/** @returns whether the odd text is shown */
function checkText({ out, error }: Pick<CliRun, 'out' | 'error'>, about: string): boolean {
  const text = `${out}\n${error}`.replace(OWN, '')
  assert.doesNotMatch(text, /(?!\n)[\p{Cc}\p{Cf}\p{Zl}]|^faked/mu, about)
  return text.includes(SHOWN)
}

/** Runs each verb that deletes nothing and ends at once. Returns those that show the odd text. */
async function showingVerbs(cli: TestCli): Promise<string[]> {
  const showing: string[] = []
  for (const verb of verbs.filter(
    ({ destroys, name }) => !destroys && !/^(bench|top|wipe-write)$/.test(name),
  )) {
    const name = `${verb.noun} ${verb.name}`.trim()
    if (checkText(await cli.run(...wordsFor(verb)), name)) showing.push(name)
  }
  return showing
}

describe('text of clients and servers', () => {
  it('is shown with escapes by every command, and is exact in JSON', async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'ternmq-text-'))
    const system = await TestSystem.start(t, { onDisk: true, settings: { storePathRootDir: dir } })
    t.after(() => rmSync(dir, { recursive: true }))
    const cli = Object.assign(new TestCli(system), { isTerminal: true, width: 1000 })
    const topics = ['orders', '%DLQ%billing']
    system.broker?.topics.putAll(
      topics.map((name) => topicConfig(name, { readQueueNums: 1, writeQueueNums: 1 })),
    )
    const client = await system.client({ instanceName: ODD })
    await untilTopic(client, '%DLQ%billing')
    const message = { body: ODD, tag: ODD, keys: ODD, properties: { [ODD]: ODD } }
    const { messageId } = await client.producer().send({ topic: 'orders', ...message })
    await client.producer().send({ topic: '%DLQ%billing', ...message })
    let isConsumed = false
    void client.consumer({ group: 'billing', topic: 'orders', filter: ODD, from: 'earliest' }).run(() => {
      isConsumed = true
    })
    await until(() => isConsumed)
    const showing = [
      ['tail', 'orders', '--from', '0', '--max', '1'],
      ['message', 'print', 'orders'],
      ['message', 'get', 'orders', messageId],
      ['group', 'clients', 'billing'],
      ['group', 'status', 'billing'],
      ['group', 'producers'],
      ['dlq', 'list', 'billing'],
      ['dlq', 'redrive', 'billing', '--dry-run'],
    ]
    for (const words of [...showing, ...showing.map((each) => [...each, '--json'])])
      assert.ok(checkText(await cli.run(...words), words.join(' ')), words.join(' '))
    assert.ok(checkText(await cli.run('mqadmin', 'consumerConnection', '-g', 'billing'), 'mqadmin'))
    assert.ok(checkText(await cli.run('group', 'status', 'billing', '--stack'), 'stack'))
    const [row] = await cli.json<{ body: string; tag: string }[]>('message', 'print', 'orders')
    assert.deepEqual([row?.body, row?.tag], [ODD, ODD])
    assert.ok((await showingVerbs(cli)).length > 3)
    await client.close()
    await system.stopBroker()
    assert.ok(checkText(await cli.run('store', 'dump', dir), 'store dump'))
  })

  it('is whole in pipes and JSON, until a list is too large [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const cli = Object.assign(new TestCli(system), { isTerminal: false })
    system.broker?.topics.putAll([topicConfig('orders', { readQueueNums: 1, writeQueueNums: 1 })])
    const client = await system.client()
    await untilTopic(client, 'orders')
    const [long, large] = [`${'a'.repeat(99)}😀END`, 'x'.repeat(3_500_000)]
    for (const body of [long, Buffer.from([0xff, 0x61]), large, large, large, large, large])
      await client.producer().send({ topic: 'orders', body })
    type Shown = { body: string; bodyBase64?: string; isBodyCut?: boolean }
    const { out } = await cli.run('message', 'print', 'orders', '--json')
    const rows: Shown[] = JSON.parse(out)
    assert.deepEqual([rows[0]?.body, rows[0]?.bodyBase64, rows[1]?.bodyBase64], [long, undefined, '/2E='])
    assert.deepEqual(
      [rows[5]?.body.length, rows[5]?.isBodyCut, rows[6]?.isBodyCut],
      [large.length, undefined, true],
    )
    assert.ok((await cli.run('message', 'print', 'orders', '--max', '1')).out.includes(long))
  })

  it('is shown with escapes in the errors of every command [sweep]', async (t) => {
    const cli = Object.assign(new TestCli(await TestSystem.start(t)), { isTerminal: true, width: 1000 })
    cli.onRequest = () => {
      throw new ClientError('refused', ODD, { responseCode: 1 })
    }
    assert.ok((await showingVerbs(cli)).length > 60)
    assert.ok(checkText(await cli.run('doctor'), 'doctor'))
  })

  it('is shown with escapes in the log', () => {
    const entry = {
      level: 40,
      time: 0,
      msg: ODD,
      [ODD]: ODD,
      list: [ODD],
      err: { stack: `${ODD}\n    at f` },
    }
    for (const format of ['text', 'json'] as const) {
      const lines: string[] = []
      const output = new LogOutput((text) => void lines.push(text), true)
      output.setFormat(format)
      output.write(`${JSON.stringify(entry)}\n`)
      const out = lines.join('')
      assert.ok(checkText({ out, error: '' }, format))
      if (format === 'json') assert.deepEqual(JSON.parse(out), entry)
    }
  })

  it('reaches the streams of a command through one file only', () => {
    const files = readdirSync('src/admin', { recursive: true, encoding: 'utf8' })
    const writing = files.filter(
      (file) =>
        file.endsWith('.ts') &&
        /environment\.(write|writeError|ask|askSecret)\b/.test(readFileSync(`src/admin/${file}`, 'utf8')),
    )
    assert.match(writing.join(), /^cli.screen\.ts$/)
  })
})
