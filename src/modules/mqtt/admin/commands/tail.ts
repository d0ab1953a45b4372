import type { BrokerChoice } from '../../../../admin/cluster/cluster.ts'
import { isOutage, WAIT_SECONDS_MAX } from '../../../../admin/cluster/failover.ts'
import { counted } from '../../../../admin/output/rows.ts'
import { done, type Output, pause, type VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { rowOf } from '../../../amqp/admin/commands/host-rows.ts'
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

/** Polls a tail of the broker, and begins another one after a restart or a leader change. */
class TailReader {
  readonly #context: VerbContext
  readonly #input: TailInput
  /** Fixed by the first response, so that an outage does not lead to another broker. */
  #broker: string | undefined
  #address: string | undefined
  #tail: string | undefined
  #failedMs: number | undefined

  constructor(context: VerbContext, input: TailInput) {
    this.#context = context
    this.#input = input
    this.#broker = input.broker
  }

  async open(): Promise<void> {
    await this.#poll()
  }

  /** Returns no messages during an outage. */
  async next(): Promise<TailPart['items']> {
    try {
      return await this.#poll()
    } catch (error) {
      // NameServers do not list a broker that restarts
      const mayPass = isOutage(error) || (error instanceof ClientError && error.code === 'notFound')
      const nowMs = this.#context.clock.monoMs()
      this.#failedMs ??= nowMs
      if (!mayPass || nowMs - this.#failedMs > WAIT_SECONDS_MAX * 1000) throw error
      this.#address = undefined
      return []
    }
  }

  /** The broker also ends a tail that is not polled, so this may fail. */
  async close(): Promise<void> {
    if (this.#address !== undefined) await Promise.allSettled([this.#ask(true)])
  }

  async #poll(): Promise<TailPart['items']> {
    const { items, leftOut, tail, brokerName } = await this.#ask(false)
    const context = this.#context
    if (tail !== (this.#tail ?? tail)) context.warn('the tail was interrupted, so messages may be missing')
    if (leftOut > 0) context.warn(`left out ${counted(leftOut, 'message')}: use a narrower filter`)
    this.#tail = tail
    this.#broker ??= brokerName
    this.#failedMs = undefined
    return items
  }

  async #ask(stop: boolean): Promise<TailPart> {
    const { bodyBytes, cluster, topicFilter } = this.#input
    this.#address ??= await sessionsAddress(this.#context, { cluster, broker: this.#broker })
    const fields = { broker: this.#address, tail: this.#tail, topicFilter, bodyBytes, stop }
    return askSessions(this.#context, sessionCalls.TERN_TAIL_FILTER, fields)
  }
}
