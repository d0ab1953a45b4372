import type { BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { pause, type VerbContext } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import type { MovePart } from '../../model/types/vhost-reports.ts'
import { HostRequests } from './host-requests.ts'

const NO_MAX = Number.MAX_SAFE_INTEGER

/** A move into a topic reports only `moved` and what is left, and always takes the first messages. */
type Part = Partial<MovePart> & Pick<MovePart, 'ready' | 'unacked'> & { readonly moved?: number }

interface Pace {
  readonly max?: number | undefined
  /** Messages per second. */
  readonly rate?: number | undefined
}

export interface Totals {
  messages: number
  failed: number
  /** The messages that the queue still has. */
  left: number
  /** The handled dead letters, by the queue where they died. */
  readonly origins: Map<string, number>
  failure: string | undefined
}

/**
 * Repeats a request that moves, deletes or counts messages. It handles only those that the queue had at the start, so
 * it ends even if publishers continue.
 */
export async function inBatches(
  context: VerbContext,
  code: RequestId,
  fields: BrokerChoice & Fields,
  pace: Pace,
): Promise<Totals> {
  const requests = new HostRequests(context, code, fields)
  try {
    return await repeat(context, requests, pace)
  } finally {
    if (requests.hasLostResponse)
      context.warn(
        'the broker was unavailable, and may have handled a batch without a response: the count can be too low',
      )
  }
}

async function repeat(
  context: VerbContext,
  requests: HostRequests,
  { max = NO_MAX, rate = Number.POSITIVE_INFINITY }: Pace,
): Promise<Totals> {
  const { clock, signal } = context
  const totals: Totals = { messages: 0, failed: 0, left: 0, origins: new Map(), failure: undefined }
  let [range, total, mayRepeat] = [{}, max, false]
  while (!signal.aborted) {
    const startMs = clock.monoMs()
    const request = { ...range, max: Math.min(total - totals.messages, rate) }
    const part = await requests.ask<Part>(request, mayRepeat).catch((error: unknown) => {
      if (!(error instanceof ClientError) || totals.messages + totals.failed === 0) throw error
      totals.failure = `The command has stopped, and the rest stays in the queue: ${error.message}`
    })
    if (!part) return totals
    const { end, next, ready } = part
    const messages = add(totals, part)
    total = Math.min(total, totals.messages + ready)
    if (totals.messages >= total || (end !== undefined && next === end)) return totals
    range = { next, end }
    // A lost batch is not counted, so `max` holds only if a response has fixed a range that fits into it.
    mayRepeat = max === NO_MAX || (end !== undefined && total < max)
    context.progress(totals.messages, total, 'messages')
    await pause(context, Math.max((1000 * messages) / rate - (clock.monoMs() - startMs), 0))
  }
  context.warn('The command was interrupted. Run it again for the rest.')
  return totals
}

/** @returns the number of messages that the part has handled */
function add(totals: Totals, part: Part): number {
  const { failed = 0, messages = part.moved ?? 0, origins = [], ready, reason, unacked } = part
  totals.messages += messages
  totals.failed += failed
  totals.left = ready + unacked
  for (const [name, count] of origins) totals.origins.set(name, (totals.origins.get(name) ?? 0) + count)
  if (reason)
    totals.failure = `${countText(totals.failed, 'message')} cannot be sent, and will stay in the queue. The last reason: ${reason}`
  return messages
}
