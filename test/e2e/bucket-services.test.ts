import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { mockServer, refusal, TEST_KEYS } from '#ternmq/base/host/test-kit/test-s3.ts'
import { SERVICES, serving } from '#ternmq/base/host/test-kit/test-s3-services.ts'
import { startCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

const BODY = 'a message for the bucket'
const busy = refusal(503, 'SlowDown', { 'retry-after': '1' })

describe('The program with a mock of a cloud service [sweep]', () => {
  it('uploads, backs up and restores through a proxy, and shows its repeated attempts', async (t) => {
    const objects = new Map<string, Buffer>()
    const serve = serving(SERVICES.gcs, objects)
    let busyCount = 0
    const proxy = await mockServer(t, (...args) => (busyCount-- > 0 ? busy : serve)(...args))
    const environment = {
      ...TEST_KEYS,
      AWS_ENDPOINT_URL: 'http://s3.test',
      http_proxy: proxy.endpoint,
      no_proxy: '',
    }
    const settings = { tieredStoreUrl: 's3://shop/tier', tieredStoreUploadIntervalMs: 200 }
    const cluster = await startCluster({ t, shape: 'single', environment, settings })
    await (await cluster.client()).producer().send({ topic: 'orders', body: BODY })
    await eventually(() => [...objects.values()].some((content) => content.includes(BODY)))
    await cluster.broker().stop()
    const dir = testFolder(t)
    for (const [store, ...words] of [
      ['a', 'tier', 'restore', '--tiered-store-url', settings.tieredStoreUrl],
      ['a', 'backup', 's3://shop/backups'],
      ['b', 'restore', 's3://shop/backups'],
    ]) {
      busyCount = 1
      const args = [...words, '--store-path-root-dir', `${dir}/${store}`]
      const { code, stderr } = await new ServerProcess(t, args, { environment }).ended
      assert.equal(code, 0, stderr)
      assert.match(stderr, /throttles requests \(503 SlowDown\)\. Trying again in 1 s, and for up to 300 s/)
    }
  })

  it('ends a command that waits for the server when it is interrupted', async (t) => {
    const { endpoint, seen } = await mockServer(t, refusal(503, 'SlowDown', { 'retry-after': '200' }))
    const environment = { ...TEST_KEYS, AWS_ENDPOINT_URL: endpoint }
    const args = ['restore', 's3://shop/backups', '--store-path-root-dir', testFolder(t)]
    const command = new ServerProcess(t, args, { environment })
    await eventually(() => seen.length > 0)
    assert.match((await command.stop('SIGINT')).stderr, /interrupted\. The restore is not finished/)
  })
})
