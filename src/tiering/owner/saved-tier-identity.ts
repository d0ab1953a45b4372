import type { Disk } from '../../base/host.ts'
import { TIER_IDENTITY_FILE, type TierIdentity } from '../../broker/tables/tier/tier-state.ts'

/** Reads and writes a store's `TierIdentity` file. All methods can throw the disk's error. */
export class SavedTierIdentity {
  readonly #disk: Disk
  readonly #rootDir: string
  #saved: TierIdentity | undefined

  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.#rootDir = rootDir
  }

  get value(): TierIdentity {
    this.#saved ??= TIER_IDENTITY_FILE.in(this.#disk, this.#rootDir).read()
    return this.#saved ?? { folderId: this.folderId, storeId: '', grant: '', wasSlave: false }
  }

  get folderId(): string {
    return this.#disk.statSync(`${this.#rootDir}/ternmq`)?.id ?? ''
  }

  get isCopy(): boolean {
    return this.value.folderId !== this.folderId
  }

  change(change: Partial<TierIdentity>): void {
    const seat = { ...this.value, ...change }
    if (JSON.stringify(seat) === JSON.stringify(this.#saved)) return
    TIER_IDENTITY_FILE.in(this.#disk, this.#rootDir).replaceSync(seat)
    this.#saved = seat
  }
}
