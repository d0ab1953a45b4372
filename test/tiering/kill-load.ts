import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { type Client, ClientError, type MessageQueue, type Producer } from '#ternmq/client/index.ts'
import { Ledger } from '../crash/ledger.ts'
import { bodyOf, numberOf } from '../crash/payload.ts'
import { until } from '../harness/eventually.ts'

export const TOPIC = 'kills'
const BATCH = 20
const PAUSE_MS = 15

interface Batch {
  readonly queue: MessageQueue
  readonly queueOffset: number
  readonly first: number
  readonly ackedMs: number
}

/** Sends numbered messages until `stop`, and remembers the acknowledged ones. */
export class KillLoad {
  readonly #sending: Promise<void>
  #batches: Batch[] = []
  #numberEnd = 0
  #isStopped = false
  #lastError: ClientError | undefined

  constructor(client: Client) {
    // no retries, so that each message is stored at most once
    this.#sending = this.#send(client.producer({ retries: 0, timeoutMs: 1000 }))
  }

  /** Waits for the acknowledgement of a send that begins after this call. */
  async acknowledged(): Promise<void> {
    const next = this.#numberEnd
    await until(() => (this.#batches.at(-1)?.first ?? -1) >= next).catch((cause) => {
      throw new Error(`no send succeeds: ${this.#lastError}`, { cause })
    })
  }

  /** Forgets what a replacement has reported as missing. */
  forgetFrom(atMs: number): void {
    this.#batches = this.#batches.filter(({ ackedMs }) => ackedMs < atMs)
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#sending
  }

  /** Reads all queues. @returns the number of acknowledged messages */
  async check(client: Client): Promise<number> {
    const ledger = new Ledger()
    for (const { first, queue, queueOffset } of this.#batches)
      for (let at = 0; at < BATCH; at++)
        ledger.take({
          kind: 'ack',
          queue: String(queue.queueId),
          offset: queueOffset + at,
          number: first + at,
        })
    ledger.take({ kind: 'end', numberEnd: this.#numberEnd })
    const consumer = client.litePull({ group: 'checker', from: 'earliest', autoCommit: false })
    for (const [queueId, queue] of new Map(this.#batches.map(({ queue }) => [queue.queueId, queue]))) {
      const end = await client.admin.maxOffset(queue)
      const messages: { queueOffset: number; number: number | undefined }[] = []
      await consumer.assign([queue])
      while ((messages.at(-1)?.queueOffset ?? -1) < end - 1) {
        const pulled = await consumer.pull({ max: 1000, waitMs: 30_000 })
        if (pulled.length === 0) break
        for (const { body, queueOffset } of pulled) messages.push({ queueOffset, number: numberOf(body) })
      }
      ledger.checkMessages(String(queueId), { from: 0, end, messages })
    }
    await consumer.close()
    assert.deepEqual(ledger.findings.slice(0, 10), [])
    return ledger.summary.acked
  }

  async #send(producer: Producer): Promise<void> {
    while (!this.#isStopped) {
      const first = this.#numberEnd
      this.#numberEnd += BATCH
      try {
        const messages = Array.from({ length: BATCH }, (_, at) => ({
          topic: TOPIC,
          body: bodyOf(first + at),
        }))
        const { queue, queueOffset, status } = await producer.sendBatch(messages)
        if (status === 'SEND_OK') this.#batches.push({ first, queue, queueOffset, ackedMs: Date.now() })
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.#lastError = error
      }
      await pause(PAUSE_MS)
    }
  }
}
