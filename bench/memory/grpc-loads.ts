import { once } from 'node:events'
import { connect } from 'node:http2'
import type { Socket } from 'node:net'
import { decode, encodeFramed } from '#ternmq/modules/rocketmq/grpc/codec/codec.ts'
import { Code } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import {
  ReceiveMessageRequest,
  SERVICE,
  SendMessageRequest,
  SendMessageResponse,
} from '#ternmq/modules/rocketmq/grpc/codec/generated/service.ts'
import { BURSTS, FLOODS, halfHeaders } from '#ternmq/modules/rocketmq/grpc/test-kit/floods.ts'
import {
  callFrames,
  FrameType,
  forStreams,
  frame,
  headersFrame,
  opening,
  prefixOf,
} from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import { untilOrTimeout } from '../../test/harness/eventually.ts'
import { interrupted, pause } from '../peer/interruption.ts'
import type { Crowd } from './crowd.ts'
import type { Load, Outcome } from './loads.ts'

const HOLD_MS = 3000
const RESPONSE_MS_MAX = 60_000
const STREAMS = 1024
const LARGE_BYTES = 4_000_000

const topic = { name: 'memory' }

/** The gateway loads with its first client. */
const prepare = (crowd: Crowd): Promise<unknown> => send(crowd, sendRequest(100))

export const GRPC_LOADS: Readonly<Record<string, Load>> = {
  'grpc-floods': {
    prepare,
    async run(crowd) {
      const floods = [...Object.values(FLOODS).map((bytesOf) => bytesOf()), Buffer.alloc(1_000_000, 'x')]
      for (const bytesOf of Object.values(BURSTS)) await writing(crowd, 10, bytesOf())
      const sockets: Socket[] = []
      for (const bytes of floods) sockets.push(...(await writing(crowd, 10, bytes)))
      await untilOrTimeout(() => sockets.every(({ destroyed }) => destroyed), {
        withinMs: RESPONSE_MS_MAX,
        everyMs: 100,
        signal: interrupted,
      })
      const { isWrong, text } = await outcomeOf(crowd, sockets)
      return { text, isWrong: isWrong || sockets.some(({ destroyed }) => !destroyed) }
    },
  },

  'grpc-open-calls': holding(30, () => forStreams(STREAMS, (id) => headersFrame(id, 'SendMessage'))),

  'grpc-half-headers': holding(2000, halfHeaders),

  'grpc-unread-pongs': {
    prepare,
    async run(crowd) {
      const sockets = await crowd.grpcSockets(40)
      const pair = Buffer.concat([
        frame(FrameType.PING, 0, 0, Buffer.alloc(8)),
        frame(FrameType.SETTINGS, 0, 0),
      ])
      // more at once would close the connection
      const burst = Buffer.alloc(400 * pair.length, pair)
      for (let count = 0; count < 800; count++) {
        for (const socket of sockets) if (!socket.destroyed) socket.write(count === 0 ? opening() : burst)
        await pause(15)
      }
      return outcomeOf(crowd, sockets)
    },
  },

  'grpc-half-requests': holding(100, () => {
    const begun = Buffer.concat([prefixOf(LARGE_BYTES), Buffer.alloc(16_000)])
    return forStreams(60, (id) =>
      Buffer.concat([headersFrame(id, 'SendMessage'), frame(FrameType.DATA, 0, id, begun)]),
    )
  }),

  'grpc-tiny-frames': holding(4, () => {
    const begin = (id: number): Buffer =>
      Buffer.concat([headersFrame(id, 'SendMessage'), frame(FrameType.DATA, 0, id, prefixOf(LARGE_BYTES))])
    const bytes = (id: number): Buffer => Buffer.alloc(600_000, frame(FrameType.DATA, 0, id, Buffer.alloc(1)))
    return Buffer.concat([forStreams(8, begin), forStreams(8, bytes)])
  }),

  'grpc-unread': {
    async prepare(crowd) {
      for (let count = 0; count < 32; count++) await send(crowd, sendRequest(60_000))
    },
    async run(crowd) {
      const sockets = await crowd.grpcSockets(60)
      for (const [index, socket] of sockets.entries()) {
        const request = encodeFramed(ReceiveMessageRequest, {
          ...{ group: { name: `memory-${index}` }, messageQueue: { topic } },
          ...{ batchSize: 32, invisibleDuration: { seconds: 60 } },
        })
        socket.write(
          Buffer.concat([opening(), forStreams(16, (id) => callFrames(id, 'ReceiveMessage', request))]),
        )
      }
      for (let count = 0; count < 100; count++) await send(crowd, sendRequest(60_000))
      await pause(HOLD_MS)
      return outcomeOf(crowd, sockets)
    },
  },

  'grpc-broken': {
    prepare,
    async run(crowd) {
      const requests = [Buffer.alloc(LARGE_BYTES, '\n\0'), Buffer.alloc(LARGE_BYTES, 0xff)].map((bytes) =>
        Buffer.concat([prefixOf(bytes.length), bytes]),
      )
      const codes = await Promise.all(
        requests.flatMap((request) => Array.from({ length: 20 }, () => send(crowd, request))),
      )
      const count = codes.filter((code) => code === Code.BAD_REQUEST).length
      return { text: `${count} of 40 refused as bad requests`, isWrong: count !== 40 }
    },
  },
}

/** A load whose connections send these frames, and then nothing. */
function holding(count: number, framesOf: () => Buffer): Load {
  return {
    prepare,
    async run(crowd) {
      const sockets = await writing(crowd, count, Buffer.concat([opening(), framesOf()]))
      await pause(HOLD_MS)
      return outcomeOf(crowd, sockets)
    },
  }
}

async function writing(crowd: Crowd, count: number, bytes: Buffer): Promise<Socket[]> {
  const sockets = await crowd.grpcSockets(count)
  for (const socket of sockets) socket.resume().write(bytes)
  return sockets
}

/** Another client must be able to send a large message. */
async function outcomeOf(crowd: Crowd, sockets: readonly Socket[]): Promise<Outcome> {
  const code = await send(crowd, sendRequest(LARGE_BYTES))
  const closedCount = sockets.filter(({ destroyed }) => destroyed).length
  return {
    text: `${closedCount} of ${sockets.length} closed; code ${code} for a send of 4 MB`,
    isWrong: code !== Code.OK,
  }
}

function sendRequest(bytes: number): Buffer {
  const message = { topic, body: Buffer.alloc(bytes, 'g'), systemProperties: { messageId: 'ID' } }
  return encodeFramed(SendMessageRequest, { messages: [message] })
}

/** Calls SendMessage on a new connection. @returns the code of the response; -1 if there is none */
async function send(crowd: Crowd, request: Buffer): Promise<number> {
  const [socket] = await crowd.grpcSockets(1)
  const session = connect('http://broker', { createConnection: () => (socket as Socket).resume() })
  session.on('error', () => session.destroy())
  const stream = session.request({
    ...{ ':method': 'POST', ':path': `/${SERVICE}/SendMessage` },
    ...{ 'content-type': 'application/grpc', 'x-mq-client-id': 'memory' },
  })
  const chunks: Buffer[] = []
  stream.on('data', (chunk: Buffer) => chunks.push(chunk)).end(request)
  await once(stream, 'close', { signal: AbortSignal.timeout(RESPONSE_MS_MAX) }).catch(() => chunks.splice(0))
  session.destroy()
  return decode(SendMessageResponse, Buffer.concat(chunks).subarray(5)).status?.code ?? -1
}
