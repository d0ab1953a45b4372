import { MultiMap } from '../../../base/multi-map.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { type Actor, OPERATOR } from './types/clients.ts'
import { HostError, titleOf } from './types/vhost-error.ts'

/** The owners of exclusive queues. */
export class QueueOwners {
  readonly #owners = new Map<Queue, Actor>()
  readonly #owned = new MultiMap<Actor, Queue>()

  ownerOf(queue: Queue): Actor | undefined {
    return this.#owners.get(queue)
  }

  queuesOf(owner: Actor): Queue[] {
    return this.#owned.of(owner)
  }

  add(queue: Queue, owner: Actor): void {
    this.#owners.set(queue, owner)
    this.#owned.add(owner, queue)
  }

  delete(queue: Queue): void {
    const owner = this.#owners.get(queue)
    if (owner) this.#owned.delete(owner, queue)
    this.#owners.delete(queue)
  }

  /** Throws unless the actor may use the queue. @param isExclusive the flag in a repeated declaration */
  check(queue: Queue, actor: Actor, isExclusive?: boolean): void {
    const isOwned = queue.shape.lifetime === 'connection'
    const mayUse = !isOwned || actor === OPERATOR || this.#owners.get(queue) === actor
    if (mayUse && isOwned === (isExclusive ?? isOwned)) return
    throw new HostError(
      'resourceLocked',
      `cannot obtain exclusive access to locked ${titleOf('queue', queue.name, queue.shape.space)}. ` +
        'It could be originally declared on another connection or the exclusive property value does not ' +
        'match that of the original declaration.',
    )
  }
}
