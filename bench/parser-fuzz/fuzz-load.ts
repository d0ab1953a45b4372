import { below } from '#ternmq/base/host/simulated/random-range.ts'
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
const ROUNDS_MAX = 10

class FuzzedSocket extends RawSocket {
  receivedBytes = 0

  protected read(chunk: Buffer): void {
    this.receivedBytes += chunk.length
  }
}

/** Returns the load that sends changed frames of one protocol, on many short connections. */
export function fuzzLoad(corpus: Corpus, { countMax, from, seconds, seed }: FuzzPlan): Load {
  return async (run) => {
    await startReaders(run)
    const totals = { frames: 0, closed: 0, receivedBytes: 0 }
    await run.grow('connections', { countMax, batch: CONNECTIONS_AT_ONCE, seconds }, (numbers) =>
      Promise.all(
        numbers.map(async (number) => {
          const random = new SeededRandom(`${seed} ${from + number}`)
          const [frames, client] = [
            changedFrames(corpus, random),
            run.keep(new FuzzedSocket(run.ports[corpus.port])),
          ]
          await visit(client, random, Buffer.concat(frames))
          totals.frames += frames.length
          totals.closed += Number(client.refusal !== undefined)
          totals.receivedBytes += client.receivedBytes
          run.drop(client)
          if (!run.isAlive) throw new Error(`the broker has ended near connection ${from + number}`)
        }),
      ),
    )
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

/** Writes the bytes in two parts, and waits until the broker closes the connection or is silent. */
async function visit(client: FuzzedSocket, random: Random, bytes: Buffer): Promise<void> {
  const cut = below(random, bytes.length + 1)
  for (const part of [bytes.subarray(0, cut), bytes.subarray(cut)]) {
    client.write(part)
    for (let round = 0, before = -1; round < ROUNDS_MAX && client.refusal === undefined; round++) {
      if (client.receivedBytes === before) break
      before = client.receivedBytes
      await pause(SILENT_MS)
    }
  }
}
