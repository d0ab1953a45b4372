import { connect, type Producer } from '#ternmq/client/index.ts'
import type { Lab } from '../../lab.ts'
import { createEverywhere, startOfficial } from '../catalogue/clients.ts'
import type { Machines } from '../catalogue/machines.ts'
import { ROOT } from '../catalogue/supervisor.ts'
import type { Loops } from '../loops.ts'
import type { OfficialClient } from '../official-client.ts'
import { Stream, type Way } from './stream.ts'

export const KEYS_TOPIC = 'keys'
const FIFO_TOPIC = 'groups'

/** The Go client tries three queues in a row, so with two on each group it reaches the other one. */
const QUEUE_COUNT = 2

/** A producer chooses its NameServer at random. With this many, each NameServer most likely has one. */
const PRODUCER_COUNT = 6

const REST_MS = 1500

/** Sends that the client does not repeat itself. The manual tells programs to do that. */
export const WITHOUT_RETRY = /^(java-oneway|go-async)/

/** The consumers that handle one message of a queue at a time. */
export const ORDERED_CONSUMERS = ['ternmq', 'java']

/** Producers and consumers of `ternmq/client`, and of RocketMQ's clients for Java, Go and gRPC, with default settings. */
export class TopicStreams {
  readonly all: Stream[] = []
  readonly #loops: Loops
  /** By the second word of a body, which is all that the official consumers report. */
  readonly #attempts: { readonly stream: Stream; readonly number: number }[] = []

  constructor(loops: Loops) {
    this.#loops = loops
  }

  async start(lab: Lab, machines: Machines): Promise<void> {
    await createEverywhere(machines, { topic: KEYS_TOPIC, queueCount: QUEUE_COUNT })
    await machines.insist(
      `topic create ${FIFO_TOPIC} --queues ${QUEUE_COUNT} --attributes +message.type=FIFO`,
    )
    const options = { topic: KEYS_TOPIC, mode: 'default', producerCount: PRODUCER_COUNT } as const
    const [java, go, grpc] = await Promise.all([
      startOfficial(lab, machines, { ...options, language: 'java' }),
      startOfficial(lab, machines, { ...options, language: 'go' }),
      startOfficial(lab, machines, { ...options, language: 'grpc', topic: FIFO_TOPIC }),
    ])
    for (const client of [java, go, grpc])
      client.onReceived = ({ sequence }) => this.#received(client.language, sequence)
    for (let key = 0; key < PRODUCER_COUNT; key++) {
      const client = await connect({ namesrv: machines.namesrv, ...ROOT })
      lab.cleanup.after(() => client.close({ drainMs: 200 }))
      const topic = [KEYS_TOPIC, FIFO_TOPIC][key]
      if (topic !== undefined)
        void client
          .consumer({ group: `readers-of-${topic}`, topic, from: 'earliest', ordered: true })
          .run(({ queue, text }) =>
            this.#received('ternmq', Number(text.split(' ')[1]), `${queue.brokerName}/${queue.queueId}`),
          )
      const ways: Way[] = key === 0 ? ['key', 'sync', 'async', 'oneway'] : ['key', 'sync']
      for (const way of ways) {
        if (way !== 'async') this.#addOwn(client.producer({ timeoutMs: machines.requestMs }), way, key)
        this.#addOfficial(java, way, key)
        if (way === 'key' || key === 0) this.#addOfficial(go, way, key)
      }
      this.#addOfficial(grpc, 'key', key)
    }
  }

  #addOwn(producer: Producer, way: Way, key: number): void {
    this.#add('ternmq', way, key, async (body) => {
      const message = { topic: KEYS_TOPIC, body }
      if (way === 'oneway') return producer.sendOneway(message)
      const { status } = await producer.send(message, way === 'key' ? { hashKey: String(key) } : {})
      if (status !== 'SEND_OK') throw new Error(status)
    })
  }

  #addOfficial(client: OfficialClient, way: Way, key: number): void {
    this.#add(client.language, way, key, async (body, sequence) => {
      const outcome = await client.send({ sequence, body: Buffer.from(body) }, undefined, { way, key })
      if ('failure' in outcome) throw new Error(outcome.failure)
    })
  }

  #add(client: string, way: Way, key: number, send: (body: string, sequence: number) => Promise<void>): void {
    const consumers = client === 'grpc' ? ['ternmq', 'grpc'] : ['ternmq', 'java', 'go']
    const stream = new Stream(`${client}-${way}-${key}`, way, consumers)
    this.all.push(stream)
    const attempt = (number: number): Promise<void> => {
      const sequence = this.#attempts.push({ stream, number }) - 1
      return send(`${stream.name} ${sequence} ${number}`, sequence)
    }
    // the streams of a producer share its turn of queues, so after a rest this one can get the same dead queue again
    const triesMax = WITHOUT_RETRY.test(stream.name) ? QUEUE_COUNT + 1 : 1
    this.#loops.add(REST_MS, async () => {
      const { ackedCount } = stream
      for (let tries = 0; tries < triesMax && stream.ackedCount === ackedCount; tries++)
        await stream.send(attempt)
    })
  }

  #received(consumer: string, sequence: number, queue?: string): void {
    const attempt = this.#attempts[sequence]
    attempt?.stream.received(consumer, attempt.number, queue)
  }
}
