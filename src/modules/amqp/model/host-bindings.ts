import { bindingBytesOf } from './estimates.ts'
import { type HostExchanges, refuseDefault } from './host-exchanges.ts'
import type { HostQueues } from './host-queues.ts'
import type { HostState } from './host-state.ts'
import { isTempTopicKey } from './jms-message/destination.ts'
import { bindingOf, type Link, rowOf } from './routing/binding-graph.ts'
import { routingOf } from './routing/exchange-types.ts'
import { checkFilter, FILTER_ARGUMENTS } from './routing/link-filter.ts'
import { checkName, storedText } from './rules/value-checks.ts'
import type { BindingRow } from './types/change.ts'
import type { Actor } from './types/clients.ts'
import type { Binding, DestinationKind } from './types/definitions.ts'

/** The bindings of a virtual host, without the implicit ones of the default exchange. */
export class HostBindings {
  readonly #state: HostState
  readonly #exchanges: HostExchanges
  readonly #queues: HostQueues

  constructor(state: HostState, exchanges: HostExchanges, queues: HostQueues) {
    this.#state = state
    this.#exchanges = exchanges
    this.#queues = queues
  }

  get count(): number {
    return this.#state.graph.count
  }

  all(): Iterable<Binding> {
    return bindingsOf(this.#state.graph.all())
  }

  from(source: string): Iterable<Binding> {
    return bindingsOf(this.#state.graph.from(source))
  }

  to(kind: DestinationKind, name: string): Iterable<Binding> {
    return bindingsOf(this.#state.graph.to(kind, name))
  }

  has(binding: Binding): boolean {
    return this.#state.graph.find(checkedRow(binding)) !== undefined
  }

  /** Wait for the result before `add`, which otherwise uses what the broker last knew of the others. */
  prepare(binding: Binding): Promise<void> | undefined {
    return this.#state.parts.extension()?.prepareBinding(this.#state.name, binding)
  }

  /** @returns whether it is new */
  add(binding: Binding, actor: Actor): boolean {
    const row = checkedRow(binding)
    const source = this.#exchanges.get(binding.source)
    const queue = binding.kind === 'queue' ? this.#queues.get(binding.destination, actor) : undefined
    if (!queue) this.#exchanges.get(binding.destination)
    routingOf(source).checkBinding?.(binding)
    if (this.#state.graph.find(row)) return false
    const requester = { user: actor.user, isTransient: queue?.shape.lifetime === 'connection' }
    this.#state.parts.memory.admit('bindings', bindingBytesOf(binding.key, row[4]), requester)
    this.#admit(binding, actor)
    if (FILTER_ARGUMENTS.some((name) => name in binding.arguments)) this.#state.parts.useJms()
    this.#state.record(['+binding', row])
    return true
  }

  /** Throws what `add` would throw for a new destination. */
  check(binding: Binding, actor: Actor): void {
    checkedRow(binding)
    routingOf(this.#exchanges.get(binding.source)).checkBinding?.(binding)
    this.#admit(binding, actor)
  }

  /** @returns whether it existed */
  remove(binding: Binding, actor: Actor): boolean {
    const row = checkedRow(binding)
    if (binding.kind === 'queue' && this.#queues.find(binding.destination))
      this.#queues.get(binding.destination, actor)
    if (!this.#state.graph.find(row)) return false
    this.#state.record(['-binding', row])
    this.#exchanges.unbound([binding.source])
    return true
  }

  queueDeleted(name: string): void {
    // another connection may create a temporary topic of the same name
    for (const link of isTempTopicKey(name) ? [...this.#state.graph.withKey('amq.direct', name)] : [])
      this.#state.record(['-binding', rowOf(link)])
    const sources = this.#state.graph.sourcesOf('queue', name)
    if (!sources) return
    this.#state.record(['-queue', name])
    this.#exchanges.unbound(sources)
  }

  #admit(binding: Binding, actor: Actor): void {
    // the queue of a temporary topic is exclusive to its connection
    if (binding.source === 'amq.direct' && isTempTopicKey(binding.key)) this.#queues.get(binding.key, actor)
    checkFilter(binding.arguments)
    this.#state.parts.extension()?.checkBinding(this.#state.name, binding, actor)
  }
}

function checkedRow({ source, kind, destination, key, arguments: table }: Binding): BindingRow {
  refuseDefault(source)
  if (kind === 'exchange') refuseDefault(destination)
  checkName('the routing key', key)
  return [source, kind, destination, key, storedText(table)]
}

function* bindingsOf(links: Iterable<Link>): Iterable<Binding> {
  for (const link of links) yield bindingOf(link)
}
