import { Chain, Link } from '../../../base/chain.ts'
import type { Receiver } from '../model/receiver.ts'

/** So many groups without an unacknowledged message keep their consumers. ActiveMQ remembers 1,024. */
const IDLE_MAX = 4096

/** A message group that belongs to consumers. */
export class Group {
  readonly hash: number
  /** The oldest first. A consumer joins with a message that none of them accepts. */
  owners: readonly Receiver[] = []
  heldCount = 0
  readonly link: Link<Group> = new Link(this)

  constructor(hash: number) {
    this.hash = hash
  }
}

/** The owners of the message groups of one queue. */
export class Groups {
  readonly #all = new Map<number, Group>()
  /** The one that was used least recently is first. */
  readonly #idle = new Chain<Group>()
  readonly #onFreed: (hash: number) => void

  /** @param onFreed called when a group loses an owner */
  constructor(onFreed: (hash: number) => void) {
    this.#onFreed = onFreed
  }

  find(hash: number): Group | undefined {
    return this.#all.get(hash)
  }

  /** Called when a consumer gets a message. Pass the result to `settled`. */
  hold(hash: number, consumer: Receiver): Group {
    const group = this.#all.get(hash) ?? new Group(hash)
    if (group.owners.length === 0) this.#all.set(hash, group)
    if (!group.owners.includes(consumer)) group.owners = [...group.owners, consumer]
    group.link.remove()
    group.heldCount++
    return group
  }

  settled(group: Group): void {
    if (--group.heldCount > 0 || group.owners.length === 0) return
    this.#idle.add(group.link)
    if (this.#idle.size > IDLE_MAX) this.free(this.#idle.first as Group)
  }

  /** @param owner default: all */
  free(group: Group, owner?: Receiver): void {
    if (owner && !group.owners.includes(owner)) return
    group.owners = owner ? group.owners.filter((each) => each !== owner) : []
    if (group.owners.length === 0) {
      this.#all.delete(group.hash)
      group.link.remove()
    }
    this.#onFreed(group.hash)
  }

  /** @param owner default: all */
  freeAll(owner?: Receiver): void {
    for (const group of this.#all.values()) this.free(group, owner)
  }
}
