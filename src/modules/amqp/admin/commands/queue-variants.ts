import { bodyCells } from '../../../../admin/messages/content-cells.ts'
import { DecodedRows } from '../../../../admin/messages/decoded-rows.ts'
import { checkCause, windowOf } from '../../../../admin/messages/message-filter.ts'
import { countText, timeCells } from '../../../../admin/output/rows.ts'
import { variant } from '../../../../admin/variants.ts'
import {
  done,
  JsonOnly,
  pause,
  type Row,
  record,
  table,
  type VerbContext,
  type VerbVariants,
} from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { DEATH_REASONS } from '../../model/types/message-format.ts'
import {
  BROWSED_BYTES_MAX,
  DEFAULT_EXCHANGE,
  type MessageSelection,
  type ScannedMessage,
  type ScanPart,
} from '../../model/types/vhost-reports.ts'
import { amqpCalls } from '../calls.ts'
import { inBatches, type Totals } from './batches.ts'
import { HostRequests } from './host-requests.ts'
import { tableOption } from './table-option.ts'
import { askHosts, hostsAddress } from './vhost-calls.ts'

const POLL_MS = 200

/** Once the bodies of a list have this size together, the further ones are cut. */
const LIST_BYTES_MAX = 32 * 1024 * 1024
const SHORT_BODY_BYTES = 1024

type QueueFields = { readonly broker: string | undefined; readonly queue: string; readonly vhost: string }

const SEARCH = ['vhost', 'from', 'to', 'key', 'id', 'grep', 'cause', 'origin', 'max'] as const

type Input = Partial<
  Record<Exclude<(typeof SEARCH)[number], 'max'> | 'broker' | 'body' | 'property', string>
> & {
  readonly max?: number
  readonly rate?: number
  readonly dryRun?: boolean
}

/** What the commands for topics and groups do for a name such as `Queue:jobs`. */
export const queueVariants: VerbVariants = {
  'dlq list': variant(SEARCH, async (context, name, { max = 0, ...input }: Input) => {
    const fields = lettersOf(context, name, input)
    const [broker, decoded] = [await hostsAddress(context, fields), new DecodedRows(context)]
    const rows: Row[] = []
    for (let [range, bytes] = [{}, 0]; rows.length < max; ) {
      const bodyBytes = bytes < LIST_BYTES_MAX ? BROWSED_BYTES_MAX : SHORT_BODY_BYTES
      const request = { ...fields, ...range, broker, bodyBytes, max: max - rows.length }
      const { end, items, next } = await askHosts<ScanPart>(context, amqpCalls.TERN_SCAN_QUEUE, request)
      for (const item of items) rows.push(await rowOf(context, decoded, fields, item, bodyBytes))
      bytes += items.reduce((sum, { bodyBase64 }) => sum + bodyBase64.length, 0)
      range = { next, end }
      if (next === end) break
    }
    if (rows.some(({ isBodyCut }) => isBodyCut))
      context.warn('some bodies are cut, because they are too large')
    return {
      ...table(rows, ['id', 'stored', 'origin', 'routingKey', 'cause', 'deaths', 'reason', 'body']),
      empty: `Queue ${fields.queue} has no dead letters that match.`,
      spare: ['deaths', 'routingKey', 'reason', 'stored'],
    }
  }),

  'dlq redrive': variant([...SEARCH, 'rate', 'dryRun'], async (context, name, input: Input) => {
    const { dryRun, max } = input
    const code = dryRun ? amqpCalls.TERN_PREVIEW_DEAD_LETTERS : amqpCalls.TERN_REDRIVE_DEAD_LETTERS
    const fields = { ...lettersOf(context, name, input), isRedrive: true }
    const totals = await inBatches(context, code, fields, dryRun ? { max } : input)
    const { failed, failure, messages } = totals
    const sent = dryRun ? { wouldSend: messages, redriven: 0 } : { redriven: messages }
    const counts = { matched: messages + failed, ...sent, skipped: 0, failed, origins: originsText(totals) }
    if (dryRun && failure) context.warn(failure)
    return { ...record(counts), failure: dryRun ? undefined : failure }
  }),

  'dlq delete': variant([...SEARCH, 'dryRun'], async (context, name, input: Input) => {
    const code = input.dryRun ? amqpCalls.TERN_PREVIEW_DEAD_LETTERS : amqpCalls.TERN_DELETE_DEAD_LETTERS
    const totals = await inBatches(context, code, lettersOf(context, name, input), input)
    const { failure, messages } = totals
    const text = `${input.dryRun ? 'This deletes' : 'Deleted'} ${countText(messages, 'dead letter')} of ${name}.`
    return { ...done(text, { messages, origins: originsText(totals) }), failure }
  }),

  tail: variant(['vhost', 'broker', 'key', 'grep', 'max'], async (context, name, input: Input) => {
    const { grep, key, max = Number.POSITIVE_INFINITY } = input
    const [fields, decoded] = [queueOf(name, input), new DecodedRows(context, { isStream: true })]
    const requests = new HostRequests(context, amqpCalls.TERN_SCAN_QUEUE, {
      ...fields,
      scope: 'arrivals',
      key,
      grep,
    })
    let [{ next }, messages] = [await requests.ask<ScanPart>({}, false), 0]
    context.notify(`Waiting for messages of queue ${fields.queue}. Press Ctrl+C to stop.`)
    while (messages < max && !context.signal.aborted) {
      const part = await requests.ask<ScanPart>({ next }, true).catch((error: unknown) => {
        if (!context.signal.aborted) throw error
      })
      if (!part) break
      if (part.missed > 0)
        context.warn(`${countText(part.missed, 'message')} left the queue too long ago to be shown`)
      for (const item of part.items.slice(0, max - messages)) {
        const row = await rowOf(context, decoded, fields, item, BROWSED_BYTES_MAX)
        context.print(
          row,
          `${row.stored} ${item.isWaiting ? 'waiting' : 'taken  '} ${row.routingKey} ${row.body}`,
        )
        messages++
      }
      next = part.next
      await (next < part.end ? context.whenRead?.() : pause(context, POLL_MS))
    }
    return done('', { messages })
  }),

  'message send': variant(['vhost', 'broker', 'body', 'property'], async (context, name, input: Input) => {
    const { body, property } = input
    if (body === undefined) throw new ClientError('invalidParameter', 'Missing body: give a text.')
    const { queue: routingKey, ...host } = queueOf(name, input)
    const headers = property && tableOption('').parse('--property', property)
    const fields = { ...host, exchange: DEFAULT_EXCHANGE, routingKey, headers }
    await askHosts(context, amqpCalls.TERN_PUBLISH, fields, Buffer.from(body))
    return record({ status: 'SEND_OK', topic: `Queue:${name}` })
  }),
}

/** Reads a name as rights write it: `jobs`, `shop/jobs` or `/a/b`. With `--vhost`, the whole name is the queue's. */
function queueOf(name: string, { broker, vhost }: Input): QueueFields {
  const at = vhost === undefined ? name.indexOf('/') : -1
  const named = at > 0 ? name.slice(0, at) : '/'
  return { broker, vhost: vhost ?? named, queue: name.slice(at + 1) }
}

function lettersOf({ clock }: VerbContext, name: string, input: Input): QueueFields & MessageSelection {
  const { cause, from, grep, id, key, origin, to } = input
  checkCause(cause, DEATH_REASONS)
  if (id !== undefined && !/^\d{1,15}$/.test(id))
    throw new ClientError('invalidParameter', '--id must be the number that dlq list shows for this queue.')
  const range = id !== undefined && { next: Number(id), end: Number(id) + 1 }
  const window = windowOf({ from, to }, clock.nowMs())
  return { ...queueOf(name, input), scope: 'letters', cause, grep, key, origin, ...window, ...range }
}

function originsText({ origins }: Totals): string {
  return Array.from(origins, ([queue, count]) => `${queue} (${count})`).join(', ')
}

/** Formats a message like one of a topic: its id and its properties are texts. */
async function rowOf(
  { clock }: VerbContext,
  decoded: DecodedRows,
  queue: QueueFields,
  { bodyBase64, id, properties, storedMs, ...message }: ScannedMessage,
  bytesMax: number,
): Promise<Row> {
  const body = Buffer.from(bodyBase64, 'base64')
  const { headers = {}, ...basic } = properties
  const pairs = [
    ...Object.entries(basic),
    ...Object.entries(headers ?? {}).map(([name, value]) => [`headers.${name}`, value] as const),
  ].map(([name, value]) => [name, typeof value === 'string' ? value : JSON.stringify(value)])
  return {
    id: String(id),
    ...timeCells('stored', storedMs, clock),
    ...bodyCells(body, bytesMax),
    ...message,
    properties: pairs.map((pair) => pair.join('=')).join(' '),
    propertyMap: new JsonOnly(Object.fromEntries(pairs)),
    ...(await decoded.ofQueue(message.bodyBytes > body.length ? { cut: body } : { whole: body }, queue)),
  }
}
