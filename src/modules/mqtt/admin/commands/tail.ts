import type { BrokerChoice } from '../../../../admin/cluster/cluster.ts'
import { isOutage, WAIT_SECONDS_MAX } from '../../../../admin/cluster/failover.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { done, type Output, pause, type VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { rowOf } from '../../../amqp/admin/commands/vhost-rows.ts'
import type { TailPart } from '../../model/types/admin-reports.ts'
import { sessionCalls } from '../calls.ts'
import { messageCells } from './message-cells.ts'
import { askSessions, sessionsAddress } from './session-calls.ts'

const POLL_MS = 100

interface TailInput extends BrokerChoice {
  readonly topicFilter: string
  readonly bodyBytes: number
  readonly max: number | undefined
}

export async function tailFilter(context: VerbContext, input: TailInput): Promise<Output> {
  const { bodyBytes, max = Number.POSITIVE_INFINITY } = input
  const reader = new TailReader(context, input)
  await reader.open()
  context.notify(`Waiting for messages of ${input.topicFilter}. Press Ctrl+C to stop.`)
  let messages = 0
  while (messages < max && !context.signal.aborted) {
    const items = await reader.next()
    for (const message of items.slice(0, max - messages)) {
      const row = rowOf(messageCells(context, message, bodyBytes))
      context.print(row, `${row.received} ${row.topicName} ${row.body}`)
      messages++
    }
    await (items.length === 0 ? pause(context, POLL_MS) : context.whenRead?.())
  }
  await reader.close()
  return done('', { messages })
}

/** Polls the broker for live MQTT messages (a tail), and starts a new tail after a restart or a leader change. */
class TailReader {
  readonly #context: VerbContext
  readonly #input: TailInput
  /** The broker's name. The first response fixes it, so that an outage does not switch to another broker. */
  #broker: string | undefined
  #address: string | undefined
  #tailId: string | undefined
  #outageStartMs: number | undefined

  constructor(context: VerbContext, input: TailInput) {
    this.#context = context
    this.#input = input
    this.#broker = input.broker
  }

  async open(): Promise<void> {
    await this.#poll()
  }

  /** Polls for the next messages. Returns none during an outage. */
  async next(): Promise<TailPart['items']> {
    try {
      return await this.#poll()
    } catch (error) {
      // `notFound` is temporary too, because NameServers do not list a broker while it restarts.
      const mayPass = isOutage(error) || (error instanceof ClientError && error.code === 'notFound')
      const nowMs = this.#context.clock.monoMs()
      this.#outageStartMs ??= nowMs
      if (!mayPass || nowMs - this.#outageStartMs > WAIT_SECONDS_MAX * 1000) throw error
      this.#address = undefined
      return []
    }
  }

  /** Stops the tail. Failures are ignored, because the broker also ends a tail that is not polled. */
  async close(): Promise<void> {
    if (this.#address !== undefined) await Promise.allSettled([this.#sendRequest(true)])
  }

  async #poll(): Promise<TailPart['items']> {
    const { items, leftOut, tail, brokerName } = await this.#sendRequest(false)
    const context = this.#context
    if (tail !== (this.#tailId ?? tail)) context.warn('the tail was interrupted, so messages may be missing')
    if (leftOut > 0) context.warn(`left out ${countText(leftOut, 'message')}: use a narrower filter`)
    this.#tailId = tail
    this.#broker ??= brokerName
    this.#outageStartMs = undefined
    return items
  }

  async #sendRequest(stop: boolean): Promise<TailPart> {
    const { bodyBytes, cluster, topicFilter } = this.#input
    this.#address ??= await sessionsAddress(this.#context, { cluster, broker: this.#broker })
    const fields = { broker: this.#address, tail: this.#tailId, topicFilter, bodyBytes, stop }
    return askSessions(this.#context, sessionCalls.TERN_TAIL_FILTER, fields)
  }
}
