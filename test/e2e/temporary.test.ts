import assert from 'node:assert/strict'
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { hasMainPort } from '#ternmq/modules/contract/protocol.ts'
import { protocols } from '#ternmq/server/protocols.ts'
import { kafka } from '../gateways/drivers/kafka.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { addressesOf } from '../harness/temporary-server.ts'
import { testFolder } from '../harness/test-end.ts'
import { within } from '../harness/within.ts'

const START = ['start', '--temporary']

describe('ternmq start --temporary', () => {
  it('prints only the addresses, uses no other store or cluster, and leaves nothing', async (t) => {
    const [dir, home] = [testFolder(t), testFolder(t)]
    writeFileSync(
      join(home, 'broker.conf'),
      'storePathRootDir=real\nstorePathCommitLog=real-log\nnamesrvAddr=no\ntieredStoreUrl=no\n',
    )
    // a file with the name of a store's folder, beside the store
    writeFileSync(join(dir, 'ternmq'), '')
    const environment = { TMPDIR: dir, TERNMQ_RUN_DIR: home, TERNMQ_LISTEN_PORT: 'no', NAMESRV_ADDR: 'no' }
    const server = new ServerProcess(t, [...START, '-c', 'broker.conf'], { cwd: home, environment })
    const addresses = await addressesOf(server)
    const names = protocols.filter((each) => !hasMainPort(each)).map(({ name }) => name)
    assert.deepEqual(Object.keys(addresses), ['namesrv', ...names, 'dashboard', 'store'])
    const client = await kafka.connect(addresses.kafka ?? '')
    await client.createTopic?.('orders')
    await client.send('orders', 'a')
    await client.close()
    assert.ok(existsSync(`${addresses.store}/commitlog`))
    assert.deepEqual(readdirSync(home), ['broker.conf'])
    const { code, stdout } = await server.stop('SIGTERM')
    assert.deepEqual([code, stdout, readdirSync(dir)], [0, `${JSON.stringify(addresses)}\n`, ['ternmq']])
  })

  it('ends with its shards after a kill of its parent [sweep]', async (t) => {
    const TMPDIR = testFolder(t)
    const parent = new ServerProcess(t, [...START, '--shards', '2', '--protocols', 'mqtt'], {
      prefix: ['sh', '-c', '"$@"; exit', 'sh'],
      environment: { TMPDIR },
    })
    const addresses = await addressesOf(parent)
    assert.deepEqual(Object.keys(addresses), ['namesrv', 'grpc', 'mqtt', 'dashboard', 'store'])
    // the pipes close when all processes have ended
    const { stdout } = await parent.stop('SIGKILL')
    assert.deepEqual([stdout, readdirSync(TMPDIR)], [`${JSON.stringify(addresses)}\n`, []])
  })

  it('ends if nobody reads the addresses [sweep]', async (t) => {
    const TMPDIR = testFolder(t)
    const server = new ServerProcess(t, START, { environment: { TMPDIR } })
    await server.closeOutput()
    const { code } = await within(60_000, server.ended, () => 'the end of the server')
    assert.deepEqual([code, readdirSync(TMPDIR)], [0, []])
  })

  it('leaves nothing after a refusal [sweep]', async (t) => {
    const TMPDIR = testFolder(t)
    for (const [flag, reason] of [
      ['--store-path-root-dir=data', /--temporary creates its own store: remove --store-path-root-dir/],
      ['--protocols=kafak', /protocols must be all, or some of rocketmq, grpc, kafka, amqp, amqp-management/],
    ] as const) {
      const { code, stderr, stdout } = await new ServerProcess(t, [...START, flag], {
        environment: { TMPDIR },
      }).ended
      assert.match(stderr, reason)
      assert.deepEqual([code, stdout, readdirSync(TMPDIR)], [1, '', []])
    }
  })
})
