import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

interface Stored {
  readonly queue: number
  readonly body: string
  readonly tag: string
  readonly propertyMap: Readonly<Record<string, string>>
}

async function cliOf(t: TestContext, queues: number): Promise<TestCli> {
  const system = await TestSystem.start(t, { settings: { maxMessageSize: '65536' } })
  const cli = new TestCli(system)
  await cli.json('topic', 'create', 'orders', '--queues', String(queues))
  await untilTopic(await system.client(), 'orders')
  return cli
}

const SEND = ['message', 'send', 'orders', '--file']

function stored(cli: TestCli): Promise<Stored[]> {
  return cli.json<Stored[]>('message', 'print', 'orders', '--max', '10000')
}

describe('message send --file', () => {
  it('sends nothing of an export that has a record without a value', async (t) => {
    const cli = await cliOf(t, 1)
    const lineOf = (fields: object): string => JSON.stringify({ ...fields, flag: 0, propertyMap: {} })
    const valid = [lineOf({ body: 'a' }), lineOf({ body: '', bodyBase64: '/w==' })]
    for (const fields of [{ body: '', isBodyNull: true }, { body: '' }]) {
      cli.files.set('all.ndjson', [...valid, lineOf(fields), ...valid].join('\n'))
      const { error, exitCode, out } = await cli.run(...SEND, 'all.ndjson', '--json')
      assert.match(error, /all\.ndjson:3: .*null or empty value.*ternmq import/)
      const { nextLine, sent } = JSON.parse(out)
      assert.deepEqual([exitCode, sent, nextLine, await stored(cli)], [1, 0, 1, []])
    }
    assert.equal(
      (await cli.run(...SEND, 'all.ndjson', '--from-line', '4')).out,
      'Sent 2 messages to orders.\n',
    )
  })

  it('sends the lines of standard input in their order [sweep]', async (t) => {
    const cli = await cliOf(t, 2)
    const bodies = Array.from({ length: 600 }, (_, at) => `line ${at}`)
    cli.files.set('-', bodies.join('\n'))
    assert.equal((await cli.run(...SEND, '-', '--queue', '1')).out, 'Sent 600 messages to orders.\n')
    assert.deepEqual(
      (await stored(cli)).map(({ body, queue }) => `${queue} ${body}`),
      bodies.map((body) => `1 ${body}`),
    )
  })

  it('uses flags for what a message lacks, and keeps the messages of a hashKey in one queue', async (t) => {
    const cli = await cliOf(t, 8)
    cli.files.set('M.CSV', 'body,tag,hashKey,property.a,delayLevel\n1,A,x,own\n2,,y\n3,,x\nlater,,,,18\n')
    await cli.json(...SEND, 'M.CSV', '--tag', 'B', '--property', 'a=shared')
    assert.deepEqual(
      (await stored(cli)).map(
        ({ queue, body, tag, propertyMap }) => `${queue} ${body} ${tag} ${propertyMap.a}`,
      ),
      ['0 1 A own', '0 3 B shared', '1 2 B shared'],
    )
  })

  it('stops at a mistake, and continues without sending a message twice', async (t) => {
    const cli = await cliOf(t, 1)
    const large = Array.from({ length: 40_000 }, (_, at) => (Math.sin(at) * 1e9).toFixed(0)).join('')
    const lines = [
      { body: 'a' },
      { body: 'b', properties: { TAGS: 'x' } },
      { body: 'c' },
      { bdy: 'd' },
      { body: 'e' },
      { body: large },
      { body: 'f' },
    ]
    cli.files.set('m.ndjson', lines.map((line) => JSON.stringify(line)).join('\n'))
    const checked = await cli.run(...SEND, 'm.ndjson', '--dry-run')
    assert.match(checked.error, /m\.ndjson:2: property TAGS is reserved/)
    for (const [from, problem] of [
      [1, /m\.ndjson:2: property TAGS is reserved.*\n.*--from-line 2\n$/],
      [3, /m\.ndjson:4: key "bdy" is unknown.*\n.*--from-line 4\n$/],
      [5, /m\.ndjson:6: .*65536.*\n.*--from-line 6\n$/],
    ] as const) {
      const { out, error, exitCode } = await cli.run(...SEND, 'm.ndjson', '--from-line', String(from))
      assert.deepEqual([out, exitCode], ['Sent 1 message to orders.\n', 1])
      assert.match(error, problem)
    }
    await cli.json(...SEND, 'm.ndjson', '--from-line', '7')
    assert.equal((await stored(cli)).map(({ body }) => body).join(''), 'acef')
    assert.match((await cli.run(...SEND, 'none.csv')).error, /file none\.csv does not exist/)
    assert.equal((await cli.run('message', 'send', 'orders')).exitCode, 2)
  })
})
