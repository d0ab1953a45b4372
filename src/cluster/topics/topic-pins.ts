import { messageOf } from '../../base/errors.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { DISPUTES, disputeKey } from '../../protocol/catalogue/disputes.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { PINS, type Pin, pinOf } from '../../protocol/catalogue/pins.ts'
import { TOPICS } from '../../protocol/catalogue/topics.ts'
import { ITEMS_PER_CHANGE } from './changes.ts'
import { setTopic } from './numbering.ts'

const RETRY_MS = 1000

/** Records pins and missing partition numbers in the background, so that clients do not depend on the keeper. */
export class TopicPins {
  readonly #broker: Broker
  readonly #log: RateLimitedLog
  /** Topics still to record, with their pins. A topic without a pin only gets its partition numbers. */
  readonly #pendingPins = new Map<string, Pin | undefined>()
  #recording: Promise<void> | undefined

  constructor(broker: Broker) {
    this.#broker = broker
    this.#log = new RateLimitedLog(broker.host.log, broker.host.clock)
  }

  of(name: string): Pin | undefined {
    const { catalogue } = this.#broker
    return pinOf(catalogue, name, catalogue.get(TOPICS, name))
  }

  pin(name: string, hasWholeBatches: boolean): void {
    const { catalogue } = this.#broker
    const entry = catalogue.get(TOPICS, name)
    const known = pinOf(catalogue, name, entry)
    if (entry && !pinSuffices(known, hasWholeBatches)) void this.#add(name, { id: entry.id, hasWholeBatches })
  }

  assignPartitionNumbers(name: string): Promise<void> {
    return this.#add(name, this.#pendingPins.get(name))
  }

  #add(name: string, pin: Pin | undefined): Promise<void> {
    this.#pendingPins.set(name, pin)
    this.#recording ??= this.#record()
    return this.#recording
  }

  async #record(): Promise<void> {
    const { catalogue, role, scope } = this.#broker
    // Yield once, to collect all topics of one request.
    await Promise.resolve()
    while (this.#pendingPins.size > 0 && catalogue.isJoined && !role.isSlave && !scope.isClosed) {
      const part = [...this.#pendingPins].slice(0, ITEMS_PER_CHANGE)
      try {
        await catalogue.change((draft) => part.map(([name, pin]) => recordPin(draft, name, pin)), {
          reach: 'here',
        })
        for (const [name, pin] of part)
          if (this.#pendingPins.get(name) === pin) this.#pendingPins.delete(name)
      } catch (error) {
        this.#log.warn({ error: messageOf(error) }, 'could not record the partitions of topics yet')
        await scope.sleep(RETRY_MS)
      }
    }
    this.#pendingPins.clear()
    this.#recording = undefined
  }
}

function pinSuffices(known: Pin | undefined, hasWholeBatches: boolean): boolean {
  return known !== undefined && (known.hasWholeBatches || !hasWholeBatches)
}

function recordPin(draft: CatalogueDraft, name: string, pin: Pin | undefined): void {
  const entry = draft.get(TOPICS, name)
  if (!entry) return
  if (pin?.id === entry.id && !pinSuffices(pinOf(draft, name, entry), pin.hasWholeBatches))
    draft.set(PINS, name, pin)
  // Do not renumber while a group is being removed: the removal gives its numbers to the new queues.
  const isInRemoval = entry.shares.some(({ group }) => !draft.get(GROUPS, group))
  if (!isInRemoval && !draft.get(DISPUTES, disputeKey(TOPICS.name, name))) setTopic(draft, name, entry)
}
