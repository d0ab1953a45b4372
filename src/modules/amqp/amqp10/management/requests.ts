// The AMQP 1.0 management requests, with the paths and status codes of RabbitMQ 4.2.

import type { Logger } from '../../../../base/host.ts'
import { rabbitNodeNameOf } from '../../../../broker/admin/reports/node-figures.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Session } from '../../jms/model/parts.ts'
import { type Reason, Refusal, refusalOf } from '../../jms/model/refusal.ts'
import { VhostDeclarations } from '../../model/access/vhost-declarations.ts'
import { isDirectReplyKey } from '../../model/direct-replies.ts'
import { unescaped } from '../../model/jms-message/address.ts'
import type { Binding } from '../../model/types/definitions.ts'
import { isTable, NO_FIELDS, type Table, textOf, type Value } from '../../model/types/table.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
import { type GivenRequest, type Response, typedOf } from './messages.ts'

const STATUSES: Readonly<Partial<Record<Reason, number>>> = {
  ...{ security: 403, destination: 404, internal: 500, resource: 503, unavailable: 503 },
}

/** The body fields of a queue declaration, with their defaults. */
const QUEUE_DEFAULTS = { durable: true, exclusive: false, auto_delete: false, arguments: NO_FIELDS }
const EXCHANGE_DEFAULTS = {
  type: 'direct',
  durable: true,
  auto_delete: false,
  internal: false,
  arguments: NO_FIELDS,
}
const BINDING_DEFAULTS = {
  source: '',
  destination_queue: '',
  destination_exchange: '',
  binding_key: '',
  arguments: NO_FIELDS,
}

const NO_CONTENT_RESPONSE: Response = { status: 204 }

export function failureOf(error: unknown, log: Logger): Response {
  const { message, reason } = refusalOf(error, log)
  return { status: message.startsWith('inequivalent arg') ? 409 : (STATUSES[reason] ?? 400), body: message }
}

/** One management request. Its permissions and audit entry are those of the equivalent AMQP 0-9-1 method. */
export class Request {
  /** The name of the equivalent AMQP 0-9-1 method, for the audit log. */
  name = ''
  /** Whether the request has changed a durable definition. */
  hasDurableChange = false
  readonly #session: Session
  readonly #request: GivenRequest
  readonly #declarations: VhostDeclarations

  constructor(session: Session, given: GivenRequest) {
    this.#session = session
    this.#request = given
    this.#declarations = new VhostDeclarations(session, () => {
      this.hasDurableChange = true
    })
  }

  /** Runs the request. It can be retried after a `busy` error. */
  run(): Response | Promise<Response> {
    const { method, target } = this.#request
    const [, kind, segment = '', rest = '', query = ''] =
      /^\/(\w+)(?:\/([^/?]+))?([^?]*)(?:\?(.*))?$/s.exec(target) ?? []
    const name = unescaped(segment)
    switch (`${method} /${kind}${segment && '/*'}${rest}`) {
      case 'GET /queues/*':
        return this.#inspectQueue(name)
      case 'PUT /queues/*':
        return this.#declareQueue(name)
      case 'DELETE /queues/*':
        return messageCountResponse(this.#declarationsFor('queue.delete').deleteQueue(name))
      case 'DELETE /queues/*/messages':
        return messageCountResponse(this.#declarationsFor('queue.purge').purgeQueue(name))
      case 'PUT /exchanges/*':
        return this.#declareExchange(name)
      case 'DELETE /exchanges/*':
        this.#declarationsFor('exchange.delete').deleteExchange(name)
        return NO_CONTENT_RESPONSE
      case 'POST /bindings':
        return this.#bind()
      case 'GET /bindings':
        return this.#listBindings(new URLSearchParams(query))
      case 'DELETE /bindings/*':
        return this.#unbind(new URLSearchParams(segment.replaceAll('+', '%2B').replaceAll(';', '&')))
      default:
        throw invalidRequest(`the request ${method} ${target.slice(0, 255)} is not supported`)
    }
  }

  /** Describes a queue, even another connection's exclusive one, because RPC servers look up reply queues. */
  #inspectQueue(name: string): Response {
    const { host, parts } = this.#session
    if (isDirectReplyKey(name) && parts.amqp.vhosts.replies.find(host.name, name))
      return this.#queueInfoResponse(200, {
        ...QUEUE_DEFAULTS,
        name,
        type: 'classic',
        durable: false,
        message_count: 0,
        consumer_count: 1,
      })
    const queue = host.queues.find(name)
    return this.#queueResponse(
      200,
      host.queues.inspect(name, (queue && host.queues.ownerOf(queue)) ?? this.#session),
    )
  }

  #declareQueue(name: string): Response {
    const { arguments: table, auto_delete, durable, exclusive } = this.#fields(QUEUE_DEFAULTS)
    const status = this.#session.host.queues.find(name) ? 200 : 201
    const flags = { isDurable: durable, isExclusive: exclusive, isAutoDelete: auto_delete }
    return this.#queueResponse(
      status,
      this.#declarationsFor('queue.declare').declareQueue({ name, ...flags, arguments: table }),
    )
  }

  #declareExchange(name: string): Response {
    const { arguments: table, auto_delete, durable, internal, type } = this.#fields(EXCHANGE_DEFAULTS)
    const flags = { isDurable: durable, isAutoDelete: auto_delete, isInternal: internal }
    this.#declarationsFor('exchange.declare').declareExchange({ name, type, ...flags, arguments: table })
    return NO_CONTENT_RESPONSE
  }

  async #bind(): Promise<Response> {
    const {
      arguments: table,
      binding_key: key,
      destination_exchange,
      destination_queue,
      source,
    } = this.#fields(BINDING_DEFAULTS)
    const kind = destination_queue === '' ? 'exchange' : 'queue'
    const binding: Binding = {
      source,
      kind,
      destination: destination_queue || destination_exchange,
      key,
      arguments: table,
    }
    await this.#declarationsFor(`${kind}.bind`).prepareBinding(binding)
    this.#declarations.changeBinding('bind', binding)
    return NO_CONTENT_RESPONSE
  }

  #unbind(query: URLSearchParams): Response {
    const [place, hash] = [bindingFromQuery(query), query.get('args')]
    const binding = hash ? this.#bindingsAt(place).find((each) => hashOf(each) === hash) : place
    if (binding) this.#declarationsFor(`${place.kind}.unbind`).changeBinding('unbind', binding)
    return NO_CONTENT_RESPONSE
  }

  /** Lists bindings, each with 32-bit and with 64-bit integer arguments, so that Java's client finds an exact match. */
  #listBindings(query: URLSearchParams): Response {
    const place = bindingFromQuery(query)
    const { destination, key, kind, source } = place
    this.name = `${kind}.unbind`
    this.#session.permit.checkBind(place)
    const [src, dst, bound] = [source, destination, key].map(encodeURIComponent)
    const body = this.#bindingsAt(place).flatMap((binding) => {
      const location = `/bindings/src=${src};dst${kind[0]}=${dst};key=${bound};args=${hashOf(binding)}`
      const row = {
        source,
        [`destination_${kind}`]: destination,
        binding_key: key,
        arguments: binding.arguments,
        location,
      }
      const [narrow, wide] = [typedOf(row, true), typedOf(row)]
      return /[:,[]-?\d/.test(textOf(binding.arguments)) ? [narrow, wide] : [wide]
    })
    return { status: 200, body }
  }

  #bindingsAt({ destination, key, kind, source }: Binding): Binding[] {
    return [...this.#session.host.bindings.to(kind, destination)].filter(
      (each) => each.source === source && each.key === key,
    )
  }

  #declarationsFor(name: string): VhostDeclarations {
    this.name = name
    return this.#declarations
  }

  #queueResponse(status: number, queue: Queue): Response {
    const { queues } = this.#session.host
    const {
      arguments: table,
      isAutoDelete,
      isDurable: durable,
      isExclusive,
      name,
      type,
    } = queues.definitionOf(queue)
    const { consumers, ready } = queues.statusOf(queue)
    const flags = { durable, exclusive: isExclusive, auto_delete: isAutoDelete }
    return this.#queueInfoResponse(status, {
      name,
      type,
      ...flags,
      arguments: table,
      message_count: ready,
      consumer_count: consumers,
    })
  }

  #queueInfoResponse(status: number, queue: Table): Response {
    const { host, parts } = this.#session
    return {
      status,
      body: typedOf({ ...queue, vhost: host.name }),
      node: rabbitNodeNameOf(parts.broker.settings.brokerName),
    }
  }

  #fields<Fields extends Table>(defaults: Fields): Fields {
    const { body } = this.#request
    const typeOf = (value: Value | undefined): string =>
      typeof value === 'object' ? String(isTable(value)) : typeof value
    for (const [name, value] of Object.entries(body))
      if (typeOf(value) !== typeOf(defaults[name]))
        throw new Refusal('invalid', `the field ${name} is unknown, or has the wrong type`)
    return { ...defaults, ...body }
  }
}

function messageCountResponse(count: number): Response {
  return { status: 200, body: typedOf({ message_count: count }) }
}

/** Reads a binding, without its arguments, from the query. */
function bindingFromQuery(query: URLSearchParams): Binding {
  const [source, queue, exchange, key] = ['src', 'dstq', 'dste', 'key'].map(
    (name) => query.get(name) ?? undefined,
  )
  const destination = queue ?? exchange
  if (source === undefined || destination === undefined || key === undefined)
    throw invalidRequest('a binding needs src, key, and dstq or dste')
  return { source, kind: queue === undefined ? 'exchange' : 'queue', destination, key, arguments: NO_FIELDS }
}

function hashOf({ arguments: table }: Binding): string {
  return Object.keys(table).length === 0 ? '' : idFrom(textOf(table))
}
