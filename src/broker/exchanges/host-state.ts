import type { Clock, Logger, Random } from '../../base/host.ts'
import type { QueueEngine } from '../queues/queue-engine.ts'
import type { MessageFormats } from './message-formats.ts'
import type { Change } from './model/change.ts'
import type { ExchangeDefinition, HostSettings } from './model/definitions.ts'
import { HostError } from './model/host-error.ts'
import type { HostExtension } from './model/host-extension.ts'
import { isEqual, NO_FIELDS } from './model/table.ts'
import type { QueueRates } from './queue-rates.ts'
import { BindingGraph, bindingOf, rowOf } from './routing/binding-graph.ts'
import { itemsOf } from './routing/few.ts'
import { RuleBook } from './rules/rule-book.ts'

export const DEFAULT_SETTINGS: HostSettings = {
  description: '',
  tags: [],
  defaultQueueType: 'classic',
  limits: {},
}

const BUILT_IN: readonly ExchangeDefinition[] = Object.entries({
  '': 'direct',
  'amq.direct': 'direct',
  'amq.fanout': 'fanout',
  'amq.headers': 'headers',
  'amq.match': 'headers',
  'amq.rabbitmq.trace': 'topic',
  'amq.topic': 'topic',
}).map(([name, type]) => ({
  name,
  type,
  isDurable: true,
  isAutoDelete: false,
  isInternal: name === 'amq.rabbitmq.trace',
  arguments: NO_FIELDS,
}))

/** What all virtual hosts share. */
export interface HostParts {
  readonly engine: QueueEngine
  readonly formats: MessageFormats
  readonly rates: QueueRates
  readonly clock: Clock
  readonly log: Logger
  readonly random: Random
  /** Called before a setting of JMS is stored. @throws MqError below its feature level */
  useJms(): void
  extension(): HostExtension | undefined
  /** Adds a change to the journal, and applies it. */
  record(host: string, change: Change): void
}

/** The durable definitions of a virtual host, except its queues. Only `apply` changes them, also at the leader. */
export class HostState {
  readonly name: string
  readonly parts: HostParts
  readonly graph: BindingGraph
  readonly rules: RuleBook
  readonly #exchanges = new Map(BUILT_IN.map((exchange) => [exchange.name, exchange]))
  readonly exchanges: ReadonlyMap<string, ExchangeDefinition> = this.#exchanges
  settings = DEFAULT_SETTINGS
  /** Empty unless the catalogue has placed the host here. */
  id = ''
  /** Set when the host is deleted, or when the engine loads its state again. */
  isVoid = false

  constructor(name: string, parts: HostParts) {
    this.name = name
    this.parts = parts
    this.rules = new RuleBook(parts.log)
    this.graph = new BindingGraph((link, isAdded) =>
      parts.extension()?.bindingChanged(name, bindingOf(link), isAdded),
    )
  }

  /** Whether it has only what each new host has. */
  get isPlain(): boolean {
    const [item] = this.items()
    return !item && this.id === '' && isEqual(this.settings, DEFAULT_SETTINGS)
  }

  forgetId(): void {
    if (this.id !== '') this.record(['+id', ''])
  }

  /** Returns a limit of the settings, or infinity. */
  limitOf(name: 'max-connections' | 'max-queues'): number {
    const limit = this.settings.limits[name] ?? -1
    return limit < 0 ? Number.POSITIVE_INFINITY : limit
  }

  checkExists(): void {
    if (this.isVoid) throw new HostError('notFound', `vhost ${this.name} not found`)
  }

  record(change: Change): void {
    this.checkExists()
    this.parts.record(this.name, change)
  }

  apply(change: Change): void {
    const { graph, rules } = this
    switch (change[0]) {
      case '+host':
        this.settings = change[1]
        break
      case '+id':
        this.id = change[1]
        break
      case '-host':
        graph.remove(graph.all())
        this.isVoid = true
        break
      case '+exchange':
        this.#exchanges.set(change[1].name, change[1])
        break
      case '-exchange':
        graph.removeFrom(change[1])
        graph.remove(graph.to('exchange', change[1]))
        this.#exchanges.delete(change[1])
        break
      case '-queue':
        graph.remove(graph.to('queue', change[1]))
        break
      case '+binding':
        graph.add(change[1])
        break
      case '-binding':
        graph.remove(itemsOf(graph.find(change[1])))
        break
      case '+policy':
      case '-policy':
        if (change[0] === '+policy') rules.lists[change[1]].put(change[2])
        else rules.lists[change[1]].delete(change[2])
        rules.refresh()
        this.parts.engine.refreshRules()
    }
  }

  *restate(): Iterable<Change> {
    yield ['+host', this.settings]
    if (this.id !== '') yield ['+id', this.id]
    yield* this.items()
  }

  *items(): Iterable<Change> {
    for (const kind of ['policy', 'operatorPolicy'] as const)
      for (const policy of this.rules.lists[kind].all()) yield ['+policy', kind, policy]
    for (const exchange of this.#exchanges.values())
      if (!BUILT_IN.includes(exchange)) yield ['+exchange', exchange]
    for (const link of this.graph.all()) yield ['+binding', rowOf(link)]
  }
}
