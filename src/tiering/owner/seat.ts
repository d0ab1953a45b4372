import type { Disk } from '../../base/host.ts'
import { SEAT_FILE, type Seat } from '../../broker/tables/tier/tier-state.ts'

/** The `Seat` of a store. All members can throw the disk's error. */
export class SavedSeat {
  readonly #disk: Disk
  readonly #rootDir: string
  #saved: Seat | undefined

  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.#rootDir = rootDir
  }

  get value(): Seat {
    this.#saved ??= SEAT_FILE.in(this.#disk, this.#rootDir).read()
    return this.#saved ?? { folderId: this.folderId, storeId: '', grant: '', wasSlave: false }
  }

  get folderId(): string {
    return this.#disk.statSync(`${this.#rootDir}/ternmq`)?.id ?? ''
  }

  get isCopy(): boolean {
    return this.value.folderId !== this.folderId
  }

  change(change: Partial<Seat>): void {
    const seat = { ...this.value, ...change }
    if (JSON.stringify(seat) === JSON.stringify(this.#saved)) return
    SEAT_FILE.in(this.#disk, this.#rootDir).replaceSync(seat)
    this.#saved = seat
  }
}
