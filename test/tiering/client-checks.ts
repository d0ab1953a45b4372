import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import {
  bucketContract,
  conditionContract,
  streamedBody,
  textBody,
} from '#ternmq/base/host/test-kit/bucket.contract.ts'
import { mapConcurrently } from '#ternmq/base/map-concurrently.ts'
import { probeBucket } from '#ternmq/tiering/owner/probe.ts'
import { type ClientOptions, MINIO_KMS_KEY, type S3Server } from './s3-server.ts'
import type { Scenarios } from './scenarios.ts'

/** The S3 client, without a broker. */
export function clientChecks(server: S3Server): Scenarios {
  const contract = Object.entries({ ...bucketContract, ...(server.kind !== 'garage' && conditionContract) })
  return {
    ...Object.fromEntries(
      contract.map(([name, check]) => {
        const url = `${server.newUrl()}/odd |*<%2F>`
        return [name, () => check((folder) => server.open({ url, folder }))]
      }),
    ),
    ...Object.fromEntries(
      mistakesAt(server).map(([name, options, message]) => [
        `names a wrong ${name}`,
        () => checkMistake(server, options, message),
      ]),
    ),
    'lists more than one page': () => checkPages(server),
    'passes the probe only with conditional writes, or as a single writer': () => checkProbe(server),
    ...(server.kind === 'minio' && { 'encrypts objects': () => checkEncryption(server) }),
  }
}

type Mistake = readonly [name: string, options: ClientOptions, message: RegExp]

function mistakesAt({ kind, endpoint }: S3Server): Mistake[] {
  const clock = Object.assign(new RealClock(), { nowMs: () => Date.now() - 2 * 86_400_000 })
  const mistakes: Mistake[] = [
    ['bucket', { url: 's3://other/x' }, /the bucket other does not exist/],
    ['access key', { variables: { AWS_ACCESS_KEY_ID: 'unknown' } }, /Check AWS_ACCESS_KEY_ID/],
    ['secret', { variables: { AWS_SECRET_ACCESS_KEY: 'other' } }, /Check AWS_SECRET_ACCESS_KEY/],
    ['region', { region: 'us-west-2' }, /region.*us-west-2. Set tieredStoreRegion/],
    ['clock', { clock }, /the clock of this machine/],
    [
      'scheme',
      { endpoint: endpoint.replace(/^\w+/, kind === 'minio' ? 'http' : 'https') },
      /tieredStoreEndpoint/,
    ],
  ]
  if (kind === 'minio')
    mistakes.push(['certificate', { variables: { AWS_CA_BUNDLE: '' } }, /Set AWS_CA_BUNDLE/])
  return mistakes
}

async function checkMistake(server: S3Server, options: ClientOptions, message: RegExp): Promise<void> {
  const bucket = server.open(options)
  await assert.rejects(bucket.get('a'), message)
  await assert.rejects(bucket.list(''), message)
  await assert.rejects(bucket.delete('a'), message)
  await assert.rejects(bucket.create('a', textBody('x')), message)
  await assert.rejects(bucket.put('a', streamedBody(Buffer.alloc(16 << 20))), message)
}

async function checkPages(server: S3Server): Promise<void> {
  const bucket = server.open({ folder: 'a%|@ +b' })
  const keys = Array.from({ length: 1020 }, (_, index) => `m/${1000 + index}`)
  await mapConcurrently(keys, 16, (key) => bucket.put(key, textBody('x')))
  const listed = keys.map((key) => ({ key, bytes: 1 }))
  assert.deepEqual(await bucket.list(''), listed)
  assert.deepEqual(await bucket.list('m/', keys[9]), listed.slice(10))
  assert.equal(bucket.requests.list.count, 4)
}

async function checkProbe(server: S3Server): Promise<void> {
  const bucket = server.open()
  await probeBucket(bucket, new RealRandom(), true)
  const probe = probeBucket(bucket, new RealRandom(), false)
  await (server.kind === 'garage' ? assert.rejects(probe, /ignores conditional writes/) : probe)
  assert.deepEqual(await bucket.list(''), [])
}

async function checkEncryption(server: S3Server): Promise<void> {
  const text = 'a confidential message'
  for (const options of [{}, { encryption: 'AES256' }, { encryption: 'aws:kms', kmsKeyId: MINIO_KMS_KEY }]) {
    const bucket = server.open(options)
    await bucket.create('a', textBody(text))
    assert.equal(String(await bucket.get('a', { at: 2, bytes: 99 })), text.slice(2))
    assert.deepEqual(await bucket.list(''), [{ key: 'a', bytes: text.length }])
    const stored = await readFile(join(server.bucketDir, new URL(bucket.url).pathname, 'a/xl.meta'))
    assert.equal(stored.includes(text), !options.encryption)
  }
  await assert.rejects(server.open({ kmsKeyId: 'unknown' }).put('a', textBody(text)), /tieredStoreKmsKeyId/)
}
