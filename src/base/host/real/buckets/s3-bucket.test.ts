import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import fc from 'fast-check'
import { BucketError } from '../../../bucket.ts'
import { VirtualClock } from '../../simulated/virtual-clock.ts'
import { streamedBody, textBody } from '../../test-kit/bucket.contract.ts'
import { type Handler, HastyClock, mockServer, refusal, reply, testBucket } from '../../test-kit/test-s3.ts'

const body = textBody('123456789')
const silence: Handler = () => undefined
const listing = (inner: string): string => `<ListBucketResult>${inner}</ListBucketResult>`
const entry = (key: string): string => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`
const more = (token: string): string =>
  `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`

describe('A bucket on an S3 server', () => {
  it('signs condition, checksum, token and encryption, and keeps its connection', async (t) => {
    const { endpoint, seen } = await mockServer(t, reply(200))
    const bucket = testBucket(t, { endpoint: `${endpoint}/base/`, kmsKeyId: 'k' })
    for (const key of ['a', 'b']) await bucket.create(key, body)
    const { url, headers, socket } = seen[0] ?? assert.fail()
    assert.equal(url, '/base/shop/p/a')
    for (const [name, value] of Object.entries({
      'if-none-match': '*',
      'x-amz-checksum-crc32': 'y/Q5Jg==',
      'x-amz-security-token': 'hush-token',
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': 'k',
    })) {
      assert.equal(headers[name], value)
      assert.match(headers.authorization ?? '', new RegExp(`;${name}[;,]`))
    }
    assert.ok(socket === seen[1]?.socket)
  })

  it('repeats transient failures with growing pauses', async (t) => {
    const failures: Handler[] = [
      refusal(503, 'SlowDown'),
      reply(429),
      reply(502, '<html>'),
      refusal(409, 'ConditionalRequestConflict'),
      refusal(400, 'RequestTimeout'),
      refusal(200, 'InternalError'),
      ({ socket }) => socket.destroy(),
    ]
    for (const failure of failures) {
      const clock = new HastyClock(Date.now())
      const bucket = testBucket(t, await mockServer(t, failure, failure, failure, reply(200), failure), {
        clock,
      })
      assert.equal(await bucket.create('a', body), true)
      assert.deepEqual(bucket.requests.put, { count: 4, failures: 3, bytes: 9 })
      assert.deepEqual(
        clock.pausesMs.map((ms) => Math.floor(Math.log2(ms / 50))),
        [0, 1, 2],
      )
      await assert.rejects(bucket.list(''), BucketError)
      assert.equal(bucket.requests.list.count, 6)
    }
  })

  it('names a lasting cause after one request, without secrets or request ids', async (t) => {
    const causes: [Handler, RegExp][] = [
      [refusal(404, 'NoSuchBucket'), /the bucket shop does not exist/],
      [reply(404, '<p>hush-token'), /like an S3 server/],
      [refusal(403, 'InvalidAccessKeyId'), /AWS_ACCESS_KEY_ID/],
      [refusal(403, 'SignatureDoesNotMatch'), /AWS_SECRET_ACCESS_KEY/],
      [refusal(400, 'ExpiredToken'), /AWS_SESSION_TOKEN/],
      [refusal(403, 'RequestTimeTooSkewed'), /clock/],
      [refusal(403, 'AccessDenied'), /permission s3:(Get|Delete)Object/],
      [refusal(400, 'KMS.DisabledException'), /tieredStoreKmsKeyId/],
      [
        refusal(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-west-1' }),
        /tieredStoreRegion=eu-west-1/,
      ],
      [reply(307, '', { location: '/elsewhere' }), /follows no redirect/],
      [refusal(400, 'Novel'), /Bad \*\*\* in \*\*\* \(400 Novel\)/],
    ]
    for (const [handler, message] of causes) {
      const mock = await mockServer(t, handler)
      const bucket = testBucket(t, mock)
      for (const text of await Promise.all([
        bucket.get('a').catch(inspect),
        bucket.delete('a').catch(inspect),
      ])) {
        assert.match(String(text), message)
        assert.doesNotMatch(String(text), /hush|4442587/)
      }
      assert.equal(mock.seen.length, 2)
    }
  })

  it('does not take a web page for a success', async (t) => {
    const bucket = testBucket(t, await mockServer(t, reply(200, '<html>Log in</html>')))
    await assert.rejects(bucket.put('a', body), /like an S3 server/)
    await assert.rejects(bucket.list(''), /like an S3 server/)
  })

  it('leaves out a condition that is not implemented, unless it has worked before', async (t) => {
    const plain: Handler = (request, response) =>
      (request.headers['if-none-match'] ? refusal(501, 'NotImplemented') : reply(200))(request, response)
    const bucket = testBucket(t, await mockServer(t, plain))
    assert.deepEqual([await bucket.create('a', body), await bucket.create('a', body)], [true, true])
    assert.equal(bucket.requests.put.count, 3)
    const changing = testBucket(t, await mockServer(t, refusal(412, 'PreconditionFailed'), plain))
    assert.equal(await changing.create('a', body), false)
    await assert.rejects(changing.create('a', body), /501/)
  })

  it('sends no large body that the server refuses first, and sends it without 100 Continue', async (t) => {
    const [mock, large] = [await mockServer(t), streamedBody(Buffer.alloc(2 << 20))]
    mock.server.once('checkContinue', (_, response) => response.writeHead(412).end())
    assert.equal(await testBucket(t, mock, { clock: new VirtualClock(0) }).create('a', large), false)
    mock.server.once('checkContinue', reply(200))
    await testBucket(t, mock).put('a', large)
    mock.server.on('checkContinue', (_, response) => response.writeHead(200).end())
    const endless = {
      ...large,
      bytes: 2 ** 30,
      chunks: () => new Array<Buffer>(1024).fill(Buffer.alloc(1 << 20)),
    }
    await assert.rejects(testBucket(t, mock).put('a', endless), BucketError)
  })

  it('cuts the range from the response of a server that ignores it', async (t) => {
    let handler = silence
    const bucket = testBucket(t, await mockServer(t, (request, response) => handler(request, response)))
    const property = fc.asyncProperty(
      fc.array(fc.string()),
      fc.nat(30),
      fc.nat(30),
      fc.boolean(),
      async (parts, at, bytes, hasLength) => {
        handler = (_, response) => {
          if (hasLength) response.setHeader('content-length', parts.join('').length)
          for (const part of parts) response.write(part)
          response.end()
        }
        assert.equal(String(await bucket.get('a', { at, bytes })), parts.join('').slice(at, at + bytes))
      },
    )
    await fc.assert(property, { seed: 1, numRuns: 50 })
  })

  it('returns no truncated or shifted range', async (t) => {
    const part = (text: string, range: string): Handler =>
      reply(206, text, { 'content-range': `bytes ${range}` })
    const cut: Handler = ({ socket }) => socket.end('HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nabc')
    const bucket = testBucket(t, await mockServer(t, cut, part('c', '2-2/9'), part('cde', '2-4/9')))
    assert.equal(String(await bucket.get('a', { at: 2, bytes: 3 })), 'cde')
    await assert.rejects(bucket.get('a', { at: 1, bytes: 3 }), /another range/)
  })

  it('follows pages, also empty ones, and accepts no incomplete listing', async (t) => {
    const pages = [entry('p/a&amp;') + entry('p/dir/') + more('x+='), more('y'), entry('p/b')]
    const mock = await mockServer(t, ...pages.map((page) => reply(200, listing(page))))
    assert.deepEqual(await testBucket(t, mock).list('', '0'), [
      { key: 'a&', bytes: 1 },
      { key: 'b', bytes: 1 },
    ])
    assert.deepEqual(
      mock.seen.map(({ url }) => url?.split('&').at(-1)),
      ['start-after=p%2F0', 'continuation-token=x%2B%3D', 'continuation-token=y'],
    )
    for (const text of [
      '',
      listing(entry('p/a')).slice(0, -5),
      ...[more(''), more('same'), entry('q/a')].map(listing),
    ])
      await assert.rejects(testBucket(t, await mockServer(t, reply(200, text))).list(''), BucketError)
  })

  it('gives up on a silent server, also with requests that wait for a connection [sweep]', async (t) => {
    const [mock, clock] = [await mockServer(t, silence), new VirtualClock(0)]
    const bucket = testBucket(t, mock, { clock })
    const calls = Array.from({ length: 140 }, () =>
      assert.rejects(bucket.get('a'), /does not respond in time/),
    )
    while (mock.seen.length < 64) await once(mock.server, 'request')
    await clock.advanceUntilSettled(Promise.all(calls), 60_000)
  })

  it('leaves no timer or connection when it is closed', async (t) => {
    const [mock, clock] = [await mockServer(t, silence), new VirtualClock(0)]
    const bucket = testBucket(t, mock, { clock })
    const call = assert.rejects(bucket.get('a'), /is closed/)
    const [{ socket }] = await once(mock.server, 'request')
    bucket.close()
    await Promise.all([call, once(socket, 'close')])
    assert.equal(clock.timerCount, 0)
  })
})
