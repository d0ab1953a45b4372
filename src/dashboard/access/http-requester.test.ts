import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestExchange, type TestRequest } from '../test-kit/test-exchange.ts'
import { type AccessRules, type HttpRequester, requesterOf } from './http-requester.ts'

const RULES: AccessRules = {
  addresses: ['broker.test', '2001:db8::1', ''],
  hosts: ['mq.example.com', 'other.example.com:8443'],
  proxies: ['192.0.2.128/25'],
  isTlsEnforced: false,
  settingNames: { hosts: 'HOSTS', proxies: 'PROXIES', certificate: 'CERTIFICATE' },
}

function visit(request: TestRequest, rules: Partial<AccessRules> = {}, isPage = false): HttpRequester {
  return requesterOf(new TestExchange('/', request), { ...RULES, ...rules }, isPage)
}

describe('Host', () => {
  it('may be loopback, an address of the server or a listed name, with any port', () => {
    const hosts = [
      'localhost',
      'LOCALHOST:1',
      '127.0.0.2:80',
      '[::1]:8082',
      '[0:0:0:0:0:0:0:1]',
      '192.0.2.1:9',
    ]
    for (const host of [
      ...hosts,
      'broker.test',
      '[2001:DB8:0::1]:1',
      'mq.example.com:1',
      'other.example.com',
    ])
      assert.doesNotThrow(() => visit({ headers: { host } }), host)
  })

  it('is refused otherwise, also for a page, with the name of the setting', () => {
    const hosts = ['evil.test', '127.0.0.1.evil.test', 'localhost.evil.test', 'a.mq.example.com', '192.0.2.2']
    for (const host of [
      ...hosts,
      '',
      'evil.test@localhost',
      'localhost/x',
      'localhost:99999',
      'localhost, a',
    ])
      assert.throws(
        () => visit({ headers: { host } }, {}, true),
        { kind: 'unknownHost', message: /HOSTS/ },
        host,
      )
  })
})

describe('Origin', () => {
  it('may be that of Host, or a listed host', () => {
    for (const [host, origin] of [
      ['localhost:18082', 'http://localhost:18082'],
      ['[::1]:8082', 'http://[::1]:8082'],
      ['mq.example.com:443', 'https://mq.example.com'],
      ['127.0.0.1:8082', 'https://mq.example.com'],
      ['127.0.0.1:8082', 'https://other.example.com:8443'],
    ] as const)
      assert.doesNotThrow(() => visit({ headers: { host, origin } }), origin)
  })

  it('is refused for other sites, other ports and null', () => {
    const near = [
      'http://127.0.0.1:3000',
      'http://127.0.0.1',
      'http://broker.test',
      'https://mq.example.com:1',
    ]
    for (const origin of [...near, 'https://other.example.com', 'null', '', 'file://', 'https://evil.test'])
      assert.throws(() => visit({ headers: { origin } }), { kind: 'unknownOrigin', message: /HOSTS/ }, origin)
  })

  it('counts as foreign by Sec-Fetch-Site, except for a link to a page', () => {
    for (const site of ['cross-site', 'same-site']) {
      assert.throws(() => visit({ headers: { 'sec-fetch-site': site } }), { kind: 'unknownOrigin' })
      visit({ headers: { 'sec-fetch-site': site } }, {}, true)
    }
    for (const site of ['same-origin', 'none']) visit({ headers: { 'sec-fetch-site': site } })
  })
})

describe('a login', () => {
  const host = 'mq.example.com'

  it('needs TLS or a listed proxy, unless it is on loopback', () => {
    for (const request of [
      {},
      { peer: '192.0.2.7', isTls: true },
      { peer: '192.0.2.200', headers: { host } },
    ])
      assert.equal(visit(request).loginProblem, undefined)
    for (const request of [
      { peer: '192.0.2.7' },
      { peer: '192.0.2.7', headers: { 'x-forwarded-proto': 'https' } },
      { headers: { host } },
      { headers: { 'x-forwarded-for': '192.0.2.7' } },
    ])
      assert.match(visit(request).loginProblem ?? '', /CERTIFICATE.*PROXIES/)
  })

  it('needs TLS on loopback too if that is enforced', () => {
    assert.throws(() => visit({}, { isTlsEnforced: true }), { kind: 'tlsRequired' })
    assert.equal(visit({ isTls: true }, { isTlsEnforced: true }).isHttps, true)
  })
})

describe('the address of a visitor', () => {
  it('comes from X-Forwarded-For only behind a listed proxy, and is then never loopback', () => {
    for (const [peer, forwarded, address] of [
      ['192.0.2.7', '198.51.100.1', '192.0.2.7'],
      ['192.0.2.200', '10.0.0.1, 198.51.100.1', '198.51.100.1'],
      ['192.0.2.200', '198.51.100.1:4711', '198.51.100.1'],
      ['192.0.2.200', '[2001:db8::7]:4711', '2001:db8::7'],
      ['192.0.2.200', '::ffff:127.0.0.1', '192.0.2.200'],
      ['192.0.2.200', '0:0:0:0:0:0:0:1', '192.0.2.200'],
      ['192.0.2.200', 'unknown', '192.0.2.200'],
      ['127.0.0.1', '198.51.100.1', '0.0.0.0'],
    ] as const)
      assert.equal(visit({ peer, headers: { 'x-forwarded-for': forwarded } }).address, address, forwarded)
  })

  it('is not loopback for a listed proxy that adds no header', () => {
    assert.equal(visit({}, { proxies: ['127.0.0.1'] }).address, '0.0.0.0')
    assert.equal(visit({}, { proxies: ['127.0.0.2'] }).address, '127.0.0.1')
  })
})
