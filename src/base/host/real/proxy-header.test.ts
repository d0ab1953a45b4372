import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PROXY_V2 } from '../../proxy-signature.ts'
import { readProxyHeader } from './proxy-header.ts'

const line = (text: string): Buffer => Buffer.from(`PROXY ${text}\r\n`)
const binary = (hex: string): Buffer => Buffer.concat([PROXY_V2, Buffer.from(hex.replaceAll(' ', ''), 'hex')])

const V6 = '20010db8000000000000000000000007'

describe('a header of the PROXY protocol', () => {
  const valid: [string, Buffer, string | undefined][] = [
    ['text, IPv4', line('TCP4 203.0.113.7 10.0.0.1 4000 10911'), '203.0.113.7'],
    ['text, IPv6', line('TCP6 2001:0DB8:0:0:0:0:0:7 ::1 4000 10911'), '2001:db8::7'],
    ['text, IPv4 in IPv6', line('TCP6 ::ffff:7f00:1 ::1 4000 10911'), '127.0.0.1'],
    ['text, unknown client', line('UNKNOWN anything'), undefined],
    ['binary, IPv4', binary('21 11 000c cb007107 0a000001 0fa0 2a9f'), '203.0.113.7'],
    ['binary, with an extension', binary('21 11 0010 cb007107 0a000001 0fa0 2a9f 04000100'), '203.0.113.7'],
    ['binary, IPv6', binary(`21 21 0024 ${V6} ${V6} 0fa0 2a9f`), '2001:db8::7'],
    ['binary, health check', binary('20 11 000c cb007107 0a000001 0fa0 2a9f'), undefined],
    ['binary, unknown client', binary('21 00 0000'), undefined],
  ]
  for (const [name, header, host] of valid) {
    it(`is read, and is incomplete if it is cut: ${name}`, () => {
      const expected = { bytes: header.length, client: host && { host, port: 4000 } }
      assert.deepEqual(readProxyHeader(header), expected)
      assert.deepEqual(readProxyHeader(Buffer.concat([header, line('UNKNOWN')])), expected)
      for (let end = 1; end < header.length; end++)
        assert.equal(readProxyHeader(header.subarray(0, end)), 'incomplete')
    })
  }

  it('is distinguished from frames, TLS and HTTP', () => {
    for (const first of ['\0', '\x16\x03', 'POST /', '\r\n\r\nx'])
      assert.equal(readProxyHeader(Buffer.from(first)), 'none')
  })

  it('is refused if it is too long or wrong', () => {
    const invalid = [
      line(`UNKNOWN ${'x'.repeat(100)}`),
      line('TCP4 localhost 10.0.0.1 1 2'),
      line('TCP4 ::1 ::1 1 2'),
      line('TCP4 010.0.0.1 10.0.0.1 1 2'),
      line('TCP4 10.0.0.2 10.0.0.1 65536 2'),
      line('UDP4 10.0.0.2 10.0.0.1 1 2'),
      binary('21 11 ffff'),
      binary('11 11 0000'),
      binary('21 21 000c cb007107 0a000001 0fa0 2a9f'),
    ]
    for (const header of invalid) assert.throws(() => readProxyHeader(header), { kind: 'badFrame' })
  })
})
