// The paths and status codes are those of RabbitMQ 4.2.

import type { Logger } from '../../../../base/host.ts'
import { nodeOf } from '../../../../broker/admin/reports/node-figures.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Session } from '../../jms/model/parts.ts'
import { type Reason, Refusal, refusalOf } from '../../jms/model/refusal.ts'
import { HostDeclarations } from '../../model/access/host-declarations.ts'
import { isDirectReplyKey } from '../../model/direct-replies.ts'
import { unescaped } from '../../model/jms-message/address.ts'
import type { Binding } from '../../model/types/definitions.ts'
import { unmet } from '../../model/types/host-error.ts'
import { isTable, NO_FIELDS, type Table, textOf, type Value } from '../../model/types/table.ts'
import { type GivenRequest, type Response, typedOf } from './messages.ts'

const STATUSES: Readonly<Partial<Record<Reason, number>>> = {
  ...{ security: 403, destination: 404, internal: 500, resource: 503, unavailable: 503 },
}

/** The fields of each body, with their defaults. */
const QUEUE = { durable: true, exclusive: false, auto_delete: false, arguments: NO_FIELDS }
const EXCHANGE = { type: 'direct', durable: true, auto_delete: false, internal: false, arguments: NO_FIELDS }
const BINDING = {
  source: '',
  destination_queue: '',
  destination_exchange: '',
  binding_key: '',
  arguments: NO_FIELDS,
}

const DONE: Response = { status: 204 }

export function failureOf(error: unknown, log: Logger): Response {
  const { message, reason } = refusalOf(error, log)
  return { status: message.startsWith('inequivalent arg') ? 409 : (STATUSES[reason] ?? 400), body: message }
}

/** One request to the management node, with the permissions and the audit of the same method of AMQP 0-9-1. */
export class Request {
  /** That of the method. */
  name = ''
  /** Whether it has changed something durable. */
  hasDefined = false
  readonly #session: Session
  readonly #given: GivenRequest
  readonly #declarations: HostDeclarations

  constructor(session: Session, given: GivenRequest) {
    this.#session = session
    this.#given = given
    this.#declarations = new HostDeclarations(session, () => {
      this.hasDefined = true
    })
  }

  /** After `busy`, it can be called again. */
  run(): Response | Promise<Response> {
    const { method, target } = this.#given
    const [, kind, segment = '', rest = '', query = ''] =
      /^\/(\w+)(?:\/([^/?]+))?([^?]*)(?:\?(.*))?$/s.exec(target) ?? []
    const name = unescaped(segment)
    switch (`${method} /${kind}${segment && '/*'}${rest}`) {
      case 'GET /queues/*':
        return this.#inspectQueue(name)
      case 'PUT /queues/*':
        return this.#declareQueue(name)
      case 'DELETE /queues/*':
        return counted(this.#as('queue.delete').deleteQueue(name))
      case 'DELETE /queues/*/messages':
        return counted(this.#as('queue.purge').purgeQueue(name))
      case 'PUT /exchanges/*':
        return this.#declareExchange(name)
      case 'DELETE /exchanges/*':
        this.#as('exchange.delete').deleteExchange(name)
        return DONE
      case 'POST /bindings':
        return this.#bind()
      case 'GET /bindings':
        return this.#listBindings(new URLSearchParams(query))
      case 'DELETE /bindings/*':
        return this.#unbind(new URLSearchParams(segment.replaceAll('+', '%2B').replaceAll(';', '&')))
      default:
        throw unmet(`the request ${method} ${target.slice(0, 255)} is not supported`)
    }
  }

  /** A responder asks for the queue of its requester, so that of another connection is not locked here. */
  #inspectQueue(name: string): Response {
    const { host, parts } = this.#session
    if (isDirectReplyKey(name) && parts.amqp.hosts.replies.find(host.name, name))
      return this.#described(200, {
        ...QUEUE,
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
    const { arguments: table, auto_delete, durable, exclusive } = this.#fields(QUEUE)
    const status = this.#session.host.queues.find(name) ? 200 : 201
    const flags = { isDurable: durable, isExclusive: exclusive, isAutoDelete: auto_delete }
    return this.#queueResponse(
      status,
      this.#as('queue.declare').declareQueue({ name, ...flags, arguments: table }),
    )
  }

  #declareExchange(name: string): Response {
    const { arguments: table, auto_delete, durable, internal, type } = this.#fields(EXCHANGE)
    const flags = { isDurable: durable, isAutoDelete: auto_delete, isInternal: internal }
    this.#as('exchange.declare').declareExchange({ name, type, ...flags, arguments: table })
    return DONE
  }

  async #bind(): Promise<Response> {
    const {
      arguments: table,
      binding_key: key,
      destination_exchange,
      destination_queue,
      source,
    } = this.#fields(BINDING)
    const kind = destination_queue === '' ? 'exchange' : 'queue'
    const binding: Binding = {
      source,
      kind,
      destination: destination_queue || destination_exchange,
      key,
      arguments: table,
    }
    await this.#as(`${kind}.bind`).prepareBinding(binding)
    this.#declarations.changeBinding('bind', binding)
    return DONE
  }

  #unbind(query: URLSearchParams): Response {
    const [place, hash] = [placeOf(query), query.get('args')]
    const binding = hash ? this.#bindingsAt(place).find((each) => hashOf(each) === hash) : place
    if (binding) this.#as(`${place.kind}.unbind`).changeBinding('unbind', binding)
    return DONE
  }

  /** Java's client unbinds the one whose arguments equal its own, so each is listed with both widths of integers. */
  #listBindings(query: URLSearchParams): Response {
    const place = placeOf(query)
    const { destination, key, kind, source } = place
    this.name = `${kind}.unbind`
    this.#session.permit.toBind(place)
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

  #as(name: string): HostDeclarations {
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
    return this.#described(status, {
      name,
      type,
      ...flags,
      arguments: table,
      message_count: ready,
      consumer_count: consumers,
    })
  }

  #described(status: number, queue: Table): Response {
    const { host, parts } = this.#session
    return {
      status,
      body: typedOf({ ...queue, vhost: host.name }),
      node: nodeOf(parts.broker.settings.brokerName),
    }
  }

  #fields<Fields extends Table>(defaults: Fields): Fields {
    const { body } = this.#given
    const typeOf = (value: Value | undefined): string =>
      typeof value === 'object' ? String(isTable(value)) : typeof value
    for (const [name, value] of Object.entries(body))
      if (typeOf(value) !== typeOf(defaults[name]))
        throw new Refusal('invalid', `the field ${name} is unknown, or has the wrong type`)
    return { ...defaults, ...body }
  }
}

function counted(count: number): Response {
  return { status: 200, body: typedOf({ message_count: count }) }
}

/** A binding without arguments. */
function placeOf(query: URLSearchParams): Binding {
  const [source, queue, exchange, key] = ['src', 'dstq', 'dste', 'key'].map(
    (name) => query.get(name) ?? undefined,
  )
  const destination = queue ?? exchange
  if (source === undefined || destination === undefined || key === undefined)
    throw unmet('a binding needs src, key, and dstq or dste')
  return { source, kind: queue === undefined ? 'exchange' : 'queue', destination, key, arguments: NO_FIELDS }
}

function hashOf({ arguments: table }: Binding): string {
  return Object.keys(table).length === 0 ? '' : idFrom(textOf(table))
}
