import type { Clock } from '../../base/host.ts'
import { COPY_STEP_BYTES, CopySlices } from '../../store/copy/copy-slices.ts'
import type { MessageStore } from '../../store/message-store.ts'

interface SlicedConfirmsParts {
  readonly clock: Clock
  readonly store: Pick<MessageStore, 'confirm' | 'confirmedEnd'>
  /** Called after each time slice in which messages were confirmed. */
  readonly onConfirmed: () => void
}

/** Confirms a slave's stored messages in time slices, because one write or sync can cover very many of them. */
export class SlicedConfirms {
  readonly #parts: SlicedConfirmsParts
  readonly #slices: CopySlices
  #storedEnd = 0
  /** The log offset that the last step confirmed. It can be inside a record. */
  #confirmedEnd = 0
  #isPaused = false

  constructor(parts: SlicedConfirmsParts) {
    this.#parts = parts
    this.#slices = new CopySlices(parts.clock)
  }

  /** Called when the log is stored locally up to `position`. */
  stored(position: number): void {
    this.#storedEnd = position
    if (!this.#isPaused) this.#confirm()
  }

  readonly #confirm = (): void => {
    const { onConfirmed, store } = this.#parts
    do {
      this.#confirmedEnd = Math.min(
        Math.max(this.#confirmedEnd, store.confirmedEnd) + COPY_STEP_BYTES,
        this.#storedEnd,
      )
      store.confirm(this.#confirmedEnd)
      this.#isPaused = this.#confirmedEnd < this.#storedEnd && this.#slices.isDue(COPY_STEP_BYTES)
    } while (this.#confirmedEnd < this.#storedEnd && !this.#isPaused)
    if (this.#isPaused) void this.#slices.pause().then(this.#confirm)
    onConfirmed()
  }
}
