import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Bucket } from '../../../bucket.ts'
import { checkConditionalWrites } from '../../../conditional-writes.ts'
import { streamedBody, textBody } from '../../test-kit/bucket.contract.ts'
import { mockServer, refusal, reply, TEST_KEYS, testBucket } from '../../test-kit/test-s3.ts'
import { SERVICES, serving } from '../../test-kit/test-s3-services.ts'
import { signedForGoogle } from './s3-dialects.ts'

async function probe(bucket: Bucket, key = 'probe'): Promise<void> {
  assert.equal(await bucket.create(key, textBody('first')), true)
  await checkConditionalWrites(bucket, key, 'broker')
}

describe('A bucket of another service', () => {
  for (const name of ['aws', 'oss', 'ossBehindGateway', 'cos', 'gcs', 'r2'] as const)
    it(`lets one of several writers create an object: ${name}`, async (t) => {
      const mock = await mockServer(t, serving(SERVICES[name]))
      const writers = [0, 1, 2].map(() => testBucket(t, { ...mock, encryption: 'AES256' }))
      await Promise.all(writers.map((bucket, index) => probe(bucket, `probe-${index}`)))
      const results = await Promise.all(
        writers.map((bucket, index) => bucket.create('a', streamedBody(Buffer.alloc(400_000, index)))),
      )
      const stored = await testBucket(t, mock).get('a')
      assert.deepEqual(
        results,
        writers.map((_, index) => stored?.equals(Buffer.alloc(400_000, index))),
      )
      await writers[0]?.put('a', textBody('replaced'))
      assert.equal(String(await writers[1]?.get('a')), 'replaced')
      const headers = mock.seen.findLast(({ method }) => method === 'PUT')?.headers ?? {}
      assert.equal('content-md5' in headers, name !== 'aws' && name !== 'ossBehindGateway')
    })

  for (const name of ['versionedOss', 'gcsBehindGateway', 'b2'] as const)
    it(`fails the probe, but serves a single writer: ${name}`, async (t) => {
      const bucket = testBucket(t, await mockServer(t, serving(SERVICES[name])))
      await assert.rejects(probe(bucket), /ignores conditional writes.*tieredStoreSingleWriter/)
      const { count } = bucket.requests.put
      assert.equal(await bucket.create('a', textBody('text')), true)
      assert.deepEqual([String(await bucket.get('a')), bucket.requests.put.count], ['text', count + 1])
    })

  it('keeps the condition that has passed the probe', async (t) => {
    const marks: Record<string, string> = {}
    const bucket = testBucket(t, await mockServer(t, serving({ ...SERVICES.aws, marks })))
    await probe(bucket)
    marks.server = 'UploadServer'
    await bucket.list('')
    assert.equal(await bucket.create('probe', textBody('second')), false)
  })

  it('names the setting for host addressing', async (t) => {
    for (const code of ['SecondLevelDomainForbidden', 'PathStyleDomainForbidden'])
      await assert.rejects(
        testBucket(t, await mockServer(t, refusal(403, code))).list(''),
        /Set tieredStoreAddressing=host/,
      )
  })

  it('sends MD5 instead of CRC-32 on request, and shows the name of a refused header', async (t) => {
    const text = "Unsupported header 'x-amz-checksum-crc32' in x-amz-4442587FB7D0A2F9"
    const mock = await mockServer(t, reply(400, `<Error><Code>Odd</Code><Message>${text}</Message></Error>`))
    const variables = { ...TEST_KEYS, AWS_REQUEST_CHECKSUM_CALCULATION: 'WHEN_REQUIRED' }
    await assert.rejects(
      testBucket(t, mock, { variables }).put('a', textBody('abc')),
      /header 'x-amz-checksum-crc32' in \*\*\*/,
    )
    const { headers } = mock.seen[0] ?? assert.fail()
    assert.deepEqual(
      [headers['content-md5'], headers['x-amz-checksum-crc32']],
      ['kAFQmDzST7DWlj99KOF/cg==', undefined],
    )
    assert.match(headers.authorization ?? '', /;content-md5;/)
  })

  it('signs for Google as curl 7.88 does with --aws-sigv4 goog:goog:auto:storage', () => {
    const headers = {
      host: 'storage.test',
      'x-amz-date': '20270105T162625Z',
      'x-goog-if-generation-match': '0',
    }
    const keys = { accessKeyId: 'the-id', secretAccessKey: 'hush-secret' }
    assert.equal(
      signedForGoogle({ method: 'PUT', path: '/shop/p/a', headers }, { keys, region: 'auto' }).headers
        .authorization,
      'GOOG4-HMAC-SHA256 Credential=the-id/20270105/auto/storage/goog4_request, SignedHeaders=host;x-goog-content-sha256;x-goog-date;x-goog-if-generation-match, Signature=1da3374fa06dd0ff48283273ae0c3f2579dabcf2712157f340d0f9f239f707e0',
    )
  })
})
