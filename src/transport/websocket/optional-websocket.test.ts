import assert from 'node:assert/strict'
import type { IncomingMessage } from 'node:http'
import { Duplex } from 'node:stream'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import fc from 'fast-check'
import { WebSocketServer } from 'ws'
import { frameOf, Opcode } from './frames.ts'
import { OptionalWebSocket } from './optional-websocket.ts'
import { isAllowedOrigin } from './origins.ts'

const nothing = (): void => undefined

/** The key and the masked "Hello" are the examples of RFC 6455. */
const request = (more = ''): string =>
  `GET /any?x HTTP/1.1\r\nHost: localhost\r\nUPGRADE: WebSocket\r\nConnection: keep-alive, Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n${more}\r\n`
const KEY = 'dGhlIHNhbXBsZSBub25jZQ=='
const HELLO = '37fa213d7f9f4d5158'
const hex = (digits: string): string => Buffer.from(digits, 'hex').toString('latin1')

function open(acceptsText = false, writesFrames = false) {
  const end = { host: '127.0.0.1', port: 1 }
  const seen = { data: '', written: [] as string[], isEnded: false }
  const [chunks, warnings]: [Buffer[], unknown[]] = [[], []]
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
    log: { debug: nothing, info: nothing, warn: (fields) => void warnings.push(fields), error: nothing },
  })
  const data = (chunk: Buffer): void => {
    seen.data += chunk.toString()
    chunks.push(Buffer.from(chunk))
  }
  socket.start({ data, drained: nothing, closed: nothing })
  return {
    chunks,
    warnings,
    inner,
    seen,
    socket,
    send: (text: string) => socket.data(Buffer.from(text, 'latin1')),
  }
}

function masked(first: number, payload: Buffer): Buffer {
  const mask = [1, 0x82, 3, 0xf4]
  return Buffer.of(
    first,
    0x80 | payload.length,
    ...mask,
    ...payload.map((byte, at) => byte ^ (mask[at % 4] ?? 0)),
  )
}

/** What the package ws and TernMQ make of the same frames. */
async function compare(input: Buffer, chunkBytes: number): Promise<void> {
  const [replies, messages]: [string[], Buffer[]] = [[], []]
  const write = (bytes: Buffer, _: unknown, done: () => void): void => {
    replies.push(bytes.toString('latin1'))
    done()
  }
  const stream = new Duplex({ read: nothing, write })
  const headers = { upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': KEY }
  const asked: Partial<IncomingMessage> = { method: 'GET', headers }
  // ws unmasks in place
  const copy = Buffer.from(input)
  let isValid = true
  new WebSocketServer({ noServer: true }).handleUpgrade(asked as IncomingMessage, stream, copy, (socket) =>
    socket.on('message', (data: Buffer) => messages.push(data)).on('error', () => (isValid = false)),
  )
  await setImmediate()
  stream.destroy()

  const { chunks, seen, send, warnings } = open(true)
  send(request())
  for (let at = 0; at < input.length; at += chunkBytes) send(input.toString('latin1', at, at + chunkBytes))
  assert.equal(seen.written.slice(1).join(''), replies.slice(1).join(''))
  assert.equal(warnings.length, isValid ? 0 : 1)
  // the valid start of an invalid message has already been passed on
  const [own, expected] = [Buffer.concat(chunks), Buffer.concat(messages)]
  assert.deepEqual(isValid ? own : own.subarray(0, expected.length), expected)
}

describe('OptionalWebSocket', () => {
  it('checks text across fragments and chunks as ws does', async () => {
    const edge = fc.constantFrom(0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0)
    const lead = fc.constantFrom(0xc1, 0xc2, 0xdf, 0xe0, 0xe1, 0xed, 0xef, 0xf0, 0xf1, 0xf4, 0xf5)
    const odd = fc.tuple(lead, fc.array(edge, { maxLength: 3 })).map((bytes) => Buffer.from(bytes.flat()))
    const valid = fc.string({ unit: 'binary', maxLength: 3 }).map((text) => Buffer.from(text))
    const message = fc.record({
      opcode: fc.constantFrom(Opcode.TEXT, Opcode.TEXT, Opcode.BINARY),
      parts: fc.tuple(valid, fc.oneof(valid, odd), valid),
      cuts: fc.array(fc.nat(20), { maxLength: 3 }),
    })
    const messages = fc.array(message, { minLength: 1, maxLength: 3 })
    const property = fc.asyncProperty(messages, fc.integer({ min: 1, max: 60 }), (list, chunkBytes) => {
      const frames = list.flatMap(({ cuts, opcode, parts }) =>
        [0, ...cuts.sort((a, b) => a - b)].flatMap((from, at) => [
          masked(
            (at === 0 ? opcode : 0) | (at === cuts.length ? 0x80 : 0),
            Buffer.concat(parts).subarray(from, cuts[at]),
          ),
          masked(0x8a, Buffer.of(0xff)),
        ]),
      )
      return compare(Buffer.concat(frames), chunkBytes)
    })
    await fc.assert(property, { seed: 1, numRuns: 1000 })
  })

  it('passes on nothing from the first invalid byte of a text', () => {
    const { seen, send } = open(true)
    send(request() + masked(0x81, Buffer.from('a\xffb', 'latin1')).toString('latin1') + hex(`8285${HELLO}`))
    assert.deepEqual([seen.data, seen.written[1], seen.isEnded], ['a', hex('880203ef'), true])
  })

  it('responds to a close frame as ws does', async () => {
    const codes = [0, 999, 1000, 1001, 1002, 1003, 1004, 1005, 1006, 1007, 1014, 1015, 2999, 3000, 4999, 5000]
    const payloads = codes.flatMap((code) =>
      ['', 'c3bc', 'c3', '61'.repeat(123)].map((reason) => code.toString(16).padStart(4, '0') + reason),
    )
    for (const payload of ['', '03', ...payloads])
      for (const chunkBytes of [1, 200]) await compare(masked(0x88, Buffer.from(payload, 'hex')), chunkBytes)
  })

  it('accepts the header Connection as browsers and proxies write it', () => {
    for (const value of ['Upgrade', 'upgrade', 'Upgrade,Keep-Alive', 'te\r\nconnection:\tUPGRADE ']) {
      const { seen, send } = open()
      send(request().replace('keep-alive, Upgrade', value))
      assert.match(seen.written.join(), / 101 /)
    }
  })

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
      const written = ['\x8a\x05Hello', hex('8800')]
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
      [request().replace('Connection', 'Proxy-Connection'), / 400 .*Connection must list Upgrade/s],
      [request().replace(', Upgrade', ', no-upgrade'), / 400 .*Connection must list Upgrade/s],
      [request().replace('Key', 'Other'), / 400 .*16 bytes/s],
      [request().replace('ZQ==', 'ZQE='), / 400 .*16 bytes/s],
      [request(`Sec-WebSocket-Key: ${KEY}\r\n`), / 400 .*16 bytes/s],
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
