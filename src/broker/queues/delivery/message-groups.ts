import { LinkedList, ListNode } from '../../../base/linked-list.ts'
import type { Receiver } from '../model/receiver.ts'

/** This many message groups without unacknowledged messages keep their consumers. ActiveMQ remembers 1,024. */
const IDLE_MAX = 4096

/** A message group (as in JMS), and the consumers that it is assigned to. */
export class MessageGroup {
  readonly hash: number
  /** The assigned consumers, oldest first. Another one is added for a message that no owner's selector accepts. */
  owners: readonly Receiver[] = []
  unackedCount = 0
  readonly link: ListNode<MessageGroup> = new ListNode(this)

  constructor(hash: number) {
    this.hash = hash
  }
}

/** Assigns the message groups of one queue to consumers. */
export class MessageGroups {
  readonly #all = new Map<number, MessageGroup>()
  /** The message groups without unacknowledged messages, least recently used first. */
  readonly #idle = new LinkedList<MessageGroup>()
  readonly #onFreed: (hash: number) => void

  /** @param onFreed called when a group loses an owner */
  constructor(onFreed: (hash: number) => void) {
    this.#onFreed = onFreed
  }

  find(hash: number): MessageGroup | undefined {
    return this.#all.get(hash)
  }

  /** Assigns a group to the consumer that gets one of its messages. Pass the result to `settled` later. */
  assign(hash: number, consumer: Receiver): MessageGroup {
    const group = this.#all.get(hash) ?? new MessageGroup(hash)
    if (group.owners.length === 0) this.#all.set(hash, group)
    if (!group.owners.includes(consumer)) group.owners = [...group.owners, consumer]
    group.link.remove()
    group.unackedCount++
    return group
  }

  settled(group: MessageGroup): void {
    if (--group.unackedCount > 0 || group.owners.length === 0) return
    this.#idle.add(group.link)
    if (this.#idle.size > IDLE_MAX) this.free(this.#idle.first as MessageGroup)
  }

  /** Unassigns a message group. @param owner the consumer to remove. Default: all */
  free(group: MessageGroup, owner?: Receiver): void {
    if (owner && !group.owners.includes(owner)) return
    group.owners = owner ? group.owners.filter((each) => each !== owner) : []
    if (group.owners.length === 0) {
      this.#all.delete(group.hash)
      group.link.remove()
    }
    this.#onFreed(group.hash)
  }

  /** Unassigns all message groups. @param owner the consumer to remove. Default: all */
  freeAll(owner?: Receiver): void {
    for (const group of this.#all.values()) this.free(group, owner)
  }
}
