import { forEachInSteps } from '../../../base/steps.ts'
import type { Queue, QueueShape } from '../../../broker/queues/model/queue.ts'
import type { QueueStatus } from '../../../broker/queues/model/queue-counts.ts'
import { queueBytesOf } from '../../../broker/queues/model/queue-state.ts'
import type { GetRequest, Receiver, Subscription } from '../../../broker/queues/model/receiver.ts'
import type { QueueEngine } from '../../../broker/queues/queue-engine.ts'
import { QueueOwners } from './queue-owners.ts'
import { EffectiveRules } from './rules/effective-rules.ts'
import { hasJmsSetting, hasPerQueueDeadLetters } from './rules/jms-rules.ts'
import {
  checkConsumer,
  checkNewQueue,
  checkSameQueue,
  type Declaration,
  declarationOf,
  unappliedArguments,
  withQueueType,
} from './rules/queue-arguments.ts'
import { checkNewName, storedText } from './rules/value-checks.ts'
import { type Actor, type ConsumerOptions, OPERATOR } from './types/clients.ts'
import type { AppliedPolicies, QueueDefinition, QueueType } from './types/definitions.ts'
import type { Table } from './types/table.ts'
import { HostError, invalidRequest, titleOf } from './types/vhost-error.ts'
import type { Streams } from './types/vhost-extension.ts'
import type { VhostState } from './vhost-state.ts'

export interface DeleteConditions {
  readonly ifUnused?: boolean
  readonly ifEmpty?: boolean
}

/** The queues and streams of a virtual host. */
export class VhostQueues {
  readonly #state: VhostState
  readonly #engine: QueueEngine
  readonly #owners = new QueueOwners()
  /** Queues whose latest consumer was exclusive. */
  readonly #exclusivelyConsumed = new WeakSet<Queue>()
  /** The closed connections whose exclusive queues are still being deleted. */
  readonly #closingOwners = new Set<Actor | undefined>()

  constructor(state: VhostState) {
    this.#state = state
    this.#engine = state.parts.engine
  }

  get count(): number {
    return this.#engine.countOf(this.#state.name)
  }

  /** The type of the queues that JMS and STOMP clients create: never a stream, and classic at old feature levels. */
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
    // Delete a closed connection's queue now, so that a reconnecting client can reuse the name.
    if (queue && this.#closingOwners.size > 0 && this.#closingOwners.has(this.ownerOf(queue)))
      this.#deleteOrphan(queue)
    return queue?.isDeleted ? undefined : queue
  }

  /** Returns a queue that the actor may use. @throws HostError notFound, resourceLocked */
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

  /** Declares a queue. @param newName the name to use if the definition has none, from `newName()` */
  declare(given: QueueDefinition, actor: Actor, newName?: string): Queue {
    this.#state.checkExists()
    checkNewName('queue', given.name)
    const declaration = withQueueType(given, this.#state.settings.defaultQueueType)
    if (given.name === '' && declaration.type !== 'classic')
      throw invalidRequest(`Cannot declare a server-named queue for type rabbit_${declaration.type}_queue`)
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

  /** Creates a queue that the broker itself needs, even beyond `max-queues`. */
  createInternal(given: QueueDefinition): Queue {
    this.#state.checkExists()
    checkNewName('queue', given.name)
    const declaration = withQueueType(given, this.#state.settings.defaultQueueType)
    return this.#create(given.name, declaration, OPERATOR, Number.POSITIVE_INFINITY)
  }

  /** Deletes a queue. @returns the number of ready messages that it had; 0 if it is missing */
  delete(name: string, actor: Actor, { ifEmpty, ifUnused }: DeleteConditions = {}): number {
    if (!this.find(name)) return 0
    const queue = this.get(name, actor)
    const { consumers, ready } = this.statusOf(queue)
    if (ifEmpty && ready > 0) throw invalidRequest(`${this.#titleOf(name)} not empty`)
    if (ifUnused && consumers > 0) throw invalidRequest(`${this.#titleOf(name)} in use`)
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
    if (type === 'classic') this.#checkExclusiveUse(queue, options.isExclusive)
    else if (options.isExclusive)
      log.warn(
        { vhost: this.#state.name, queue: queue.name },
        'only classic queues have exclusive consumers; the flag has no effect',
      )
    rates.watch(queue)
    if (type === 'stream') return this.#streams.subscribe(queue, receiver, options, actor)
    return this.#engine.subscribe(queue, receiver)
  }

  take(queue: Queue, taker: GetRequest): void {
    this.#refuseStream(queue, 'basic.get')
    this.#state.parts.rates.watch(queue)
    this.#engine.getOne(queue, taker)
  }

  statusOf(queue: Queue): QueueStatus {
    return (this.typeOf(queue) === 'stream' ? this.#streams : this.#engine).statusOf(queue)
  }

  privateTopicOf(queue: Queue): string | undefined {
    return this.typeOf(queue) === 'stream' ? this.#streams.privateTopicOf(queue) : undefined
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

  /** Returns a queue's effective rules from the queue engine's cache, without matching policy patterns. */
  rulesOf(queue: Queue): EffectiveRules {
    const rules = this.#engine.rulesOf(queue)
    return rules instanceof EffectiveRules ? rules : this.#state.rules.rulesOf(queue)
  }

  policiesOf(queue: Queue): AppliedPolicies {
    return this.rulesOf(queue).policies
  }

  /** Returns a queue's arguments merged with its policies, keyed as in policies. */
  settingsOf(queue: Queue): Table {
    return this.rulesOf(queue).settings
  }

  consumerTimeoutMsOf(queue: Queue): number | undefined {
    const timeoutMs = this.settingsOf(queue)['consumer-timeout']
    return typeof timeoutMs === 'number' ? timeoutMs : undefined
  }

  /** Applies a stream's retention settings to its topic. Does nothing for other queue types. */
  configure(queue: Queue, isNew = false): void {
    // Bypass the queue engine's rule cache, which may be stale.
    if (this.typeOf(queue) === 'stream')
      this.#streams.configure(queue, this.#state.rules.rulesOf(queue).settings, isNew)
  }

  /** Deletes a connection's exclusive queues. @returns a promise if that needs several turns */
  deleteOwned(owner: Actor): Promise<void> | undefined {
    const steps = forEachInSteps(this.#owners.queuesOf(owner), (queue) => this.#deleteOrphan(queue))
    const work = this.#engine.runInSlices(steps)
    if (work) this.#closingOwners.add(owner)
    return work?.then(() => void this.#closingOwners.delete(owner))
  }

  deleted(queue: Queue): void {
    this.#owners.delete(queue)
  }

  get #streams(): Streams {
    const extension = this.#state.parts.extension()
    if (!extension) throw invalidRequest("unsupported queue type 'stream'")
    return extension.streams
  }

  /** Deletes a closed connection's exclusive queue. An inactive queue engine does that at its next takeover. */
  #deleteOrphan(queue: Queue): void {
    const engine = this.#engine
    if (engine.isServing && engine.find(this.#state.name, queue.name) === queue) engine.delete(queue)
  }

  #create(name: string, declaration: Declaration, actor: Actor, limit: number): Queue {
    const { isAutoDelete, isDurable, isExclusive } = declaration
    const space = this.#state.name
    checkNewQueue(this.#titleOf(name), declaration)
    if (this.count >= limit)
      throw invalidRequest(
        `cannot declare queue '${name}': queue limit in vhost '${space}' (${limit}) is reached`,
      )
    if (hasJmsSetting(declaration.arguments, 'x-')) {
      this.#state.parts.useJms()
      if (declaration.type !== 'classic' || hasPerQueueDeadLetters(declaration.arguments, 'x-'))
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

  #checkExclusiveUse(queue: Queue, isExclusive: boolean): void {
    const isTaken =
      (isExclusive || this.#exclusivelyConsumed.has(queue)) && this.statusOf(queue).consumers > 0
    if (isTaken || (isExclusive && this.rulesOf(queue).singleConsumer))
      throw new HostError('accessRefused', `${this.#titleOf(queue.name)} in exclusive use`)
    if (isExclusive) this.#exclusivelyConsumed.add(queue)
    else this.#exclusivelyConsumed.delete(queue)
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
