import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deflateSync } from 'node:zlib'
import type { Destination } from '../model/jms-message/destination.ts'
import { KEEP_ALIVE } from './codec/commands.ts'
import { readDestinations, writeDestinations } from './codec/destinations.ts'
import { Reader } from './codec/reader.ts'
import { MESSAGE_TYPES } from './codec/type-codes.ts'
import { Writer } from './codec/writer.ts'
import { decodeBody } from './format/bodies.ts'
import type { TestOpenWireClient } from './test-kit/test-client.ts'
import { TestOpenWire } from './test-kit/test-openwire.ts'

test('an OpenWire send is refused if a Java consumer could not decode its headers', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  const MARK = 'MARK'
  const reply = { replyTo: [{ kind: 'queue', name: MARK }] } as const
  const replaceWith = (bytes: string): void => {
    client.write = (frame) =>
      void client.connection.write(Buffer.from(frame.toString('latin1').replace(MARK, bytes), 'latin1'))
  }
  client.consume('q')
  for (const fields of [
    reply,
    { groupId: MARK },
    { correlationId: MARK },
    { type: MARK },
    { messageId: { producerId: client.id, textView: MARK } },
    { messageId: { producerId: { ...client.id, connection: MARK } } },
  ])
    for (const bytes of ['abc\xc3', '\x80abc', '\xf0\x9f\x98\x80']) {
      replaceWith(bytes)
      client.send('q', 'a', fields)
      await site.expect(client, 'error javax.jms.JMSException')
    }
  for (const name of [' \t  ', 'a, ,', '?a=b']) {
    replaceWith(name)
    client.send('q', 'a', reply)
    await site.expect(client, 'error javax.jms.InvalidDestinationException')
  }
})

test('without keep-alives, an OpenWire client has a minute for its login', async (t) => {
  const site = await TestOpenWire.open(t)
  const [late, known] = [await site.dial('a'), await site.connect('b')]
  late.greet()
  await site.expect(late, 'format', 'broker')
  await site.pass(50)
  late.command(KEEP_ALIVE, {})
  await site.expect(late)
  await site.pass(12)
  await site.expect(late, 'closed')
  await site.expect(known)
})

test('a fan-out beyond the memory budget closes no OpenWire subscriber', async (t) => {
  const site = await TestOpenWire.open(t, { memory: { bufferBytes: 2 ** 20 } })
  const topic = { destinations: [{ kind: 'topic', name: 't' }] } as const
  const body = 'x'.repeat(15_000)
  const clients: TestOpenWireClient[] = []
  while (clients.length < 100) clients.push(await site.connect(`c${clients.length}`))
  for (const client of clients) client.consume('', topic)
  const sender = await site.connect('sender')
  sender.send('', body, topic)
  for (const client of clients) await site.expect(client, `got ${body}`)
})

test('a converted OpenWire text is valid UTF-8', () => {
  const body = decodeBody(MESSAGE_TYPES.text, false, Buffer.from('00000005eda0bd61ff', 'hex'))
  assert.deepEqual(body, { kind: 'text', bytes: Buffer.from('\ufffda\ufffd') })
})

test('an OpenWire send is refused if its body inflates above 16 MiB', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  for (const more of [0, 1]) {
    const content = Buffer.concat([Buffer.alloc(4), deflateSync(Buffer.alloc((16 << 20) + more))])
    client.send('q', '', { content, isCompressed: true, needsResponse: true })
    await site.expect(client, more ? 'refused javax.jms.JMSException' : 'ok')
  }
  assert.equal(site.test.broker.queues.find('/', 'q')?.published, 1)
})

test('an OpenWire body that cannot be inflated has an encoding', () => {
  const bytes = deflateSync(Buffer.alloc(1000)).subarray(0, -5)
  const body = decodeBody(MESSAGE_TYPES.bytes, true, Buffer.concat([Buffer.alloc(4), bytes]))
  assert.ok(body.kind === 'bytes' && body.encoding === 'deflate' && body.bytes.equals(bytes))
})

test('the reply addresses of other protocols survive OpenWire', () => {
  const all: Destination[] = [
    { kind: 'exchange', exchange: '', name: 'q' },
    { kind: 'exchange', exchange: 'a/b', name: 'c/d,%2C' },
    { kind: 'queue', name: '/exchanges/x/k' },
  ]
  for (const each of all)
    assert.deepEqual(readDestinations(new Reader().set(writeDestinations(new Writer(), [each]).written)), [
      each,
    ])
})
