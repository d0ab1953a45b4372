import assert from 'node:assert/strict'
import { amqp10 } from '../../../gateways/drivers/amqp10.ts'
import { mqtt } from '../../../gateways/drivers/mqtt.ts'
import { openwire } from '../../../gateways/drivers/openwire.ts'
import { stomp } from '../../../gateways/drivers/stomp.ts'
import { eventually } from '../../../harness/eventually.ts'
import type { KafkaLoad } from '../../kafka-load.ts'
import type { Lab } from '../../lab.ts'
import type { AmqpLoad } from '../amqp-load.ts'
import { startAmqp, startKafka } from '../catalogue/clients.ts'
import type { Machines } from '../catalogue/machines.ts'
import { Loops } from '../loops.ts'
import { PATIENCE_MS } from '../patience.ts'
import { QueueStream } from './queue-stream.ts'
import type { Stream } from './stream.ts'
import { ORDERED_CONSUMERS, TopicStreams } from './topic-streams.ts'

const REST_MS = 1500

const DRIVERS = [
  [mqtt, 'mqttListenPort'],
  [stomp, 'stompListenPort'],
  [openwire, 'openwireListenPort'],
  [amqp10, 'amqpListenPort'],
] as const

interface Parts {
  readonly loops: Loops
  readonly topics: TopicStreams
  readonly queues: readonly QueueStream[]
  readonly kafka: KafkaLoad
  readonly amqp: AmqpLoad
}

/** Clients of all protocols at once, and their checks. It causes no fault. Scenarios need `KafkaLoad.install`. */
export class MixedLoad {
  /** Those of all clients but Kafka's and amqplib, which have their own ledgers. */
  readonly streams: readonly Stream[]
  readonly #parts: Parts

  private constructor(parts: Parts) {
    this.#parts = parts
    this.streams = [...parts.topics.all, ...parts.queues.map(({ stream }) => stream)]
  }

  /** Returns when each client has succeeded. */
  static async start(lab: Lab, machines: Machines, seed: string): Promise<MixedLoad> {
    const loops = new Loops(lab.cleanup)
    const amqp = await startAmqp(machines, loops, seed)
    const topics = new TopicStreams(loops)
    const [kafka] = await Promise.all([startKafka(lab, machines), topics.start(lab, machines)])
    const queues = DRIVERS.map(([driver, port]) => new QueueStream(driver, machines.addresses(port)))
    for (const queue of queues) {
      lab.cleanup.after(() => queue.close())
      loops.add(REST_MS, () => queue.step({ sends: true }))
    }
    const load = new MixedLoad({ loops, topics, queues, kafka, amqp })
    await load.progress()
    return load
  }

  /** Waits until each client has sent and received more, and Kafka's transactions and groups have committed. */
  async progress(): Promise<void> {
    const { amqp, kafka } = this.#parts
    const counts = this.streams.map(({ ackedCount }) => ackedCount + 2)
    const check = (): void => {
      for (const [index, stream] of this.streams.entries()) {
        const count = counts[index] ?? 0
        assert.ok(stream.ackedCount >= count, `${stream.name} fails: ${stream.failures.at(-1)?.text}`)
        assert.equal(stream.missing(count), undefined)
      }
    }
    const streams = eventually(check, { what: 'all senders', withinMs: PATIENCE_MS, everyMs: 250 })
    await Promise.all([streams, kafka.progress(), amqp.untilAcked(1)])
  }

  /** For each kind of sender: the longest time without an acknowledgement since then, and the failed sends. */
  figures(sinceMs: number): string {
    const kindOf = ({ name }: Stream): string => name.replace(/-\d+$/, '')
    return [...new Set(this.streams.map(kindOf))]
      .sort()
      .map((kind) => {
        const streams = this.streams.filter((stream) => kindOf(stream) === kind)
        const gapMs = Math.max(...streams.map((stream) => stream.gapMs(sinceMs)))
        const failed = streams.flatMap(({ failures }) => failures.filter(({ atMs }) => atMs > sinceMs))
        return `${kind} ${Math.round(gapMs / 1000)} s (${failed.length})`
      })
      .join(', ')
  }

  /** Ends the load, and reports its checks. The cluster must be whole. */
  async audit(lab: Lab): Promise<void> {
    const { amqp, kafka, loops, queues } = this.#parts
    await lab.check(`AMQP: ${amqp.promise}`, () => amqp.audit(loops))
    await lab.check('Kafka: each record is stored and copied once, in order', () => kafka.audit())
    await lab.check('no acknowledged message of the other protocols is lost', async () => {
      const check = async (): Promise<void> => {
        await Promise.all(queues.map((queue) => queue.step({ sends: false })))
        assert.deepEqual(
          this.streams.flatMap((stream) => stream.missing() ?? []),
          [],
        )
      }
      await eventually(check, { what: 'all messages', withinMs: PATIENCE_MS, everyMs: 250 })
      return `${this.streams.reduce((sum, { ackedCount }) => sum + ackedCount, 0)} messages`
    })
    await lab.check('each key has kept its queue and its order', async () => {
      const keyed = this.streams.filter(({ way }) => way === 'key')
      for (const stream of keyed) stream.checkOrder([...ORDERED_CONSUMERS, stream.name])
      return `${keyed.length} keys`
    })
  }
}
