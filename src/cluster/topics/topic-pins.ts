import { messageOf } from '../../base/errors.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Draft } from '../../broker/tables/catalogue/section.ts'
import { DISPUTES, disputeKey } from '../../protocol/catalogue/disputes.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { PINS, type Pin, pinOf } from '../../protocol/catalogue/pins.ts'
import { TOPICS } from '../../protocol/catalogue/topics.ts'
import { ITEMS_PER_CHANGE } from './changes.ts'
import { setTopic } from './numbering.ts'

const RETRY_MS = 1000

/** Records pins and missing numbers in the background, because clients must not depend on the keeper. */
export class TopicPins {
  readonly #broker: Broker
  readonly #log: SparseLog
  /** A topic without a pin only gets its numbers. */
  readonly #due = new Map<string, Pin | undefined>()
  #recording: Promise<void> | undefined

  constructor(broker: Broker) {
    this.#broker = broker
    this.#log = new SparseLog(broker.host.log, broker.host.clock)
  }

  of(name: string): Pin | undefined {
    const { catalogue } = this.#broker
    return pinOf(catalogue, name, catalogue.get(TOPICS, name))
  }

  pin(name: string, hasWholeBatches: boolean): void {
    const { catalogue } = this.#broker
    const entry = catalogue.get(TOPICS, name)
    const known = pinOf(catalogue, name, entry)
    if (entry && !covers(known, hasWholeBatches)) void this.#add(name, { id: entry.id, hasWholeBatches })
  }

  number(name: string): Promise<void> {
    return this.#add(name, this.#due.get(name))
  }

  #add(name: string, pin: Pin | undefined): Promise<void> {
    this.#due.set(name, pin)
    this.#recording ??= this.#record()
    return this.#recording
  }

  async #record(): Promise<void> {
    const { catalogue, role, scope } = this.#broker
    // collects the topics of one request
    await Promise.resolve()
    while (this.#due.size > 0 && catalogue.isJoined && !role.isSlave && !scope.isClosed) {
      const part = [...this.#due].slice(0, ITEMS_PER_CHANGE)
      try {
        await catalogue.change((draft) => part.map(([name, pin]) => edit(draft, name, pin)), {
          reach: 'here',
        })
        for (const [name, pin] of part) if (this.#due.get(name) === pin) this.#due.delete(name)
      } catch (error) {
        this.#log.warn({ error: messageOf(error) }, 'could not record the partitions of topics yet')
        await scope.sleep(RETRY_MS)
      }
    }
    this.#due.clear()
    this.#recording = undefined
  }
}

function covers(known: Pin | undefined, hasWholeBatches: boolean): boolean {
  return known !== undefined && (known.hasWholeBatches || !hasWholeBatches)
}

function edit(draft: Draft, name: string, pin: Pin | undefined): void {
  const entry = draft.get(TOPICS, name)
  if (!entry) return
  if (pin?.id === entry.id && !covers(pinOf(draft, name, entry), pin.hasWholeBatches))
    draft.set(PINS, name, pin)
  // the removal of a group gives its numbers to the new queues
  const isInRemoval = entry.shares.some(({ group }) => !draft.get(GROUPS, group))
  if (!isInRemoval && !draft.get(DISPUTES, disputeKey(TOPICS.name, name))) setTopic(draft, name, entry)
}
