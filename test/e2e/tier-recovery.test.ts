import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { connect as connectAmqp } from 'amqplib'
import { connectAsync } from 'mqtt'
import { SharedSecretBox } from '#ternmq/auth/shared-secret-box.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import { connect } from '#ternmq/client/index.ts'
import { decodeDocument } from '#ternmq/tiering/format/document.ts'
import { eventually } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { Ending, testFolder } from '../harness/test-end.ts'
import { TestMachine } from '../harness/test-machine.ts'
import { GUARDED, ROOT } from './guarded.ts'

/** `TIER_SHAPE='--shards 2 --replicas 2'` tests other machines. */
const SHAPE = process.env.TIER_SHAPE?.split(' ') ?? []
const ALICE = { accessKey: 'alice', secretKey: 'alice-secret' }
const SETTINGS = {
  ...GUARDED,
  haSecret: 'a-long-replication-secret',
  mappedFileSizeCommitLog: 262_144,
  maxHashSlotNum: 100,
  maxIndexNum: 1000,
  fileReservedTime: 0,
  transactionCheckInterval: 200,
  transactionTimeOut: 200,
  transactionCheckMax: 1000,
  tieredStoreUploadIntervalMs: 300,
}

function filesIn(dir: string): string[] {
  const paths = readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((path) => `${dir}/${path}`)
  return paths.filter(
    (path) => statSync(path, { throwIfNoEntry: false })?.isFile() && !path.includes('.uploads'),
  )
}

function checkSecrets(dir: string, keys: readonly string[]): void {
  for (const path of filesIn(dir)) {
    const content = readFileSync(path)
    const text = `${content}${JSON.stringify(decodeDocument(content))}`
    assert.doesNotMatch(text, /-secret|PRIVATE KEY|\$7\$1000/, path)
    for (const key of keys) assert.ok(!text.includes(readFileSync(key, 'utf8').trim()), path)
    for (const [sealed] of text.matchAll(/\b\w{8}:gcm1:[\w+/=]+/g))
      assert.equal(new SharedSecretBox('').open(sealed), undefined)
  }
}

async function clientsOf(ending: Ending, { namesrv }: TestMachine, amqpPort: number) {
  const client = await connect({ namesrv, log: SILENT_LOG, ...ALICE })
  ending.after(() => client.close())
  const connection = await connectAmqp(`amqp://root:${ROOT.secretKey}@127.0.0.1:${amqpPort}`)
  ending.after(() => connection.close())
  return { client, channel: await connection.createConfirmChannel() }
}

async function fill(machine: TestMachine, amqpPort: number): Promise<void> {
  await machine.run(`acl create-user alice --password ${ALICE.secretKey} --type Super`)
  await machine.run('device set-password sensor --password device-secret')
  await machine.cli.run('broker', 'set', 'someToken', 'setting-secret')
  for (const topic of ['orders', 'due']) await machine.run(`topic create ${topic}`)
  const ending = new Ending()
  try {
    const { channel, client } = await clientsOf(ending, machine, amqpPort)
    const [producer, popper] = [
      client.producer(),
      client.pop({ group: 'poppers', topic: 'due', from: 'earliest' }),
    ]
    await channel.assertQueue('jobs')
    channel.sendToQueue('jobs', Buffer.from('job'), { persistent: true })
    await channel.waitForConfirms()
    for (const body of ['acknowledged', 'popped']) {
      await producer.send({ topic: 'due', body })
      const message = await eventually(async () => (await popper.pull({ max: 1, waitMs: 100 }))[0] ?? false)
      await (body === 'popped' ? popper.postpone(message, 5000) : popper.ack(message))
    }
    await producer.send({ topic: 'due', body: 'timer', delayMs: 5000 })
    await client
      .transactionProducer({ group: 'shop', check: () => 'unknown' })
      .send({ topic: 'due', body: 'half' }, () => 'unknown')
    for (let count = 0; count < 32; count++)
      await producer.send({ topic: 'orders', body: randomBytes(30_000) })
  } finally {
    await ending.run()
  }
}

async function checkFilled(machine: TestMachine, amqpPort: number): Promise<void> {
  const ending = new Ending()
  try {
    const { channel, client } = await eventually(() => clientsOf(ending, machine, amqpPort))
    assert.equal(String(((await channel.get('jobs')) || undefined)?.content), 'job')
    await client
      .transactionProducer({ group: 'shop', check: () => 'commit' })
      .send({ topic: 'due', body: 'new' }, () => 'commit')
    const [due, orders] = [new Set<string>(), new Set<string>()]
    void client
      .pop({ group: 'poppers', topic: 'due', from: 'earliest' })
      .run(({ text }) => void due.add(text))
    void client
      .consumer({ group: 'readers', topic: 'orders', from: 'earliest' })
      .run(({ text }) => void orders.add(text))
    await eventually(() =>
      assert.deepEqual([[...due].sort(), orders.size], [['half', 'new', 'popped', 'timer'], 32]),
    )
  } finally {
    await ending.run()
  }
}

describe('ternmq tier', () => {
  it('replaces a machine from a bucket without secrets, and gives the bucket to a copy [sweep]', async (t) => {
    const [old, next, copy] = [
      await TestMachine.create(t),
      await TestMachine.create(t),
      await TestMachine.create(t),
    ]
    const [bucket, backups, conf] = [testFolder(t), testFolder(t), `${testFolder(t)}/broker.conf`]
    const settings = Object.entries({ ...SETTINGS, tieredStoreUrl: pathToFileURL(bucket) })
    writeFileSync(conf, settings.map((each) => each.join('=')).join('\n'), { mode: 0o600 })
    const { broker: mqttPort, namesrv: amqpPort } = await freePorts()
    const start = (machine: TestMachine): Promise<void> => {
      machine.cli.credentials = ROOT
      return machine.start('-c', conf, `amqpListenPort=${amqpPort}`, `mqttListenPort=${mqttPort}`, ...SHAPE)
    }
    const run = async (code: number, { dir }: TestMachine, ...words: string[]): Promise<string> => {
      const ended = await new ServerProcess(t, [...words, '-c', conf, '--store-path-root-dir', dir]).ended
      assert.equal(ended.code, code, ended.stderr)
      return ended.stdout + ended.stderr
    }
    await start(old)
    await fill(old, amqpPort)
    await eventually(() => filesIn(bucket).some((path) => path.includes('-segment-')))
    const filledMs = Date.now()
    await old.run('topic create last')
    const lastSnapshotMs = (name: string): number =>
      decodeDocument<{ snapshot: { atMs: number } }>(
        readFileSync(filesIn(`${bucket}/${name}/manifests`).sort().at(-1) ?? ''),
      )?.snapshot.atMs ?? 0
    await eventually(() =>
      readdirSync(bucket).every((name) => name.startsWith('.') || lastSnapshotMs(name) >= filledMs),
    )
    const keys = filesIn(old.dir).filter((path) => path.endsWith('secret.key'))
    const keyFlags = keys.flatMap((path) => ['--password-key', path])
    const backupUrl = pathToFileURL(backups).href
    assert.match(await run(0, old, 'backup', backupUrl), /own copies of .*secret\.key.*broker\.conf/)

    writeFileSync(`${conf}.key`, randomBytes(32).toString('base64'))
    assert.match(
      await run(1, next, 'tier', 'restore', '--password-key', `${conf}.key`),
      /no --password-key decrypts/,
    )
    assert.match(
      await run(0, next, 'tier', 'restore', ...keyFlags),
      /Missing: all that .* after its snapshot/,
    )
    await eventually(async () =>
      assert.match((await old.cli.run('message', 'send', 'last', 'x')).error, /taken over/),
    )
    await old.stop()
    await start(next)
    await checkFilled(next, amqpPort)
    const login = { username: 'sensor', password: 'device-secret', reconnectPeriod: 0 }
    await (await connectAsync(`mqtt://127.0.0.1:${mqttPort}`, login)).endAsync()
    await next.stop()

    assert.match(await run(0, copy, 'restore', backupUrl, '--without-users'), /are left out/)
    assert.match(await run(1, copy, 'tier', 'take-over'), /--accept-loss/)
    await run(0, copy, 'tier', 'take-over', '--accept-loss')
    await start(copy)
    await copy.server.logged('this broker now writes to the bucket')
    await eventually(() => copy.run('message send last x'))
    await copy.stop()
    await run(0, copy, 'tier', 'verify', '--full')
    for (const dir of [bucket, backups]) checkSecrets(dir, keys)
  })
})
