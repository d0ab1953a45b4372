import { forEachInSteps } from '../../../base/steps.ts'
import type { Queue, QueueShape } from '../../../broker/queues/model/queue.ts'
import type { QueueStatus } from '../../../broker/queues/model/queue-counts.ts'
import { queueBytesOf } from '../../../broker/queues/model/queue-state.ts'
import type { Receiver, Subscription, Taker } from '../../../broker/queues/model/receiver.ts'
import type { QueueEngine } from '../../../broker/queues/queue-engine.ts'
import type { HostState } from './host-state.ts'
import { QueueOwners } from './queue-owners.ts'
import { EffectiveRules } from './rules/effective-rules.ts'
import { hasJmsSetting, namesOwnQueues } from './rules/jms-rules.ts'
import {
  checkConsumer,
  checkNewQueue,
  checkSameQueue,
  completed,
  type Declaration,
  declarationOf,
  unappliedArguments,
} from './rules/queue-arguments.ts'
import { checkNewName, storedText } from './rules/value-checks.ts'
import { type Actor, type ConsumerOptions, OPERATOR } from './types/clients.ts'
import type { AppliedPolicies, QueueDefinition, QueueType } from './types/definitions.ts'
import { HostError, titleOf, unmet } from './types/host-error.ts'
import type { Streams } from './types/host-extension.ts'
import type { Table } from './types/table.ts'

export interface DeleteConditions {
  readonly ifUnused?: boolean
  readonly ifEmpty?: boolean
}

/** The queues and streams of a virtual host. */
export class HostQueues {
  readonly #state: HostState
  readonly #engine: QueueEngine
  readonly #owners = new QueueOwners()
  /** Queues whose latest consumer was exclusive. */
  readonly #reserved = new WeakSet<Queue>()
  /** Owners whose queues are being deleted. */
  readonly #leaving = new Set<Actor | undefined>()

  constructor(state: HostState) {
    this.#state = state
    this.#engine = state.parts.engine
  }

  get count(): number {
    return this.#engine.countOf(this.#state.name)
  }

  /** The type of the queues that JMS and STOMP create. They cannot read streams, and 0.12.0 has their rules only for classic queues. */
  get jmsType(): QueueType {
    return this.#engine.allowsNewRules && this.#state.settings.defaultQueueType === 'quorum'
      ? 'quorum'
      : 'classic'
  }

  all(): Iterable<Queue> {
    return this.#engine.queuesOf(this.#state.name)
  }

  find(name: string): Queue | undefined {
    const queue = this.#engine.find(this.#state.name, name)
    // a client that connects again can use its names at once
    if (queue && this.#leaving.size > 0 && this.#leaving.has(this.ownerOf(queue))) this.#deleteLeft(queue)
    return queue?.isDeleted ? undefined : queue
  }

  /** @throws HostError notFound, resourceLocked */
  get(name: string, actor: Actor): Queue {
    const queue = this.find(name)
    if (!queue) throw new HostError('notFound', `no ${this.#titleOf(name)}`)
    this.#owners.check(queue, actor)
    return queue
  }

  /** A passive declaration: like `get`, but it counts as a use of the queue. */
  inspect(name: string, actor: Actor): Queue {
    const queue = this.get(name, actor)
    this.#engine.touch(queue)
    return queue
  }

  newName(): string {
    const name = `amq.gen-${this.#state.parts.random.bytes(16).toString('base64url')}`
    return this.find(name) ? this.newName() : name
  }

  /** @param newName a result of `newName`, for a definition without a name */
  declare(given: QueueDefinition, actor: Actor, newName?: string): Queue {
    this.#state.checkExists()
    checkNewName('queue', given.name)
    const declaration = completed(given, this.#state.settings.defaultQueueType)
    if (given.name === '' && declaration.type !== 'classic')
      throw unmet(`Cannot declare a server-named queue for type rabbit_${declaration.type}_queue`)
    this.#state.parts.traffic.queuesDeclared++
    const name = given.name || newName || this.newName()
    const queue = this.find(name)
    if (!queue) {
      const bytes = queueBytesOf(name, { details: storedText(declaration.arguments) })
      const requester = { user: actor.user, isTransient: declaration.isExclusive }
      this.#state.parts.memory.admit('definitions', bytes, requester)
      return this.#create(name, declaration, actor, this.#state.limitOf('max-queues'))
    }
    this.#owners.check(queue, actor, declaration.isExclusive)
    checkSameQueue(this.#titleOf(name), declaration, queue.shape)
    const settings = unappliedArguments(declaration, queue.shape)
    if (settings.length > 0)
      this.#state.parts.log.warn(
        { vhost: this.#state.name, queue: name, settings },
        'a repeated declaration does not change the arguments of a queue; use a policy',
      )
    this.#engine.touch(queue)
    return queue
  }

  /** Creates a missing queue that the broker itself needs, also beyond `max-queues`. */
  provide(given: QueueDefinition): Queue {
    this.#state.checkExists()
    checkNewName('queue', given.name)
    const declaration = completed(given, this.#state.settings.defaultQueueType)
    return this.#create(given.name, declaration, OPERATOR, Number.POSITIVE_INFINITY)
  }

  /** @returns the number of its ready messages; 0 if it is missing */
  delete(name: string, actor: Actor, { ifEmpty, ifUnused }: DeleteConditions = {}): number {
    if (!this.find(name)) return 0
    const queue = this.get(name, actor)
    const { consumers, ready } = this.statusOf(queue)
    if (ifEmpty && ready > 0) throw unmet(`${this.#titleOf(name)} not empty`)
    if (ifUnused && consumers > 0) throw unmet(`${this.#titleOf(name)} in use`)
    this.#engine.delete(queue)
    return ready
  }

  purge(name: string, actor: Actor): number {
    const queue = this.get(name, actor)
    this.#refuseStream(queue, 'queue.purge')
    return this.#engine.purge(queue)
  }

  subscribe(queue: Queue, receiver: Receiver, options: ConsumerOptions, actor: Actor): Subscription {
    const { log, rates } = this.#state.parts
    const type = this.typeOf(queue)
    checkConsumer(this.#titleOf(queue.name), type, options.arguments)
    if (type === 'classic') this.#reserve(queue, options.isExclusive)
    else if (options.isExclusive)
      log.warn(
        { vhost: this.#state.name, queue: queue.name },
        'only classic queues have exclusive consumers; the flag has no effect',
      )
    rates.watch(queue)
    if (type === 'stream') return this.#streams.subscribe(queue, receiver, options, actor)
    return this.#engine.subscribe(queue, receiver)
  }

  take(queue: Queue, taker: Taker): void {
    this.#refuseStream(queue, 'basic.get')
    this.#state.parts.rates.watch(queue)
    this.#engine.take(queue, taker)
  }

  statusOf(queue: Queue): QueueStatus {
    return (this.typeOf(queue) === 'stream' ? this.#streams : this.#engine).statusOf(queue)
  }

  typeOf(queue: Queue): QueueType {
    return declarationOf(queue.shape).type
  }

  definitionOf(queue: Queue): QueueDefinition & Declaration {
    return { name: queue.name, ...declarationOf(queue.shape) }
  }

  ownerOf(queue: Queue): Actor | undefined {
    return this.#owners.ownerOf(queue)
  }

  /** Uses the engine's cache, so that no pattern is evaluated. */
  rulesOf(queue: Queue): EffectiveRules {
    const rules = this.#engine.rulesOf(queue)
    return rules instanceof EffectiveRules ? rules : this.#state.rules.rulesOf(queue)
  }

  policiesOf(queue: Queue): AppliedPolicies {
    return this.rulesOf(queue).policies
  }

  /** Arguments and policies together, by policy key. */
  settingsOf(queue: Queue): Table {
    return this.rulesOf(queue).settings
  }

  consumerTimeoutMsOf(queue: Queue): number | undefined {
    const timeoutMs = this.settingsOf(queue)['consumer-timeout']
    return typeof timeoutMs === 'number' ? timeoutMs : undefined
  }

  /** Passes the settings of a stream to the extension. Does nothing for other queues. */
  configure(queue: Queue, isNew = false): void {
    // the engine may not have refreshed its cache yet
    if (this.typeOf(queue) === 'stream')
      this.#streams.configure(queue, this.#state.rules.rulesOf(queue).settings, isNew)
  }

  /** @returns a promise if the work needs several turns */
  deleteOwned(owner: Actor): Promise<void> | undefined {
    const steps = forEachInSteps(this.#owners.queuesOf(owner), (queue) => this.#deleteLeft(queue))
    const work = this.#engine.inSlices(steps)
    if (work) this.#leaving.add(owner)
    return work?.then(() => void this.#leaving.delete(owner))
  }

  deleted(queue: Queue): void {
    this.#owners.delete(queue)
  }

  get #streams(): Streams {
    const extension = this.#state.parts.extension()
    if (!extension) throw unmet("unsupported queue type 'stream'")
    return extension.streams
  }

  /** An engine that does not serve deletes the queue at its next takeover. */
  #deleteLeft(queue: Queue): void {
    const engine = this.#engine
    if (engine.isServing && engine.find(this.#state.name, queue.name) === queue) engine.delete(queue)
  }

  #create(name: string, declaration: Declaration, actor: Actor, limit: number): Queue {
    const { isAutoDelete, isDurable, isExclusive } = declaration
    const space = this.#state.name
    checkNewQueue(this.#titleOf(name), declaration)
    if (this.count >= limit)
      throw unmet(`cannot declare queue '${name}': queue limit in vhost '${space}' (${limit}) is reached`)
    if (hasJmsSetting(declaration.arguments, 'x-')) {
      this.#state.parts.useJms()
      if (declaration.type !== 'classic' || namesOwnQueues(declaration.arguments, 'x-'))
        this.#state.parts.useQueueRules()
    }
    let lifetime: QueueShape['lifetime'] = isDurable ? 'durable' : 'transient'
    if (isExclusive) lifetime = 'connection'
    const queue = this.#engine.create(name, {
      space,
      lifetime,
      isAutoDelete,
      details: storedText(declaration.arguments),
    })
    if (isExclusive) this.#owners.add(queue, actor)
    try {
      this.configure(queue, true)
    } catch (error) {
      this.#engine.delete(queue)
      throw error
    }
    return queue
  }

  #reserve(queue: Queue, isExclusive: boolean): void {
    const isTaken = (isExclusive || this.#reserved.has(queue)) && this.statusOf(queue).consumers > 0
    if (isTaken || (isExclusive && this.rulesOf(queue).singleConsumer))
      throw new HostError('accessRefused', `${this.#titleOf(queue.name)} in exclusive use`)
    if (isExclusive) this.#reserved.add(queue)
    else this.#reserved.delete(queue)
  }

  #refuseStream(queue: Queue, method: string): void {
    if (this.typeOf(queue) === 'stream')
      throw new HostError(
        'notImplemented',
        `${method} not supported by stream queues ${this.#titleOf(queue.name)}`,
      )
  }

  #titleOf(name: string): string {
    return titleOf('queue', name, this.#state.name)
  }
}
