import type { Clock } from '../../../base/host.ts'
import { PacedWork } from '../../../base/paced-work.ts'
import type { Scope } from '../../../base/scope.ts'
import type { ConsumerGroup } from './consumer-group.ts'

/** Groups with at most this many members are notified of each change at once. */
const UNTHROTTLED_MEMBERS_MAX = 16

/** Pause per member after a larger group was notified, before the next notification. */
const PAUSE_MS_PER_MEMBER = 2
const PAUSE_MS_MAX = 2000

interface Pause {
  hasChanged: boolean
}

/**
 * Notifies the members of a group that they must rebalance. Each member then asks for the list of all,
 * so that a notice for each change would cost the cube of the group's size. In a large group, the
 * changes during a pause therefore lead to one notice at its end.
 */
export class RebalanceNotices {
  readonly #scope: Scope
  readonly #work: PacedWork
  readonly #pauses = new Map<ConsumerGroup, Pause>()

  constructor(clock: Clock, scope: Scope) {
    this.#scope = scope
    this.#work = new PacedWork(clock)
  }

  /** Notifies a group of a change. Broadcasting consumers are skipped, because each gets all queues. */
  changed(group: ConsumerGroup): void {
    if (group.isBroadcasting) return
    const pause = this.#pauses.get(group)
    if (pause) {
      pause.hasChanged = true
      return
    }
    const { connections, name } = group
    for (const { channel } of connections) this.#work.run(() => channel.groupChanged(name))
    if (connections.length <= UNTHROTTLED_MEMBERS_MAX || this.#scope.isClosed) return
    const pauseMs = Math.min(connections.length * PAUSE_MS_PER_MEMBER, PAUSE_MS_MAX)
    this.#pauses.set(group, { hasChanged: false })
    this.#scope.after(pauseMs, () => this.#endPause(group))
  }

  #endPause(group: ConsumerGroup): void {
    const hasChanged = this.#pauses.get(group)?.hasChanged
    this.#pauses.delete(group)
    if (hasChanged) this.changed(group)
  }
}
