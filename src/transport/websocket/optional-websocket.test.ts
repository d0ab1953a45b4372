import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { frameOf, Opcode } from './frames.ts'
import { OptionalWebSocket } from './optional-websocket.ts'
import { isAllowedOrigin } from './origins.ts'

const nothing = (): void => undefined

/** The key and the masked "Hello" are the examples of RFC 6455. */
const request = (more = ''): string =>
  `GET /any?x HTTP/1.1\r\nHost: localhost\r\nUPGRADE: WebSocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n${more}\r\n`
const HELLO = '37fa213d7f9f4d5158'
const hex = (digits: string): string => Buffer.from(digits, 'hex').toString('latin1')

function open(acceptsText = false, writesFrames = false) {
  const end = { host: '127.0.0.1', port: 1 }
  const seen = { data: '', written: [] as string[], isEnded: false }
  const inner = {
    ...{ local: end, remote: end, bufferedBytes: 0, start: nothing },
    ...{ pause: nothing, resume: nothing, destroy: nothing },
    end: () => Object.assign(seen, { isEnded: true }),
    write: (bytes: Buffer): boolean =>
      seen.written.push(bytes.toString('latin1')) > 0 && !inner.bufferedBytes,
  }
  const socket = new OptionalWebSocket(inner, {
    ...{
      acceptsText,
      writesFrames,
      subprotocols: ['chat'],
      originsSetting: 'chatOrigins',
      origins: () => '',
    },
    log: { debug: nothing, info: nothing, warn: nothing, error: nothing },
  })
  const data = (chunk: Buffer): void => {
    seen.data += chunk.toString()
  }
  socket.start({ data, drained: nothing, closed: nothing })
  return { inner, seen, socket, send: (text: string) => socket.data(Buffer.from(text, 'latin1')) }
}

describe('OptionalWebSocket', () => {
  it('leaves other clients alone', () => {
    const { seen, send, socket } = open()
    send('A')
    send('GET')
    socket.write(Buffer.from('B'))
    socket.end()
    assert.deepEqual(seen, { data: 'AGET', written: ['B'], isEnded: true })
  })

  it('reads fragments, control frames and all forms of lengths in chunks of each size [sweep]', () => {
    const input =
      request(
        `Cookie: ${'c'.repeat(600)}\r\nSec-WebSocket-Protocol: x\r\nSec-WebSocket-Protocol: y, chat\r\n`,
      ) +
      hex(`0185${HELLO}8985${HELLO}00fe0005${HELLO}8a8000000000808000000000`) +
      hex(`82ff0000000000000005${HELLO}8880000000008285${HELLO}`)
    for (let size = 1; size <= input.length; size++) {
      const { seen, send } = open(true)
      for (let at = 0; at < input.length; at += size) send(input.slice(at, at + size))
      assert.match(seen.written.shift() ?? '', /101.*s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=.*Protocol: chat\r\n\r\n$/s)
      const written = ['\x8a\x05Hello', hex('880203e8')]
      assert.deepEqual(seen, { data: 'HelloHelloHello', written, isEnded: true })
    }
  })

  it('passes on the start of a frame of 2 GiB at once', () => {
    const { seen, send } = open()
    send(request() + hex(`82ff0000000080000000${HELLO}`))
    assert.equal(seen.data, 'Hello')
  })

  it('puts no control frame into a frame that the protocol writes in parts', () => {
    for (const bytes of [20, 126, 65_536])
      for (let cut = 1; cut < 12; cut++) {
        const { seen, send, socket } = open(true, true)
        const frame = frameOf(Opcode.TEXT, bytes, Buffer.alloc(bytes, 'x'))
        const text = frame.toString('latin1')
        send(request())
        socket.write(frame.subarray(0, cut))
        send(hex(`8985${HELLO}`))
        socket.write(frame.subarray(cut))
        socket.write(frame.subarray(0, cut))
        socket.end()
        assert.equal(seen.written.slice(1).join(''), `${text}\x8a\x05Hello${text.slice(0, cut)}`)
      }
  })

  it('writes the shortest form of each length', () => {
    const heads = { 125: '827d', 126: '827e007e', 65535: '827effff', 65536: '827f0000000000010000' }
    for (const [bytes, head] of Object.entries(heads)) {
      const { seen, send, socket } = open()
      send(request())
      socket.write(Buffer.alloc(Number(bytes), 'x'))
      assert.equal(seen.written.slice(1).join(''), hex(head) + 'x'.repeat(Number(bytes)))
    }
  })

  it('closes with the code for an invalid frame', () => {
    const framesByCode = {
      '03ea': ['8205', 'c285', '8385', '8b85', '8085', '0985', '0885', '89fe', '0280000000008285'],
      '03eb': ['8185'],
      '03f1': ['82ff0000000100000000'],
    }
    for (const [code, frames] of Object.entries(framesByCode))
      for (const frame of frames) {
        const { seen, send } = open()
        send(request() + hex(frame + HELLO))
        assert.deepEqual([seen.data, seen.written[1], seen.isEnded], ['', hex(`8802${code}`), true], frame)
      }
  })

  it('keeps one pong for a client that does not read', () => {
    const { inner, seen, send, socket } = open()
    send(request())
    inner.bufferedBytes = 1
    for (const payload of 'abc') send(hex('898100000000') + payload)
    socket.drained()
    assert.deepEqual(seen.written.slice(1), ['\x8a\x01a', '\x8a\x01c'])
  })

  it('refuses a request with its reason, and ignores what follows', () => {
    for (const [text, response] of [
      ['GET / HTTP/1.1\r\n\r\n', / 426 /],
      [request().replace(': 13', ': 8'), / 426 .*Version: 13/s],
      [request('Sec-WebSocket-Protocol: x\r\n'), / 400 .*must be chat/s],
      [request('Origin: https://shop.example\r\n'), / 403 .*chatOrigins/s],
      [request(`Origin: https://${'a'.repeat(600)}.example\r\n`), / 403 /],
      [`GET /${'x'.repeat(70_000)}`, / 431 /],
    ] as const) {
      const { seen, send } = open()
      send(text)
      send(hex(`8285${HELLO}`))
      assert.match(seen.written.join(), response)
      assert.deepEqual([seen.data, seen.isEnded], ['', true])
    }
  })

  it('allows programs, local pages, pages of the same host and listed ones', () => {
    const loopback = { local: { host: '127.0.0.1', port: 1 } }
    const network = { local: { host: '192.0.2.1', port: 1 } }
    for (const [origin, connection, listed, expected] of [
      ['', loopback, '', true],
      ['app://.', loopback, '', true],
      ['http://[::1]:5173', loopback, '', true],
      ['null', loopback, '', false],
      ['http://localhost.example', loopback, '', false],
      ['http://mq.example', loopback, '', false],
      ['https://mq.example', { ...loopback, tls: { subject: '', commonName: '' } }, '', true],
      ['http://mq.example:80', network, '', true],
      ['https://a.example', network, 'http://a.example', false],
      ['https://a.example', network, 'null, https://A.example', true],
      ['null', loopback, '*', true],
    ] as const)
      assert.equal(isAllowedOrigin({ origin, host: 'mq.example:9001' }, connection, listed), expected, origin)
  })
})
