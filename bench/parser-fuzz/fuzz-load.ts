import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { Load, LoadRun } from '../noisy-neighbour/load-run.ts'
import { amqp, mqtt, stomp } from '../noisy-neighbour/loads/clients.ts'
import { pause } from '../peer/interruption.ts'
import { RawSocket } from '../peer/raw-socket.ts'
import { type Corpus, changedFrames, SHARED_QUEUE } from './corpus.ts'

export interface FuzzPlan {
  readonly seed: string
  /** The number of the first connection. Its bytes depend only on this number and the seed. */
  readonly from: number
  readonly countMax: number
  readonly seconds: number
}

const CONNECTIONS_AT_ONCE = 50
const SILENT_MS = 40
const ROUNDS_MAX = 25

class FuzzedSocket extends RawSocket {
  receivedBytes = 0

  get isSilent(): boolean {
    return this.receivedBytes === 0 && this.refusal === undefined
  }

  protected read(chunk: Buffer): void {
    this.receivedBytes += chunk.length
  }
}

/** Returns the load that sends changed frames of one protocol, on many short connections. */
export function fuzzLoad(corpus: Corpus, { countMax, from, seconds, seed }: FuzzPlan): Load {
  return async (run) => {
    await startReaders(run)
    const totals = { connections: 0, silent: 0, frames: 0, closed: 0, receivedBytes: 0 }
    await run.grow('connections', { countMax, batch: CONNECTIONS_AT_ONCE, seconds }, async (numbers) => {
      const clients = numbers.map((number) => ({
        number,
        client: run.keep(new FuzzedSocket(run.ports[corpus.port])),
      }))
      await untilAccepted(run.ports[corpus.port])
      await Promise.all(
        clients.map(async ({ client, number }) => {
          const random = new SeededRandom(`${seed} ${from + number}`)
          const frames = changedFrames(corpus, random)
          await visit(client, random, Buffer.concat(frames))
          totals.connections++
          totals.silent += Number(client.isSilent)
          totals.frames += frames.length
          totals.closed += Number(client.refusal !== undefined)
          totals.receivedBytes += client.receivedBytes
          run.drop(client)
          if (!run.isAlive) throw new Error(`the broker has ended near connection ${from + number}`)
        }),
      )
    })
    // such a run would pass without having tested a parser
    if (totals.connections >= CONNECTIONS_AT_ONCE && 2 * totals.silent > totals.connections)
      throw new Error(`the broker has not reacted to ${totals.silent} of ${totals.connections} connections`)
    const receivedKiB = Math.round(totals.receivedBytes / 1024)
    run.outcomes.push(
      `${totals.frames} frames, ${totals.closed} closed by the broker, ${receivedKiB} KiB received`,
    )
  }
}

/** These consumers make the broker convert the changed messages that it has accepted. */
async function startReaders(run: LoadRun): Promise<void> {
  const [first, second, third] = [await amqp(run), await stomp(run), await mqtt(run)]
  await first.call('queue.declare', { queue: SHARED_QUEUE, durable: true })
  await first.call('queue.bind', { queue: SHARED_QUEUE, exchange: 'amq.topic', routingKey: 'a.#' })
  await first.call('basic.consume', { queue: SHARED_QUEUE, noAck: true })
  await second.call('SUBSCRIBE', [{ id: 1, destination: `/queue/${SHARED_QUEUE}` }])
  await third.subscribe([SHARED_QUEUE])
}

/** Waits until the broker has accepted the earlier connections. On a busy machine it would fall further and further behind. */
async function untilAccepted(port: number): Promise<void> {
  const { socket } = new FuzzedSocket(port)
  await new Promise((resolve) => socket.end().once('close', resolve))
}

/** Writes the bytes in two parts, and waits until the broker closes the connection or has no more to send. */
async function visit(client: FuzzedSocket, random: Random, bytes: Buffer): Promise<void> {
  const cut = randomBelow(random, bytes.length + 1)
  client.write(bytes.subarray(0, cut))
  await pause(SILENT_MS)
  client.write(bytes.subarray(cut))
  for (let round = 0, before = -1; round < ROUNDS_MAX && client.refusal === undefined; round++) {
    if (client.receivedBytes === before && !client.isSilent) break
    before = client.receivedBytes
    await pause(SILENT_MS)
  }
}
