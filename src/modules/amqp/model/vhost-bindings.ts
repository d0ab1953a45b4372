import { bindingBytesOf } from './estimates.ts'
import { isTempTopicKey } from './jms-message/destination.ts'
import { bindingOf, type Link, rowOf } from './routing/binding-graph.ts'
import { routingOf } from './routing/exchange-types.ts'
import { checkFilter, FILTER_ARGUMENTS } from './routing/link-filter.ts'
import { checkName, storedText } from './rules/value-checks.ts'
import type { BindingRow } from './types/change.ts'
import type { Actor } from './types/clients.ts'
import type { Binding, DestinationKind } from './types/definitions.ts'
import { refuseDefaultExchange, type VhostExchanges } from './vhost-exchanges.ts'
import type { VhostQueues } from './vhost-queues.ts'
import type { VhostState } from './vhost-state.ts'

/** The bindings of a virtual host, without the implicit ones of the default exchange. */
export class VhostBindings {
  readonly #state: VhostState
  readonly #exchanges: VhostExchanges
  readonly #queues: VhostQueues

  constructor(state: VhostState, exchanges: VhostExchanges, queues: VhostQueues) {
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

  /** Looks up a binding's topic on other brokers. Await this before `add`, which otherwise uses stale information. */
  prepare(binding: Binding): Promise<void> | undefined {
    return this.#state.parts.extension()?.prepareBinding(this.#state.name, binding)
  }

  /** Adds a binding. @returns whether it is new */
  add(binding: Binding, actor: Actor): boolean {
    const row = checkedRow(binding)
    const source = this.#exchanges.get(binding.source)
    const queue = binding.kind === 'queue' ? this.#queues.get(binding.destination, actor) : undefined
    if (!queue) this.#exchanges.get(binding.destination)
    routingOf(source).checkBinding?.(binding)
    if (this.#state.graph.find(row)) {
      this.#state.parts.extension()?.bindingRepeated(this.#state.name, binding, actor)
      return false
    }
    const requester = { user: actor.user, isTransient: queue?.shape.lifetime === 'connection' }
    this.#state.parts.memory.admit('bindings', bindingBytesOf(binding.key, row[4]), requester)
    this.#admit(binding, actor)
    if (FILTER_ARGUMENTS.some((name) => name in binding.arguments)) this.#state.parts.useJms()
    this.#state.record(['+binding', row])
    return true
  }

  /** Validates a binding as `add` would, for a destination that does not exist yet. */
  check(binding: Binding, actor: Actor): void {
    checkedRow(binding)
    routingOf(this.#exchanges.get(binding.source)).checkBinding?.(binding)
    this.#admit(binding, actor)
  }

  /** Removes a binding. @returns whether it existed */
  remove(binding: Binding, actor: Actor): boolean {
    const row = checkedRow(binding)
    if (binding.kind === 'queue' && this.#queues.find(binding.destination))
      this.#queues.get(binding.destination, actor)
    if (!this.#state.graph.find(row)) return false
    this.#state.record(['-binding', row])
    this.#exchanges.autoDeleteIfUnbound([binding.source])
    return true
  }

  queueDeleted(name: string): void {
    // Remove a temporary topic's bindings, because another connection may reuse its name.
    for (const link of isTempTopicKey(name) ? [...this.#state.graph.withKey('amq.direct', name)] : [])
      this.#state.record(['-binding', rowOf(link)])
    const sources = this.#state.graph.sourcesOf('queue', name)
    if (!sources) return
    this.#state.record(['-queue', name])
    this.#exchanges.autoDeleteIfUnbound(sources)
  }

  #admit(binding: Binding, actor: Actor): void {
    // Only the owning connection may bind to a temporary topic, whose queue is exclusive.
    if (binding.source === 'amq.direct' && isTempTopicKey(binding.key)) this.#queues.get(binding.key, actor)
    checkFilter(binding.arguments)
    this.#state.parts.extension()?.checkBinding(this.#state.name, binding, actor)
  }
}

function checkedRow({ source, kind, destination, key, arguments: table }: Binding): BindingRow {
  refuseDefaultExchange(source)
  if (kind === 'exchange') refuseDefaultExchange(destination)
  checkName('the routing key', key)
  return [source, kind, destination, key, storedText(table)]
}

function* bindingsOf(links: Iterable<Link>): Iterable<Binding> {
  for (const link of links) yield bindingOf(link)
}
