import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import kafkajs from 'kafkajs'
import { callOf } from '#ternmq/admin/calls/call.ts'
import { callVerb } from '#ternmq/admin/calls/call-verb.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { fieldsOf, shownRow } from '#ternmq/mcp/tool-row.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { javaHashCode } from '#ternmq/protocol/bytes/java-hash.ts'
import { jumpHash } from '#ternmq/protocol/bytes/jump-hash.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { DIALECTS } from '#ternmq/server/dialects.ts'
import { loadModuleTools } from '#ternmq/server/offers.ts'
import { offerNamed } from '#ternmq/server/test-kit/test-requests.ts'
import { until } from '../../harness/eventually.ts'
import { GROUP, kafkaUser, STACK_TRACE, TOPIC } from '../../harness/kafka-user.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { FaultLog, TestSystem } from '../../harness/test-system.ts'

type Listed = Readonly<Record<string, unknown>> & { readonly display?: Readonly<Record<string, unknown>> }

const ALIASES = /web%clicks|warehouse%loader/

/** The group has all messages of the topic before it. */
async function setUp(t: TestContext) {
  const system = await TestSystem.start(t, { settings: { kafkaListenPort: '0' } })
  const { host, port } = system.kafkaAddress ?? assert.fail()
  const user = await kafkaUser(`${host}:${port}`)
  t.after(user.close)
  const [cli, client] = [new TestCli(system), await system.client()]
  await until(async () => (await cli.run('topic', 'route', TOPIC)).exitCode === 0)
  await cli.json('group', 'create', GROUP)
  await cli.json('offset', 'reset', GROUP, TOPIC, '--to', 'earliest')
  const call = (words: string, options: Record<string, unknown>) =>
    callVerb(callOf(offerNamed(words) ?? assert.fail(), options), {
      ...{ client, user: undefined, clock: cli.clock, dialects: DIALECTS, modules: loadModuleTools },
      ...{ signal: cli.interruption.signal, reach: async () => undefined },
    })
  /** Checks that each message of a topic is in the partition that KafkaJS chooses. */
  const assertPartitions = async (topic: string, count: number): Promise<Listed[]> => {
    const partitionMetadata =
      (await user.admin.fetchTopicMetadata({ topics: [topic] })).topics[0]?.partitions ?? []
    const rows = await cli.json<Listed[]>('message', 'print', topic)
    assert.equal(rows.length, count)
    for (const { keyBase64, keys, queue } of rows) {
      const message = {
        key: keyBase64 ? Buffer.from(String(keyBase64), 'base64') : String(keys),
        value: null,
      }
      assert.equal(queue, kafkajs.Partitioners.DefaultPartitioner()({ topic, partitionMetadata, message }))
    }
    return rows
  }
  return { ...user, assertPartitions, call, cli, client, system }
}

it('TERN_GET_PROTOCOLS names the protocols with an open port', async (t) => {
  for (const [kafkaListenPort, protocols] of [
    ['0', 'rocketmq,kafka'],
    ['-1', 'rocketmq'],
  ] as const) {
    const system = await TestSystem.start(t, { settings: { kafkaListenPort, grpcServerMode: 'disabled' } })
    const { admin } = await system.client()
    const response = await admin.ask(system.addressOf('rocketmq'), { code: RequestCode.TERN_GET_PROTOCOLS })
    assert.equal(response.extFields?.protocols, protocols)
  }
})

describe('the names of Kafka in the tools', () => {
  it('are accepted and shown [sweep]', async (t) => {
    const { cli } = await setUp(t)
    cli.files.set('c.yaml', `topics: { ${TOPIC}: { perm: R } }\ngroups: { '${GROUP}': { retryMax: 3 } }`)
    for (const command of [
      ...[
        'topic list --groups',
        'topic summary',
        'group list',
        'group summary',
        'cluster problems',
        'offset changes',
      ],
      ...[
        `group queues ${GROUP}`,
        `group progress ${GROUP}`,
        `check lag ${GROUP}`,
        `dlq list ${GROUP}`,
        'broker audit',
      ],
      ...[
        `topic create ${TOPIC}`,
        `message send ${TOPIC} m`,
        `offset clone ${GROUP} other.group ${TOPIC}`,
        'diff c.yaml',
      ],
    ]) {
      const { error, out } = await cli.run(...command.split(' '))
      assert.match(out, /web\.clicks|warehouse\.loader:v2/, `${command}: ${out}${error}`)
      assert.doesNotMatch(out + error, ALIASES, `${command}: ${out}${error}`)
    }
    assert.match((await cli.run('topic', 'status', 'no.such')).error, /no\.such does not exist/)
    Object.assign(cli, { isTerminal: true, typed: TOPIC })
    assert.match((await cli.run('topic', 'delete', TOPIC)).out, /Deleted topic web\.clicks/)
    assert.match(cli.question, /deletes topic web\.clicks .* Type web\.clicks to confirm/)
  })

  it('leave the fields of JSON, bodies, mqadmin and a typed alias as they are', async (t) => {
    const { call, cli } = await setUp(t)
    const [row] = await cli.json<Listed[]>('topic', 'summary')
    assert.deepEqual(
      [row?.topic, row?.groupList],
      ['web%clicks', [{ group: 'warehouse%loader|3Av2', lag: 5 }]],
    )
    assert.deepEqual(row?.display, { topic: TOPIC, groupList: [{ group: GROUP, lag: 5 }] })
    assert.match((await cli.run('message', 'find', TOPIC, 'c-2')).out, /plain web%clicks/)
    assert.match((await cli.run('mqadmin', 'topicList')).out, ALIASES)
    assert.match((await cli.run('topic', 'create', 'web%clicks')).out, ALIASES)
    assert.equal((await call('topic delete', { topic: TOPIC, preview: true })).confirm, TOPIC)
    assert.match(
      (await call('topic delete', { topic: TOPIC, confirm: TOPIC })).text ?? '',
      /Deleted topic web\.clicks/,
    )
  })

  it('keep the alias where a name would be unreadable, ambiguous or a part of a command', async (t) => {
    const { cli } = await setUp(t)
    for (const group of ["it's", 'a|0Ab', 'a|7Cb']) await cli.json('offset', 'clone', GROUP, group, TOPIC)
    const { out } = await cli.run('group', 'summary')
    for (const name of ["it's", 'a|0Ab', 'a|7Cb']) assert.ok(out.includes(name), name)
    const problem = (await cli.json<Listed[]>('cluster', 'problems')).find(({ group }) => group === 'it|27s')
    assert.match(String(problem?.display?.command ?? problem?.command), /'it\|27s'/)
  })

  it('apply with a broker that lacks the request for its protocols', async (t) => {
    const { cli } = await setUp(t)
    for (const kind of ['notSupported', 'noPermission'] as const) {
      cli.onRequest = ({ code }) => {
        if (code === RequestCode.TERN_GET_PROTOCOLS) throw new ClientError(kind, 'unknown request')
      }
      assert.match((await cli.run('topic', 'list')).out, /web\.clicks/)
      assert.equal((await cli.run('topic', 'status', TOPIC)).exitCode, 0)
    }
  })

  it('are translated as topics or as groups', async (t) => {
    const { cli } = await setUp(t)
    const { done } = await cli.json<Listed>('group', 'create', '%DLQ%a.b')
    assert.match(String(done), /\|25DLQ\|25a%b/)
    await cli.json('topic', 'create', 'a|3Ab')
    await cli.json('message', 'send', 'a|3Ab', 'm')
    await cli.json('group', 'create', 'a:b')
    await cli.json('offset', 'reset', 'a:b', 'a|3Ab', '--to', 'earliest')
    const rows = await cli.json<Listed[]>('group', 'queues', 'a:b')
    assert.equal((rows.find(({ topic }) => topic === 'a|3Ab') ?? assert.fail()).display?.topic, undefined)
  })

  it('keep a blank before the star of a pattern [sweep]', async (t) => {
    const { cli, system } = await setUp(t)
    for (const group of ['my app', 'mystery']) await cli.json('group', 'create', group)
    const target = new TestCli(await TestSystem.start(t))
    const { error, out } = await target.run('import', system.namesrv, '--groups', 'my *')
    const groups = (await target.run('export')).out
    assert.match(groups, /my\|20app/, out + error)
    assert.doesNotMatch(groups, /mystery/)
  })

  it('do not apply without a Kafka port, where % belongs to a namespace', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    await cli.json('topic', 'create', 'shop%orders')
    await until(async () => (await cli.run('topic', 'list')).out.includes('shop%orders'))
    const { error, exitCode } = await cli.run('group', 'create', 'bad name')
    assert.notEqual(exitCode, 0)
    assert.match(error, /No broker reports a port for Kafka clients.* use its alias 'bad\|20name'/)
  })
})

describe('the records of Kafka in the tools', () => {
  it('are found by any key [sweep]', async (t) => {
    const { cli } = await setUp(t)
    const bodies = async (...words: string[]): Promise<unknown[]> =>
      (await cli.json<Listed[]>('message', ...words)).map(({ body }) => body)
    for (const [key, body] of [
      ['{"id": 5}', 'json key'],
      ['0x0000002a', 'binary key'],
    ] as const) {
      assert.deepEqual(await bodies('find', TOPIC, key), [body])
      assert.deepEqual(await bodies('browse', TOPIC, '--key', key), [body])
      assert.deepEqual(await bodies('print', TOPIC, '--grep', key.slice(2)), [body])
      assert.ok((await cli.run('message', 'print', TOPIC)).out.includes(key))
      assert.deepEqual(await bodies('find', TOPIC, key, '--to', 'now-1h'), [])
    }
    await cli.json('message', 'send', TOPIC, 'fix', '--keys', '{"id": 5}')
    assert.deepEqual(await bodies('find', TOPIC, '{"id": 5}'), ['json key', 'fix'])
  })

  it('are exported as stored, and can be sent again', async (t) => {
    const { cli } = await setUp(t)
    const contents = async (topic: string): Promise<string[]> =>
      (await cli.json<Listed[]>('message', 'print', topic))
        .filter(({ isBodyNull }) => !isBodyNull)
        .map((row) => JSON.stringify([row.keys, row.keyBase64, row.headerList, row.body]))
        .sort()
    const csv = (await cli.run('message', 'export', TOPIC, '--format', 'csv')).out
    assert.match(csv, /^web%clicks,/m)
    assert.doesNotMatch(csv, /web\.clicks|0x0000002a|<null>/)
    const lines = (await cli.run('message', 'export', TOPIC)).out.split('\n')
    // a tombstone cannot be sent
    cli.files.set('m.ndjson', lines.filter((line) => !line.includes('isBodyNull')).join('\n'))
    await cli.json('topic', 'create', 'copy')
    await cli.json('message', 'send', 'copy', '--file', 'm.ndjson')
    assert.deepEqual(await contents('copy'), await contents(TOPIC))
  })

  it('bring no control characters to the terminal', async (t) => {
    const { cli, producer } = await setUp(t)
    const message = { key: 'a \rb', value: 'odd', headers: { '\u001b[2J': '\u0007' } }
    await producer.send({ topic: TOPIC, messages: [message] })
    const [row] = await cli.json<Listed[]>('message', 'find', TOPIC, message.key)
    for (const words of [
      ['print', TOPIC],
      ['get', TOPIC, String(row?.id)],
    ]) {
      const { out } = await cli.run('message', ...words)
      assert.match(out, /odd/)
      assert.doesNotMatch(out, /[^\P{Cc}\n]/u)
    }
  })

  it('show their headers, and not in the body', async (t) => {
    const { call, cli } = await setUp(t)
    const [row] = await cli.json<Listed[]>('message', 'find', TOPIC, '{"id": 5}')
    assert.equal(row?.keys, '')
    assert.deepEqual(row?.headerList, [
      { name: 'source', value: 'web' },
      { name: 'attempt', value: '0x00000003', valueBase64: 'AAAAAw==' },
    ])
    assert.match(
      (await cli.run('message', 'get', TOPIC, String(row?.id))).out,
      /^properties +source=web attempt=0x00000003$/m,
    )
    for (const command of ['message print', 'message browse', 'tail --from now-1h --max 1'])
      assert.match(
        (await cli.run(...command.split(' '), TOPIC, '--key', 'failed')).out,
        /^[^\\]* dead letter\n$/,
      )
    const letter = fieldsOf((await call('message find', { topic: TOPIC, key: 'failed' })).rows?.[0] ?? {})
    assert.deepEqual(letter.headerList, [{ name: 'trace', value: STACK_TRACE }])
    const { userData, ...trusted } = shownRow(letter, { charactersMax: 100, bodyFrom: 0 })
    assert.equal((userData as Listed).display?.body, 'dead letter')
    assert.doesNotMatch(JSON.stringify(trusted), /dead letter|failed|Listener|keyBase64/)
  })
})

describe('a key that a tool writes', () => {
  it("goes to the partition of Kafka's producer when it is sent or rescued [sweep]", async (t) => {
    const { assertPartitions, cli } = await setUp(t)
    for (const topic of [TOPIC, 'new.topic'])
      for (const key of [
        ['--keys', 'c-2'],
        ['--keys', 'two words'],
        ['--key-hex', '0x0000002a'],
        ['--key-hex', 'fffe80'],
      ])
        await cli.json('message', 'send', topic, 'fix', ...key)
    await assertPartitions('new.topic', 4)
    const lines = Array.from({ length: 30 }, (_, at) =>
      JSON.stringify({ keys: 'k'.repeat(1 + (at % 10)), body: `${at}` }),
    )
    cli.files.set('m.ndjson', lines.join('\n'))
    await cli.json('message', 'send', TOPIC, '--file', 'm.ndjson')
    await assertPartitions(TOPIC, 39)
    await cli.json('topic', 'create', `${TOPIC}-rescue`, '--queues', '7')
    assert.match(
      (await cli.run('group', 'rescue', GROUP, TOPIC)).out,
      /Moved 39 messages to web\.clicks-rescue/,
    )
    const rows = await assertPartitions(`${TOPIC}-rescue`, 39)
    assert.deepEqual(
      rows.filter(({ keys }) => keys === 'k').map(({ body }) => body),
      ['0', '10', '20'],
    )
  })

  it('loses no blanks without a warning that says how to keep them', async (t) => {
    const { assertPartitions, cli } = await setUp(t)
    const send = async (topic: string, ...key: string[]): Promise<string> =>
      (await cli.run('message', 'send', topic, 'fix', ...key)).error
    assert.equal(await send(TOPIC, '--keys', 'a b'), '')
    const keys = [' x', 'a  b', 'x ']
    for (const key of keys)
      await send('exact', '--key-hex', /0x\w+/.exec(await send(TOPIC, '--keys', key))?.[0] ?? assert.fail())
    const rows = await assertPartitions('exact', 3)
    assert.deepEqual(rows.map((row) => Buffer.from(String(row.keyBase64), 'base64').toString()).sort(), keys)
  })

  it('is rescued only to queues that can be read [sweep]', async (t) => {
    const { cli } = await setUp(t)
    await cli.json('topic', 'create', 'narrow', '--read-queues', '1', '--write-queues', '8')
    await cli.json('group', 'rescue', GROUP, TOPIC, '--into', 'narrow')
    const rows = await cli.json<Listed[]>('message', 'print', 'narrow')
    assert.deepEqual(
      rows.map(({ queue }) => queue),
      [0, 0, 0, 0, 0],
    )
  })

  it('goes there when it is redriven [sweep]', async (t) => {
    const { assertPartitions, cli, client } = await setUp(t)
    for (const { offsetId, storeHost } of await assertPartitions(TOPIC, 5)) {
      const offset = String(Number.parseInt(String(offsetId).slice(16), 16))
      const extFields = {
        offset,
        group: 'warehouse%loader|3Av2',
        delayLevel: '-1',
        originTopic: 'web%clicks',
      }
      await client.admin.ask(String(storeHost), { code: RequestCode.CONSUMER_SEND_MSG_BACK, extFields })
    }
    await until(async () => (await cli.json<Listed[]>('dlq', 'list', GROUP)).length === 5)
    assert.match(
      (await cli.run('dlq', 'list', GROUP, '--key', '0x0000002a')).out,
      /^web\.clicks .* binary key$/m,
    )
    await cli.json('dlq', 'redrive', GROUP, '--target', 'origin')
    await assertPartitions(TOPIC, 10)
  })

  it('follows --queue and --partitioner', async (t) => {
    const { cli } = await setUp(t)
    await cli.json('topic', 'create', 'wide', '--queues', '50')
    const queueOf = async (...words: string[]): Promise<unknown> =>
      (await cli.json<Listed>('message', 'send', 'wide', 'm', '--keys', 'k', ...words)).queue
    assert.equal(await queueOf('--queue', '7'), 7)
    assert.equal(await queueOf('--message-group', 'g'), javaHashCode('g') % 50)
    assert.equal(
      await queueOf('--message-group', 'g', '--partitioner', 'grpc'),
      jumpHash(javaHashCode('g'), 50),
    )
    await assert.rejects(queueOf('--partitioner', 'x'), /must be one of rocketmq, grpc, kafka/)
    await assert.rejects(queueOf('--key-hex', '00'), /either --keys or --key-hex/)
  })
})

describe('the tools with Kafka clients', () => {
  it('show and change the settings of a topic', async (t) => {
    const { admin, cli } = await setUp(t)
    const change = (config: string): Promise<unknown> =>
      cli.json('topic', 'create', TOPIC, '--config', config)
    await change('retention.ms=86400000')
    const resources = [
      {
        type: kafkajs.ConfigResourceTypes.TOPIC,
        name: TOPIC,
        configNames: ['cleanup.policy', 'retention.ms'],
      },
    ]
    const described = await admin.describeConfigs({ resources, includeSynonyms: false })
    assert.deepEqual(
      described.resources[0]?.configEntries.map(({ configValue }) => configValue),
      ['compact', '86400000'],
    )
    await change('cleanup.policy=compact,delete,kafka.retention.ms=')
    await assert.rejects(change('retention.ms=soon'), /retention\.ms must be a whole number/)
    await assert.rejects(change('retenton.ms=1'), /Did you mean retention\.ms/)
    const rows = await cli.json<Listed[]>('topic', 'describe', TOPIC, '--unset')
    const values = resources[0]?.configNames.map(
      (name) => (rows.find(({ config }) => config === name) ?? assert.fail()).value,
    )
    assert.deepEqual(values, ['compact,delete', undefined])
    const { error } = await cli.run('topic', 'create', TOPIC, '--config', 'segment.jitter.ms=9')
    assert.match(error, /segment\.jitter\.ms has no effect/)
    assert.match((await cli.run('topic', 'describe', TOPIC)).out, /has no effect/)
  })

  it('list a consumer without a group', async (t) => {
    const { cli, system } = await setUp(t)
    const reader = new TestKafkaClient(
      await new RealNet(new FaultLog()).connect(system.kafkaAddress ?? assert.fail(), 30_000),
    )
    t.after(() => reader.close())
    await reader.ask(Fetch, { topics: [{ topic: TOPIC, partitions: [{ partition: 1, fetchOffset: 0 }] }] })
    const rows = (await cli.json<Listed[]>('client', 'list')).filter(({ kind }) => kind === 'consumer')
    assert.deepEqual(
      rows.map(({ group, protocol }) => [group, protocol]),
      [['', 'kafka']],
    )
  })

  it('list producers and members, and refuse the preview of a reset that would be refused [sweep]', async (t) => {
    const { call, cli, kafka, producer } = await setUp(t)
    const listed = async (): Promise<string[]> =>
      (await cli.json<Listed[]>('client', 'list'))
        .map(({ display, kind, protocol }) => `${protocol} ${kind} ${display?.group ?? '-'}`)
        .sort()
    assert.deepEqual(await listed(), ['kafka producer -'])
    const consumer = kafka.consumer({ groupId: GROUP, maxWaitTimeInMs: 50 })
    try {
      await consumer.subscribe({ topic: TOPIC })
      await new Promise((resolve, reject) =>
        consumer.run({ eachMessage: async (record) => resolve(record) }).catch(reject),
      )
      assert.deepEqual(await listed(), [`kafka consumer ${GROUP}`, 'kafka producer -'])
      const preview = { group: GROUP, topic: TOPIC, preview: true }
      const refusal = /cannot move group warehouse\.loader:v2 while it has Kafka members/
      await assert.rejects(call('offset reset', { ...preview, to: 'earliest' }), refusal)
      await assert.rejects(call('offset skip', preview), refusal)
    } finally {
      await consumer.disconnect()
    }
    await producer.disconnect()
    await until(async () => (await listed()).length === 0)
  })
})
