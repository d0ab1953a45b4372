import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { IncomingMessage, Server } from 'node:http'
import { createServer } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { describe, it, type TestContext } from 'node:test'
import { inspect } from 'node:util'
import { streamedBody, textBody } from '../../test-kit/bucket.contract.ts'
import { testPem, testPemPath } from '../../test-kit/test-pem.ts'
import { type Handler, mockServer, reply, TEST_KEYS, testBucket } from '../../test-kit/test-s3.ts'
import { SERVICES, serving } from '../../test-kit/test-s3-services.ts'
import type { EnvVariables } from './s3-packages.ts'
import { proxyOf } from './s3-proxy.ts'

async function secureServer(t: TestContext, handler: Handler): Promise<{ server: Server; endpoint: string }> {
  const server = createServer({ cert: testPem('server.pem'), key: testPem('server.key') }, handler)
  t.after(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, endpoint: `https://localhost:${(server.address() as AddressInfo).port}` }
}

/** Connects each tunnel to the one server. */
function tunnels(proxy: Server, endpoint: string, status = 200): IncomingMessage[] {
  const seen: IncomingMessage[] = []
  proxy.on('connect', (request: IncomingMessage, socket: Socket) => {
    seen.push(request)
    socket.write(`HTTP/1.1 ${status} Status\r\n\r\n`)
    pipeline(socket, connect(Number(new URL(endpoint).port), '127.0.0.1'), socket, () => socket.destroy())
  })
  return seen
}

const given = (more: EnvVariables): { variables: EnvVariables } => ({
  variables: { ...TEST_KEYS, AWS_CA_BUNDLE: testPemPath('ca.pem'), ...more },
})
const withLogin = (url: string): string => url.replace('//', '//ann:hush%40@')
const LOGIN = `Basic ${btoa('ann:hush@')}`

describe('The proxy of a bucket', () => {
  it('follows the variables', () => {
    const hostOf = (url: string, variables: EnvVariables): string | undefined =>
      proxyOf(new URL(url), variables)?.host
    const both = { HTTPS_PROXY: 'secure.test:3128', HTTP_PROXY: ' http://plain.test\r\n' }
    assert.equal(hostOf('https://s3.test', both), 'secure.test:3128')
    assert.equal(hostOf('http://s3.test', both), 'plain.test')
    assert.equal(hostOf('https://s3.test', { ...both, https_proxy: '' }), undefined)
    assert.equal(hostOf('http://127.0.0.1:9000', both), undefined)
    for (const [NO_PROXY, direct, proxied] of [
      ['a.test, S3.test', 'shop.s3.test', 'nos3.test'],
      ['.s3.test *.b.test', 's3.test', 'test'],
      ['s3.test:443', 's3.test', 's3.test:9000'],
      ['10.0.0.0/8,11.0.0.0/99', '10.1.2.3', '11.1.2.3'],
      ['2.3,10.1.2.4', '10.1.2.4', '10.1.2.3'],
      ['fd00::/8', '[fd00::1]', '[fe00::1]'],
      ['fd00::1', '[fd00::1]:9000', '[fd00::2]'],
    ])
      assert.deepEqual(
        [direct, proxied].map((host) => hostOf(`https://${host}`, { ...both, NO_PROXY })),
        [undefined, 'secure.test:3128'],
      )
    assert.equal(hostOf('https://s3.test', { HTTPS_PROXY: 'socks5://p.test', no_proxy: '*' }), undefined)
    assert.throws(() => hostOf('https://s3.test', { HTTPS_PROXY: 'socks5://p.test' }), /HTTPS_PROXY must be/)
  })

  for (const scheme of ['http', 'https']) {
    const start = scheme === 'http' ? mockServer : secureServer

    it(`keeps one tunnel for TLS, and checks the certificate of the server: ${scheme}`, async (t) => {
      const [mock, proxy] = [await secureServer(t, serving(SERVICES.aws)), await start(t, reply(500))]
      const seen = tunnels(proxy.server, mock.endpoint)
      const HTTPS_PROXY = withLogin(proxy.endpoint)
      const [bucket, content] = [testBucket(t, mock, given({ HTTPS_PROXY })), Buffer.alloc(700_000, 'ab')]
      await bucket.put('a', streamedBody(content))
      assert.ok((await bucket.get('a'))?.equals(content))
      assert.ok(await testBucket(t, mock, given({ HTTPS_PROXY, NO_PROXY: 'localhost' })).get('a'))
      assert.deepEqual(
        seen.map(({ headers, url }) => [url, headers['proxy-authorization']]),
        [[new URL(mock.endpoint).host, LOGIN]],
      )
      const other = testBucket(t, { endpoint: 'https://s3.test' }, given({ HTTPS_PROXY }))
      await assert.rejects(other.get('a'), /is for another host/)
    })

    it(`gets requests without TLS as they are: ${scheme}`, async (t) => {
      const proxy = await start(t, serving(SERVICES.aws))
      const options = given({ HTTP_PROXY: withLogin(proxy.endpoint) })
      const [[{ headers, url }]] = await Promise.all([
        once(proxy.server, 'request'),
        testBucket(t, { endpoint: 'http://s3.test:9000' }, options).put('a', textBody('x')),
      ])
      assert.deepEqual(
        [url, headers.host, headers['proxy-authorization']],
        ['http://s3.test:9000/shop/p/a', 's3.test:9000', LOGIN],
      )
    })
  }

  it('is named in errors, without its password', async (t) => {
    const proxy = await mockServer(t, reply(407))
    tunnels(proxy.server, proxy.endpoint, 407)
    const options = given({ HTTP_PROXY: withLogin(proxy.endpoint), HTTPS_PROXY: withLogin(proxy.endpoint) })
    for (const cause of [/user and password/, /ECONNREFUSED/]) {
      for (const endpoint of ['http://s3.test', 'https://s3.test']) {
        const text = String(await testBucket(t, { endpoint }, options).get('a').catch(inspect))
        assert.match(text, cause)
        assert.match(text, /the proxy http:\/\/127.*add s3.test to NO_PROXY/)
        assert.doesNotMatch(text, /hush/)
      }
      proxy.server.close()
    }
  })

  it('leaves no unfinished tunnel when the bucket is closed', async (t) => {
    const proxy = await mockServer(t)
    const bucket = testBucket(t, { endpoint: 'https://s3.test' }, given({ HTTPS_PROXY: proxy.endpoint }))
    const call = assert.rejects(bucket.get('a'), /is closed/)
    const [, socket] = await once(proxy.server, 'connect')
    bucket.close()
    await Promise.all([call, once(socket.resume(), 'end')])
    socket.destroy()
  })
})
