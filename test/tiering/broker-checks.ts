import assert from 'node:assert/strict'
import { mockServer } from '#ternmq/base/host/test-kit/test-s3.ts'
import { startCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { type TestEnd, testFolder } from '../harness/test-end.ts'
import type { S3Server } from './s3-server.ts'
import type { Scenarios } from './scenarios.ts'

/** The bundled program, with its copy of AWS's SDK. */
export function brokerChecks(server: S3Server): Scenarios {
  return { 'a broker with a container role uploads a message, and no secret': (t) => checkUpload(t, server) }
}

async function checkUpload(t: TestEnd, server: S3Server): Promise<void> {
  const { AWS_ACCESS_KEY_ID: AccessKeyId, AWS_SECRET_ACCESS_KEY: secret = '', ...others } = server.environment
  const Expiration = new Date(Date.now() + 3_600_000)
  const role = await mockServer(t, (_, response) =>
    response.end(JSON.stringify({ AccessKeyId, SecretAccessKey: secret, Token: '', Expiration })),
  )
  const url = server.newUrl()
  const cluster = await startCluster({
    t,
    shape: 'single',
    environment: { ...others, HOME: testFolder(t), AWS_CONTAINER_CREDENTIALS_FULL_URI: role.endpoint },
    settings: { tieredStoreUrl: url, tieredStoreUploadIntervalMs: 200 },
  })
  const [broker, bucket] = [cluster.broker(), server.open({ url })]
  const body = 'a message for the bucket'
  await (await cluster.client()).producer().send({ topic: 'orders', body })
  if (server.kind === 'garage') {
    await broker.process.printed(/ignores conditional writes/)
    assert.deepEqual(await bucket.list('broker-a/manifests/'), [])
    await broker.restart({ settings: { tieredStoreSingleWriter: true } })
  }
  const objects = await eventually(async () => {
    const all = await Promise.all((await bucket.list('')).map(({ key }) => bucket.get(key)))
    return all.some((content) => content?.includes(body)) && all
  })
  await broker.stop()
  assert.ok(![...objects, broker.process.stdout].some((content) => content?.includes(secret)))
}
