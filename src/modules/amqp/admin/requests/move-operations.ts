import { MqError } from '../../../../base/errors.ts'
import { ReportSlices } from '../../../../broker/admin/reports/report-page.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import type { VhostPermit } from '../../model/access/vhost-permit.ts'
import { deadLetterQueuesOf } from '../../model/dead-letter-queues.ts'
import { deathCountOf } from '../../model/dead-letters.ts'
import { MOVED_DEATHS_HEADER } from '../../model/formats/jms-deaths.ts'
import type { LastDeath } from '../../model/moves/last-death.ts'
import {
  checkDestinations,
  checkRoom,
  type MoveTarget,
  toExchange,
  toOrigin,
  toQueue,
} from '../../model/moves/move-target.ts'
import { scanQueue } from '../../model/moves/queue-scan.ts'
import { DEMAND_SHIFT } from '../../model/types/outcome.ts'
import { HostError, invalidRequest } from '../../model/types/vhost-error.ts'
import {
  type MessageSelection,
  type MovePart,
  PAGE_BYTES_MAX,
  PAGE_ITEMS_MAX,
  type ScannedMessage,
  type ScanPart,
} from '../../model/types/vhost-reports.ts'
import type { AdminRequest, VhostOperations } from './admin-request.ts'
import { contentOf, shownBytesOf } from './message-content.ts'
import { exchangeOf, nameOf, readCount, readEnumField, readShortString } from './vhost-fields.ts'

type RequestName =
  | `TERN_${'SCAN' | 'TRANSFER'}_QUEUE`
  | `TERN_${'PREVIEW' | 'REDRIVE' | 'DELETE' | 'COUNT'}_DEAD_LETTERS`

/** The most messages that one request moves or deletes. */
const BATCH_MAX = 10_000

interface Source {
  readonly permit: VhostPermit
  readonly queue: Queue
  readonly selection: MessageSelection
  readonly countMax: number
}

export const moveOperations: VhostOperations<RequestName> = {
  async TERN_SCAN_QUEUE(request, adminRequest): Promise<ScanPart> {
    const scope = readEnumField(request, 'scope', ['letters', 'arrivals'])
    const { countMax, permit, queue, selection } = sourceOf(request, adminRequest, scope)
    const [{ broker }, shownBytes] = [adminRequest, shownBytesOf(request)]
    const items: ScannedMessage[] = []
    let bytes = 0
    const range = await scanQueue(permit, queue, selection, (message, death) => {
      if (items.length >= Math.min(countMax, PAGE_ITEMS_MAX) || bytes > PAGE_BYTES_MAX) return false
      const {
        exchange,
        key: routingKey,
        ...cause
      } = death ?? { exchange: message.exchange, key: message.key }
      const content = contentOf(broker, message, shownBytes)
      const storedMs = message.storedMs + broker.queues.state.shiftMs
      bytes += content.bodyBase64.length + message.head.length
      const { id } = message
      const state = scope === 'arrivals' && { isWaiting: broker.queues.nextReadyId(queue, id) === id }
      items.push({ id, storedMs, exchange, routingKey, ...state, ...cause, ...content })
      return true
    })
    return { ...range, items }
  },

  TERN_TRANSFER_QUEUE(request, adminRequest) {
    const source = sourceOf(request, adminRequest, undefined)
    const [{ host: from }, vhost] = [source.permit, request.optionalText('toVhost')]
    const group = vhost === undefined ? undefined : adminRequest.otherGroupOf(vhost)
    if (group !== undefined)
      throw invalidRequest(
        `vhost ${vhost} is on broker group ${group}, but a move stays within one broker group`,
      )
    const { host, permit } = adminRequest.openVhost(vhost)
    if (request.optionalText('toExchange') !== undefined) {
      const key = request.optionalText('routingKey') && readShortString(request, 'routingKey')
      return transfer(source, adminRequest, toExchange(permit, exchangeOf(request, 'toExchange'), key), host)
    }
    const name = nameOf(request, 'toQueue')
    if (host === from && name === source.queue.name)
      throw invalidRequest('the source and the target are the same queue')
    return transfer(source, adminRequest, toQueue(permit, name, from), host)
  },

  TERN_REDRIVE_DEAD_LETTERS(request, adminRequest) {
    const source = sourceOf(request, adminRequest, 'letters')
    return transfer(source, adminRequest, toOrigin(source.permit))
  },

  TERN_DELETE_DEAD_LETTERS(request, adminRequest) {
    const source = sourceOf(request, adminRequest, 'letters')
    return eachMessage(source, (message) => adminRequest.broker.queues.removeReady(source.queue, message))
  },

  TERN_PREVIEW_DEAD_LETTERS(request, adminRequest) {
    const source = sourceOf(request, adminRequest, 'letters')
    source.permit.logsRefusals = false
    return eachMessage(source, request.boolean('isRedrive') ? toOrigin(source.permit) : () => undefined)
  },

  async TERN_COUNT_DEAD_LETTERS(_, adminRequest) {
    const { amqp, broker, login } = adminRequest
    const slices = new ReportSlices(broker)
    const items: { vhost: string; queue: string; deadLetters: number }[] = []
    for (const host of amqp.vhosts.all().filter(({ name }) => login.mayEnter(name))) {
      const steps = deadLetterQueuesOf(host)
      let step = steps.next()
      for (; !step.done; step = steps.next()) if (slices.isDue()) await slices.pause()
      for (const queue of step.value) {
        const { ready, unacked } = host.queues.statusOf(queue)
        items.push({ vhost: host.name, queue: queue.name, deadLetters: ready + unacked })
      }
    }
    return {
      items: items.filter(
        ({ deadLetters, queue, vhost }) =>
          deadLetters > 0 && adminRequest.sees({ kind: 'queue', vhost: vhost, name: queue }),
      ),
    }
  },
}

/** Opens the request's queue with the permission of a consumer. */
function sourceOf(request: Request, adminRequest: AdminRequest, scope: MessageSelection['scope']): Source {
  const [{ host, permit }, name] = [adminRequest.openVhost(), nameOf(request, 'queue')]
  permit.require('read', 'queue', name)
  const queue = host.queues.get(name, adminRequest.queueUser)
  adminRequest.broker.queues.checkServing()
  if (host.queues.typeOf(queue) === 'stream')
    throw invalidRequest(`${name} is a stream: read it with a consumer, which deletes nothing`)
  const [next, end, fromMs, toMs] = ['next', 'end', 'fromMs', 'toMs'].map((each) => readCount(request, each))
  const [key, grep, cause, origin] = ['key', 'grep', 'cause', 'origin'].map((each) =>
    request.optionalText(each),
  )
  if (grep === '') throw invalidRequest('grep must not be empty')
  const countMax = Math.min(readCount(request, 'max') ?? BATCH_MAX, BATCH_MAX)
  return { permit, queue, countMax, selection: { scope, next, end, fromMs, toMs, key, grep, cause, origin } }
}

/** Moves messages. Each leaves its queue in the journal entry that adds its copy, so a crash loses and repeats none. */
async function transfer(
  source: Source,
  adminRequest: AdminRequest,
  target: MoveTarget,
  host = source.permit.host,
): Promise<MovePart> {
  const { login } = source.permit
  const { engine, formats } = host.state.parts
  const demands = new Map<number, number>()
  const waits: Promise<boolean>[] = []
  const part = await eachMessage(source, (message, death) => {
    const { bodyBytes, format, id } = message
    message.deductElapsedTtl(engine.nowMs)
    const { headers, priority } = formats.of(format).propertiesOf(message)
    const deathCount = headers ? deathCountOf(headers) : 0
    message.lacksPriority = priority === undefined
    if (deathCount > 0) formats.of(format).putHeaders(message, { [MOVED_DEATHS_HEADER]: String(deathCount) })
    const route = target(message, death)
    if (!death) checkDestinations(host, source.queue, route)
    for (const queue of route.queues) checkRoom(host, queue, message)
    login.caller.admitSend({}, 1, bodyBytes)
    const bits = host.publisher.store(route, adminRequest) >> DEMAND_SHIFT
    engine.removeReady(source.queue, { bodyBytes, id })
    // Wait for the copies that topics demand from now on, because the engine forgets an entry's failures.
    if (bits === 0 || demands.get(bits) === engine.entryNumber) return
    demands.set(bits, engine.entryNumber)
    waits.push(new Promise((done) => engine.whenStored(done, bits)))
  })
  if ((await Promise.all(waits)).includes(false))
    throw new MqError(
      'notWritable',
      'the moved messages lack the copies or the sync that their topic requires',
    )
  return part
}

/**
 * Handles a batch of messages. A message that is refused stays, and the next one follows. Any other `MqError`
 * ends the batch, and is thrown only if the batch has no result to report.
 */
async function eachMessage(
  { countMax, permit, queue, selection }: Source,
  handle: (message: QueueMessage, death: LastDeath | undefined) => unknown,
): Promise<MovePart> {
  const origins = new Map<string, number>()
  let [messages, failed, reason] = [0, 0, '']
  const { end, next } = await scanQueue(permit, queue, selection, (message, death) => {
    if (messages >= countMax) return false
    try {
      handle(message, death)
      messages++
      if (death) origins.set(death.origin, (origins.get(death.origin) ?? 0) + 1)
    } catch (error) {
      if (!concernsOneMessage(error, death)) {
        if (messages + failed === 0 || !(error instanceof MqError)) throw error
        return false
      }
      failed++
      reason = error.message
    }
    return true
  })
  const { ready, unacked } = permit.host.queues.statusOf(queue)
  return { next, end, messages, failed, reason, origins: [...origins], ready, unacked }
}

/** A full queue ends a move, which keeps the order. But it must not hold back the dead letters of other queues. */
function concernsOneMessage(error: unknown, death: LastDeath | undefined): error is MqError {
  if (!(error instanceof MqError)) return false
  return (
    error instanceof HostError ||
    error.kind === 'messageIllegal' ||
    (error.kind === 'refused' && death !== undefined)
  )
}
