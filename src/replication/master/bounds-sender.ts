import type { MessageStore } from '../../store/message-store.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import { ControlKind, encodeControl } from '../stream/handshake.ts'
import type { SlaveLink } from './slave-link.ts'

/** Sends the log's start and expiry offsets to slaves, after the table changes that decide what is retained. */
export class BoundsSender {
  readonly #store: MessageStore
  readonly #sent = new WeakMap<SlaveLink, Buffer>()

  constructor(store: MessageStore) {
    this.#store = store
  }

  sendIfChanged(link: SlaveLink): void {
    if (!link.member || !usesSegments(this.#store)) return
    const { damage, expiredEnd, log } = this.#store
    const frame = encodeControl(ControlKind.BOUNDS, { logStart: log.minOffset, expiredEnd })
    if (damage.sorted.isIncomplete || this.#sent.get(link)?.equals(frame)) return
    this.#sent.set(link, frame)
    link.sendChanges(frame)
  }
}
