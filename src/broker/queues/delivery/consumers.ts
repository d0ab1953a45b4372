import { LinkedList, ListNode } from '../../../base/linked-list.ts'
import type { QueueRules } from '../model/queue-rules.ts'
import type { Receiver } from '../model/receiver.ts'
import { UnackedWatch } from '../model/unacked-watch.ts'

class ConsumerNode extends ListNode<Receiver> {
  readonly unacked = new UnackedWatch()
}

/** Decides which consumer of a queue gets the next message. */
export class Consumers {
  /** All consumers in subscription order, each with its list node for `#waitingLine`. */
  readonly #all = new Map<Receiver, ConsumerNode>()
  /** The consumers that may have credit, ordered by priority and then by longest wait. */
  readonly #waitingLine = new LinkedList<Receiver>()
  /** The consumers that have skipped all ready messages, and are left out until `wake`. */
  #suspended: Set<Receiver> | undefined
  #exclusiveCount = 0
  #groupingConsumer: Receiver | undefined
  readonly #singleConsumerRule: QueueRules['singleConsumer']
  /** In single-consumer mode: the active consumer, and the one that should take over from it. */
  #active: Receiver | undefined
  #nextActive: Receiver | undefined

  constructor(single: QueueRules['singleConsumer']) {
    this.#singleConsumerRule = single
  }

  get count(): number {
    return this.#all.size
  }

  get all(): Iterable<Receiver> {
    return this.#all.keys()
  }

  /** The total credit of the consumers that have no selector. */
  get credit(): number {
    if (this.#active) return creditWithoutSelector(this.#active)
    let sum = 0
    for (let link = this.#waitingLine.firstNode; link; link = link.after)
      sum += creditWithoutSelector(link.value)
    return sum
  }

  get hasSuspended(): boolean {
    return this.#suspended !== undefined
  }

  /** The consumer that computes each message's group (as in JMS) for all. Undefined in single-consumer mode. */
  get groupingConsumer(): Receiver | undefined {
    return this.#active ? undefined : this.#groupingConsumer
  }

  has(receiver: Receiver): boolean {
    return this.#all.has(receiver)
  }

  unackedOf(receiver: Receiver): UnackedWatch | undefined {
    return this.#all.get(receiver)?.unacked
  }

  isWaiting(receiver: Receiver): boolean {
    return this.#all.get(receiver)?.chain !== undefined && receiver.credit > 0
  }

  isActive(receiver: Receiver): boolean {
    return this.#active ? receiver === this.#active : !this.#singleConsumerRule
  }

  add(receiver: Receiver): void {
    this.#all.set(receiver, new ConsumerNode(receiver))
    if (receiver.isExclusive) this.#exclusiveCount++
    if (receiver.groupOf) this.#groupingConsumer ??= receiver
    this.resume(receiver)
    this.#chooseActive()
  }

  /** @returns whether the receiver was a consumer of this queue */
  remove(receiver: Receiver): boolean {
    this.#all.get(receiver)?.remove()
    this.#suspended?.delete(receiver)
    if (!this.#all.delete(receiver)) return false
    if (receiver.isExclusive) this.#exclusiveCount--
    if (receiver === this.#groupingConsumer)
      this.#groupingConsumer = [...this.all].findLast((each) => each.groupOf)
    if (receiver === this.#active) this.#active = undefined
    this.#chooseActive()
    return true
  }

  /** Suspends the consumer that `next` has returned, until `wake` is called. */
  suspend(receiver: Receiver): void {
    this.#all.get(receiver)?.remove()
    this.#suspended ??= new Set()
    this.#suspended.add(receiver)
  }

  /** Resumes the suspended consumers. They have waited longest, so they get the next new message groups. */
  wake(): void {
    if (!this.#suspended) return
    const all = [...this.#suspended, ...this.#waitingLine].sort((one, other) => other.priority - one.priority)
    this.#suspended = undefined
    while (this.#waitingLine.firstNode) this.#waitingLine.firstNode.remove()
    for (const receiver of all) this.resume(receiver)
  }

  resume(receiver: Receiver): void {
    const link = this.#all.get(receiver)
    if (link && !link.chain && !this.#suspended?.has(receiver)) this.#joinWaitingLine(link)
  }

  /** @param isSettled whether no message is unacknowledged. Only then can the single active consumer be replaced */
  next(isSettled: boolean): Receiver | undefined {
    if (this.#active) {
      if (isSettled) this.#active = this.#nextActive
      const active = this.#active
      return active && active === this.#nextActive && active.credit > 0 && !this.#suspended?.has(active)
        ? active
        : undefined
    }
    let link = this.#waitingLine.firstNode
    for (; link && link.value.credit <= 0; link = this.#waitingLine.firstNode) link.remove()
    return link?.value
  }

  /** Moves a consumer that has just been served behind the others of its priority. */
  rotate(receiver: Receiver): void {
    if (this.#waitingLine.size < 2 || this.#active) return
    const link = this.#waitingLine.first === receiver ? this.#waitingLine.firstNode : this.#all.get(receiver)
    if (!link?.chain) return
    link.remove()
    this.#joinWaitingLine(link)
  }

  #joinWaitingLine(link: ListNode<Receiver>): void {
    let before = this.#waitingLine.lastNode
    while (before && before.value.priority < link.value.priority) before = before.before
    this.#waitingLine.insert(link, before)
  }

  #chooseActive(): void {
    this.#nextActive = this.#active
    if (!this.#singleConsumerRule && this.#exclusiveCount === 0) return
    for (const each of this.all)
      if (!this.#nextActive || this.#displaces(each, this.#nextActive)) this.#nextActive = each
    this.#active ??= this.#nextActive
  }

  #displaces(one: Receiver, other: Receiver): boolean {
    if (Boolean(one.isExclusive) !== Boolean(other.isExclusive)) return !other.isExclusive
    return this.#singleConsumerRule === 'highest' && one.priority > other.priority
  }
}

function creditWithoutSelector({ accepts, credit }: Receiver): number {
  return accepts ? 0 : credit
}
