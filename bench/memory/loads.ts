import type { Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { pause } from '../peer/interruption.ts'
import { type RemotingResponse, remotingFrame, sendFields, sendHeader } from '../peer/remoting.ts'
import type { Crowd } from './crowd.ts'

/** What has become of the requests of a load. */
export interface Outcome {
  readonly text: string
  readonly isWrong?: boolean
}

/** A load on a new broker. */
export interface Load {
  /** Runs before the measurement. */
  prepare?(crowd: Crowd): Promise<unknown>
  run(crowd: Crowd): Promise<Outcome>
}

const TOPIC = 'memory'
const SEND = 310
const SEND_BATCH = 320
const PULL = 11
const BUSY = 2
const BATCH_COUNT_MAX = 32_768
const HOLD_MS = 3000
const RESPONSE_MS_MAX = 60_000
const LARGE = Buffer.alloc(4_000_000, 'l')

export const LOADS: Readonly<Record<string, Load>> = {
  'half-frames': {
    async run(crowd) {
      const most = remotingFrame({}, Buffer.alloc(16_777_000)).subarray(0, 16_700_000)
      const sockets = [...(await crowd.sockets(50)), ...(await crowd.sockets(50, crowd.namesrvPort))]
      for (const socket of sockets) socket.resume().write(most)
      await pause(HOLD_MS)
      const { code } = await send(crowd, LARGE, 1)
      const closedCount = sockets.filter(({ destroyed }) => destroyed).length
      return { text: `${closedCount} of 100 closed; code ${code} for a send of 4 MB`, isWrong: code !== 0 }
    },
  },

  'unread-pulls': {
    prepare: (crowd) => send(crowd, Buffer.alloc(60_000, 'u'), 128),
    async run(crowd) {
      const pulls = Array.from({ length: 128 }, (_, i) => pullFrame(i, (i * 4) % 124))
      for (const socket of await crowd.sockets(200)) socket.write(Buffer.concat(pulls))
      await pause(HOLD_MS)
      const [client] = await crowd.clients(1)
      const response = await client?.call(PULL, pullFields(0), RESPONSE_MS_MAX)
      return { text: `code ${response?.code} for another pull`, isWrong: response?.code !== 0 }
    },
  },

  'large-sends': {
    async run(crowd) {
      const frame = remotingFrame(sendHeader(TOPIC, 0, 1), LARGE)
      const sends: Promise<number>[] = []
      for (const socket of await crowd.sockets(200)) {
        sends.push(codeOf(socket, frame))
        // 200 writes in one turn would stall the first ones for seconds
        await turn()
      }
      return outcomeOf(sends, 'stored')
    },
  },

  'large-reads': {
    prepare: (crowd) => send(crowd, LARGE, 1),
    async run(crowd) {
      const pulls = (await crowd.sockets(200)).map((socket) => codeOf(socket, pullFrame(1, 1)))
      await pause(300)
      await send(crowd, LARGE, 1)
      return outcomeOf(pulls, 'delivered')
    },
  },

  pipelines: {
    prepare: (crowd) => send(crowd, Buffer.alloc(100), 1),
    async run(crowd) {
      const frames = Array.from({ length: 1000 }, (_, i) =>
        remotingFrame(sendHeader(TOPIC, 0, i), Buffer.alloc(100)),
      )
      const bytes = Buffer.concat(frames)
      const sockets = await crowd.sockets(200)
      for (const socket of sockets) socket.resume().write(bytes)
      const [client] = await crowd.clients(1)
      let count = 0
      for (
        const endMs = performance.now() + RESPONSE_MS_MAX;
        count < 200_000 && performance.now() < endMs;
      ) {
        await pause(200)
        const response = await client?.call(30, { topic: TOPIC, queueId: '0' }, RESPONSE_MS_MAX)
        count = Number(response?.fields.offset) - 1
      }
      return { text: `${count} of 200000 stored`, isWrong: count !== 200_000 }
    },
  },

  'large-batches': { run: (crowd) => sendBatches(crowd, () => '') },

  'keyed-batches': {
    run: (crowd) => sendBatches(crowd, (index) => `UNIQ_KEY\u0001${String(index).padStart(32, '0')}\u0002`),
  },

  closes: {
    async prepare(crowd) {
      await send(crowd, Buffer.alloc(100), 1)
      for (let i = 0; i < 100; i++)
        for (const socket of await crowd.sockets(100)) socket.write(pullFrame(1, 1))
      await pause(1000)
    },
    async run(crowd) {
      crowd.close()
      await pause(1000)
      return { text: '10000 closed' }
    },
  },
}

/** Sends four batches of the largest number of messages, and one with a message more. */
async function sendBatches(crowd: Crowd, propertiesOf: (index: number) => string): Promise<Outcome> {
  const entries = Array.from({ length: BATCH_COUNT_MAX + 1 }, (_, index) => {
    const properties = propertiesOf(index)
    const entry = Buffer.alloc(23 + properties.length)
    entry.writeInt32BE(entry.length, 0)
    entry.writeInt32BE(1, 16)
    entry.writeInt16BE(properties.length, 21)
    entry.write(properties, 23)
    return entry
  })
  const largest = Buffer.concat(entries.slice(1))
  const [client] = await crowd.clients(1)
  const fields = { ...sendFields(TOPIC, 0), i: '', m: 'true' }
  const codes: (number | undefined)[] = []
  for (const body of [largest, largest, largest, largest, Buffer.concat(entries)])
    codes.push((await client?.call(SEND_BATCH, fields, RESPONSE_MS_MAX, body))?.code)
  return { text: `codes ${codes.join(', ')}`, isWrong: codes.join() !== '0,0,0,0,13' }
}

/** @returns the last response */
async function send(crowd: Crowd, body: Buffer, count: number): Promise<RemotingResponse> {
  const [client] = await crowd.clients(1)
  let response: RemotingResponse | undefined
  for (let i = 0; i < count; i++)
    response = await client?.call(SEND, sendFields(TOPIC, 0), RESPONSE_MS_MAX, body)
  if (!response) throw new Error('nothing was sent')
  return response
}

/**
 * Sends a request, and keeps nothing of the response: this process must not be the slow side.
 * @returns the code of the response; -1 if it does not arrive whole
 */
function codeOf(socket: Socket, frame: Buffer): Promise<number> {
  return new Promise((resolve) => {
    let code: number | undefined
    let missingBytes = 0
    socket.on('data', (chunk: Buffer) => {
      if (code === undefined) missingBytes = 4 + chunk.readInt32BE(0)
      code ??= Number(/"code":(\d+)/.exec(chunk.toString('latin1', 0, 1024))?.[1])
      missingBytes -= chunk.length
      if (missingBytes <= 0) resolve(code)
    })
    socket.on('close', () => resolve(-1)).setTimeout(RESPONSE_MS_MAX, () => socket.destroy())
    socket.resume().write(frame)
  })
}

/** Each request must succeed, or be refused so that its client tries again. */
async function outcomeOf(requests: readonly Promise<number>[], verb: string): Promise<Outcome> {
  const codes = await Promise.all(requests)
  const doneCount = codes.filter((code) => code === 0).length
  const busyCount = codes.filter((code) => code === BUSY).length
  const failedCount = codes.length - doneCount - busyCount
  return { text: `${doneCount} ${verb}, ${busyCount} busy, ${failedCount} failed`, isWrong: failedCount > 0 }
}

/** A pull that waits if there is no message. */
function pullFields(queueOffset: number): Record<string, string> {
  return {
    ...{ consumerGroup: 'memory', topic: TOPIC, queueId: '0', queueOffset: String(queueOffset) },
    ...{ maxMsgNums: '32', sysFlag: '6', commitOffset: '0', suspendTimeoutMillis: '30000' },
    ...{ subscription: '*', subVersion: '1', expressionType: 'TAG' },
  }
}

function pullFrame(opaque: number, queueOffset: number): Buffer {
  const header = { code: PULL, language: 'OTHER', version: 435, opaque, flag: 0 }
  return remotingFrame({ ...header, extFields: pullFields(queueOffset) }, Buffer.alloc(0))
}
