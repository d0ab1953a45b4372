import { messageOf } from '../../base/errors.ts'
import type { HaMaster } from '../../replication/master/ha-master.ts'
import type { SlaveHello } from '../../replication/stream/handshake.ts'
import type { JoiningSlave } from './replica-group-file.ts'
import type { ReplicationParts } from './replication-parts.ts'

/**
 * Tracks new, empty slaves until they have copied the log. If such a slave lacks a range, a replica that is down may
 * still have it.
 */
export class JoiningSlaves {
  readonly #parts: ReplicationParts
  readonly #master: HaMaster
  readonly #lacksSegments: (slave: string) => boolean
  /** The log end when the last new slave connected. A new slave is complete when it reaches this offset. */
  #catchUpEnd = 0

  constructor(parts: ReplicationParts, master: HaMaster, lacksSegments: (slave: string) => boolean) {
    this.#lacksSegments = lacksSegments
    this.#parts = parts
    this.#master = master
  }

  /** Called when a slave connects, before it is added to the `ReplicaGroupFile`. */
  connected({ address, end }: SlaveHello): void {
    const { note, store } = this.#parts
    const isListed = note.joining.some((each) => each.address === address)
    const isNew = !isListed && end === 0 && note.hasCopies && !note.replicas.includes(address)
    if (isNew) this.#save([...note.joining, { address, countBefore: note.replicaCount }])
    if (isNew || isListed) this.#catchUpEnd = store.storedEnd
  }

  /** Called for each progress report from a slave. Stops tracking those that have caught up. */
  copied(): void {
    const { note, store } = this.#parts
    if (
      note.joining.length === 0 ||
      store.damage.isWaiting ||
      store.damage.isEndOpen ||
      store.segments.damage.isWaiting
    )
      return
    const done = this.#master.slaves.filter(({ ackedEnd }) => ackedEnd >= this.#catchUpEnd)
    const left = note.joining.filter(
      ({ address }) =>
        this.#lacksSegments(address) || !done.some(({ member }) => member?.address === address),
    )
    if (left.length < note.joining.length) this.#save(left)
  }

  /** Returns the number of slaves that may have a copy of the log, excluding those at these addresses. */
  countBesides(addresses: readonly string[]): number {
    const { joining, replicaCount } = this.#parts.note
    const present = joining.filter(({ address }) => addresses.includes(address))
    const expected = Math.max(replicaCount, (present[0]?.countBefore ?? 0) + present.length)
    return expected - 1 - addresses.length
  }

  #save(joining: readonly JoiningSlave[]): void {
    const { host, note } = this.#parts
    try {
      note.setJoining(joining)
    } catch (error) {
      host.log.warn({ error: messageOf(error) }, 'could not save the list of new slaves')
    }
  }
}
