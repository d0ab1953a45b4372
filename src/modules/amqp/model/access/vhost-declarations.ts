import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { Actor } from '../types/clients.ts'
import type { Binding, ExchangeDefinition, QueueDefinition } from '../types/definitions.ts'
import { textOf } from '../types/table.ts'
import type { DeleteConditions } from '../vhost-queues.ts'
import { subjectOf, type VhostPermit } from './vhost-permit.ts'

/** Changes queues, exchanges and bindings for a client, with permission checks and audit entries. */
export class VhostDeclarations {
  readonly #client: Actor & { readonly permit: VhostPermit }
  readonly #onDurable: () => void

  /** @param onDurable called after each change of a durable definition, which the reply must wait for */
  constructor(client: Actor & { readonly permit: VhostPermit }, onDurable: () => void) {
    this.#client = client
    this.#onDurable = onDurable
  }

  /** Declares a queue. The broker chooses the name if it is empty. */
  declareQueue(given: QueueDefinition): Queue {
    const { permit } = this.#client
    const { queues } = permit.host
    const name = given.name || queues.newName()
    const isNew = !queues.find(name)
    permit.checkDeclare('queue', name, given.arguments)
    const queue = queues.declare(given, this.#client, name)
    if (isNew && isDurable(queue))
      this.#onDurableChange('queue.declare', subjectOf('queue', name), `arguments=${textOf(given.arguments)}`)
    return queue
  }

  /** Deletes a queue. @returns the number of ready messages that it had */
  deleteQueue(name: string, conditions?: DeleteConditions): number {
    const { permit } = this.#client
    permit.require('delete', 'queue', name)
    const found = permit.host.queues.find(name)
    const count = permit.host.queues.delete(name, this.#client, conditions)
    if (isDurable(found)) this.#onDurableChange('queue.delete', subjectOf('queue', name), `messages=${count}`)
    return count
  }

  purgeQueue(name: string): number {
    const { permit } = this.#client
    permit.require('read', 'queue', name)
    const count = permit.host.queues.purge(name, this.#client)
    if (count > 0) permit.audit('queue.purge', subjectOf('queue', name), `messages=${count}`)
    return count
  }

  declareExchange(given: ExchangeDefinition): void {
    const { permit } = this.#client
    const { arguments: table, name, type } = given
    permit.checkDeclare('exchange', name, table)
    if (permit.host.exchanges.declare(given, permit.login.name) && given.isDurable)
      this.#onDurableChange(
        'exchange.declare',
        subjectOf('exchange', name),
        `type=${type} arguments=${textOf(table)}`,
      )
  }

  deleteExchange(name: string, ifUnused = false): void {
    const { permit } = this.#client
    permit.require('delete', 'exchange', name)
    const found = permit.host.exchanges.find(name)
    permit.host.exchanges.delete(name, { ifUnused })
    if (found?.isDurable) this.#onDurableChange('exchange.delete', subjectOf('exchange', name))
  }

  /** Looks up a binding's topic on other brokers. Call it before binding. @returns a promise if the bind must wait */
  prepareBinding(binding: Binding): Promise<void> | undefined {
    const { permit } = this.#client
    permit.checkBind(binding)
    return permit.host.bindings.prepare(binding)
  }

  changeBinding(verb: 'bind' | 'unbind', binding: Binding): void {
    const { permit } = this.#client
    const { bindings, exchanges, queues } = permit.host
    const { destination, key, kind, source } = binding
    permit.checkBind(binding)
    const isLasting =
      kind === 'queue' ? isDurable(queues.find(destination)) : exchanges.find(destination)?.isDurable
    if (bindings[verb === 'bind' ? 'add' : 'remove'](binding, this.#client) && isLasting)
      this.#onDurableChange(
        `${kind}.${verb}`,
        `${subjectOf('exchange', source)} ${subjectOf(kind, destination)}`,
        `key=${key}`,
      )
  }

  /** Reports and audits a durable change. Temporary ones are not audited, as they would flood the log. */
  #onDurableChange(request: string, subject: string, details?: string): void {
    this.#onDurable()
    this.#client.permit.audit(request, subject, details)
  }
}

function isDurable(queue: Queue | undefined): boolean {
  return queue?.shape.lifetime === 'durable'
}
