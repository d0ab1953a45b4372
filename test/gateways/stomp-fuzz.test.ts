import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FrameImpl, Parser } from '@stomp/stompjs'
import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import { StompReader } from '#ternmq/modules/amqp/stomp/codec/frame-reader.ts'
import { linesIn, VERSIONS } from '#ternmq/modules/amqp/stomp/codec/headers.ts'
import { convertedLines } from '#ternmq/modules/amqp/stomp/codec/stomp-format.ts'
import {
  frameBytes,
  type TestHeaders,
  type TestStompClient,
} from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'
import { TestStomp } from '#ternmq/modules/amqp/stomp/test-kit/test-stomp.ts'
import { damaged, oneOf } from './drawn-frames.ts'

const ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 100)
const SEED = Number(process.env.FUZZ_SEED ?? 1)

const PIECES = ['ack', 'ack:1', ':', '\n', '\r', '\\', 'n', 'c', ' ', 'ü', '😀']
const COMMANDS = 'SEND SEND SEND SEND SUBSCRIBE SUBSCRIBE UNSUBSCRIBE ACK ACK NACK COMMIT ABORT'.split(' ')
const DESTINATIONS = [
  '/queue/a',
  '/queue/a,b',
  '/topic/t',
  '/topic/>',
  '/temp-queue/t',
  '/temp-topic/t',
  '/exchange/amq.fanout',
]
const NUMBERS = ['0', '1', '50', '9999999999999999999']
const OPTIONS = {
  ...{
    transaction: ['t'],
    receipt: ['r'],
    persistent: ['true'],
    'reply-to': DESTINATIONS,
    JMSXGroupID: ['g', ''],
  },
  ...{
    priority: NUMBERS,
    expires: NUMBERS,
    expiration: NUMBERS,
    AMQ_SCHEDULED_DELAY: NUMBERS,
    'prefetch-count': NUMBERS,
  },
  ...{ browser: ['true'], exclusive: ['true'], requeue: ['false'], 'auto-delete': ['true', 'false'] },
  ...{ selector: ['JMSPriority > 3'], 'x-queue-name': ['n'], JMSXGroupSeq: ['-1', ...NUMBERS] },
}

function textOf(random: Random, pieces = PIECES): string {
  return Array.from({ length: 1 + randomBelow(random, 4) }, () => oneOf(random, pieces)).join('')
}

function act(random: Random, client: TestStompClient): void {
  const command = oneOf(random, COMMANDS)
  const { ack, 'message-id': held = '' } = client.frames.at(-1)?.headers ?? {}
  const options = Object.entries(OPTIONS).filter(() => randomBelow(random, 8) === 0)
  const headers: TestHeaders = {
    ...Object.fromEntries(options.map(([name, values]) => [name, oneOf(random, values)])),
    ...(/COMMIT|ABORT/.test(command) && { transaction: 't' }),
    id: command.endsWith('ACK') ? (ack ?? held) : randomBelow(random, 8),
    destination: oneOf(random, DESTINATIONS),
    ack: oneOf(random, ['auto', 'client', 'client-individual']),
    [textOf(random)]: textOf(random),
  }
  const bytes = frameBytes('1.2', command, headers, textOf(random))
  client.connection.write(randomBelow(random, 15) === 0 ? damaged(random, bytes) : bytes)
  if (/COMMIT|ABORT/.test(command)) client.send('BEGIN', { transaction: 't' })
}

describe(`STOMP with seed ${SEED}`, () => {
  it('reads the frames of stomp.js in chunks of any size', () => {
    const random = new SeededRandom(SEED)
    const reader = Object.assign(new StompReader(NEW_BUFFERS), { bodyBytesMax: 100_000 })
    const sent = Array.from({ length: ROUNDS }, () => {
      const [isText, bytes] = [randomBelow(random, 2) === 0, oneOf(random, [0, 1, 9, 100, 4096, 100_000])]
      return { isText, value: textOf(random), body: Buffer.alloc(bytes, isText ? 'a\n' : '\0\n') }
    })
    const stream = Buffer.concat(
      sent.flatMap(({ body, isText, value }) => {
        const frame = FrameImpl.marshall({
          command: 'SEND',
          headers: { value },
          body: String(body),
          escapeHeaderValues: true,
          skipContentLengthHeader: isText,
        })
        return Buffer.from(oneOf(random, ['', '\n', '\r\n\n']) + frame)
      }),
    )
    reader.version = '1.2'
    for (let at = 0; at < stream.length; ) {
      const chunk = Buffer.from(stream.subarray(at, at + oneOf(random, [1, 1, 2, 7, 30, 5000])))
      for (reader.push(chunk); reader.next(); ) {
        const { body, value } = sent.shift() ?? {}
        assert.deepEqual(
          [reader.headers.get('value'), reader.buffer.subarray(reader.at, reader.end)],
          [value, body],
        )
      }
      at += chunk.fill(1).length
    }
    assert.deepEqual([sent.length, reader.restBytes], [0, 0])
  })

  it('lets no name or value of another protocol add a header or a frame', () => {
    const random = new SeededRandom(SEED)
    const text = (): string => textOf(random, [...PIECES, '\0'])
    for (let round = 0; round < 20 * ROUNDS; round++) {
      const fields = { messageId: text(), type: text(), replyTo: { kind: 'queue', name: text() } } as const
      const head = {
        ...fields,
        isPersistent: false,
        priority: 4,
        timestampMs: 0,
        properties: new Map([[text(), text()]]),
      }
      const lines = linesIn(oneOf(random, VERSIONS), convertedLines(head, ''))
      const frames: string[][] = []
      new Parser(({ headers }) => frames.push(headers.map(([name]) => name.trim())), assert.fail).parseChunk(
        `MESSAGE\n${lines}\n\0`,
      )
      const [names = []] = frames
      assert.doesNotMatch(lines, /[\r\0]|\n\n/)
      assert.deepEqual(names.slice(0, 5), ['message-id', 'priority', 'timestamp', 'reply-to', 'type'])
      assert.ok(frames.length === 1 && names.length <= 6 && !names.includes('ack'), lines)
    }
  })

  it('survives random and damaged frames [sweep]', async (t) => {
    const [random, stomp] = [new SeededRandom(SEED), await TestStomp.open(t)]
    const bystander = await stomp.subscriber('/queue/own')
    const clients: TestStompClient[] = []
    for (let step = 0; step < 10 * ROUNDS; step++) {
      const at = randomBelow(random, 4)
      const client = clients[at]
      assert.ok(!client?.take().some((event) => event.startsWith('ERROR internal')), client?.text)
      if (client && !client.isClosed) act(random, client)
      else {
        clients[at] = await stomp.dial({ 'accept-version': oneOf(random, VERSIONS) })
        clients[at].send('BEGIN', { transaction: 't' })
      }
      if (at === 0) await stomp.clock.advance(10)
    }
    for (const client of clients) client.connection.destroy()
    bystander.publish('/queue/own', 'a')
    await stomp.expect(bystander, 'a')
    await stomp.leave(bystander)
    assert.equal(stomp.gateway.connectionCount, 0)
  })
})
