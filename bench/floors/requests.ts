// Stores requests of a fixed size, confirms them, and passes them on to a consumer that acknowledges each one.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, fdatasync, openSync, writeSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { crc32 } from '@node-rs/crc32'

interface Load {
  readonly producers: number
  /** Unconfirmed requests of each producer. Each request and each acknowledgement has its own write. */
  readonly inFlight: number
  readonly bytes: number
  /** Whether each producer has a consumer. */
  readonly delivers?: boolean
  readonly syncs?: boolean
}

const QUEUE = { producers: 1, inFlight: 200, bytes: 1024, delivers: true }
const LOADS: Readonly<Record<string, Load>> = {
  '64 in flight, like RocketMQ sends': { producers: 1, inFlight: 64, bytes: 400 },
  '16 in flight, like half of a transaction': { producers: 1, inFlight: 16, bytes: 400 },
  '8 in flight, like batches of 32 messages': { producers: 1, inFlight: 8, bytes: 6400 },
  '200 in flight and a consumer, like a classic queue': QUEUE,
  'the same with syncs, like a quorum queue': { ...QUEUE, syncs: true },
  '10 pairs with one in flight, like MQTT': { producers: 10, inFlight: 1, bytes: 256, delivers: true },
  'one pair with one in flight and syncs, like JMS': { ...QUEUE, inFlight: 1, syncs: true },
}

const WARM_MS = 1500
const WINDOW_MS = 1500
const ACK_BYTES = 16
const ACKS = Buffer.alloc(QUEUE.inFlight * ACK_BYTES)

if (process.send) await beClient(LOADS[process.argv[2] as string] as Load)

/** Returns the CPU time of each load, in microseconds per request. */
export async function measureRequests(file: string): Promise<Map<string, number>> {
  const readings = new Map<string, number>()
  for (const [name, load] of Object.entries(LOADS)) {
    const client = fork(new URL(import.meta.url), [name])
    const fd = openSync(file, 'w')
    try {
      const [ports] = await once(client, 'message')
      readings.set(name, await serve(load, ports, fd))
    } finally {
      client.disconnect()
      closeSync(fd)
    }
  }
  return readings
}

/** Like the broker, it writes the requests of a turn to the file together, and then responds. */
async function serve(load: Load, ports: readonly [number, number], fd: number): Promise<number> {
  const buffer = Buffer.alloc(256 * 1024)
  const open = (port: number, callback: (bytes: number) => boolean): Socket =>
    connect({ host: '127.0.0.1', port, noDelay: true, onread: { buffer, callback } })
  const log = Buffer.alloc(load.producers * load.inFlight * load.bytes)
  let waiting: (() => void)[] = []
  let [logEnd, confirmedCount, isOver] = [0, 0, false]
  const endTurn = (): void => {
    const responses = waiting
    const respond = (): void => {
      for (const each of responses) each()
    }
    crc32(log.subarray(0, logEnd))
    writeSync(fd, log, 0, logEnd)
    waiting = []
    logEnd = 0
    if (load.syncs) fdatasync(fd, respond)
    else respond()
  }
  const sockets = Array.from({ length: load.producers }, () => {
    const consumer = open(ports[1], () => true)
    const countOf = counter(load.bytes)
    const producer = open(ports[0], (bytes) => {
      if (isOver) return true
      const count = countOf(bytes)
      logEnd += buffer.copy(log, logEnd, 0, bytes)
      if (waiting.length === 0) setImmediate(endTurn)
      waiting.push(() => {
        confirmedCount += count
        producer.write(ACKS.subarray(0, count * ACK_BYTES))
        if (load.delivers) consumer.write(log.subarray(0, count * load.bytes))
      })
      return true
    })
    return [producer, consumer]
  }).flat()
  await setTimeout(WARM_MS)
  const [before, countBefore] = [process.cpuUsage(), confirmedCount]
  await setTimeout(WINDOW_MS)
  const { system, user } = process.cpuUsage(before)
  const cpuUs = (system + user) / (confirmedCount - countBefore)
  isOver = true
  // the last sync and the last responses
  await setTimeout(200)
  await Promise.all(sockets.map((socket) => once(socket.end(), 'close')))
  return cpuUs
}

/** Returns a function that takes the size of a read, and tells how many items it has completed. */
function counter(itemBytes: number): (bytes: number) => number {
  let restBytes = 0
  return (bytes) => {
    const count = Math.floor((restBytes + bytes) / itemBytes)
    restBytes = (restBytes + bytes) % itemBytes
    return count
  }
}

/** Listens on one port as producers, and on another as consumers. */
async function beClient({ bytes, inFlight }: Load): Promise<void> {
  const listen = async (itemBytes: number, reply: Buffer, firstCount: number): Promise<number> => {
    const server = createServer({ noDelay: true }, (socket) => {
      const countOf = counter(itemBytes)
      const send = (count: number): void => {
        for (let index = 0; index < count; index++) socket.write(reply)
      }
      send(firstCount)
      socket.on('data', ({ length }) => send(countOf(length)))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return (server.address() as AddressInfo).port
  }
  process.on('disconnect', () => process.exit())
  const producing = await listen(ACK_BYTES, Buffer.alloc(bytes), inFlight)
  process.send?.([producing, await listen(bytes, Buffer.alloc(ACK_BYTES), 0)])
}
