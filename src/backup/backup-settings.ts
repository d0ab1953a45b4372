import type { FileCatalogue } from '../base/file-catalogue.ts'
import type { Disk } from '../base/host.ts'
import type { StoreSettings } from '../store/store-settings.ts'

/** What a backup or a restore needs of a broker's settings. */
export interface BackupSettings {
  /** Whether the catalogue has assigned the store in `dir` to this machine, or has removed it from here. */
  fateOf?(dir: string): 'assigned' | 'removed' | undefined
  /** Removes the catalogue ids from a restored NameServer's key-value config, which detaches it from its catalogues. */
  unmarkNamesrv?(disk: Disk, settingFiles: readonly { setting: string; path: string }[]): void
  readonly storePathRootDir: string
  /** The log folder setting, as the operator wrote it. Empty if the log is inside the store folder. */
  readonly storePathCommitLog: string
  /** Paths of the files that settings name, by setting. Empty for an unused setting. */
  readonly namedFiles: Readonly<Record<string, string | readonly string[]>>
  readonly files: FileCatalogue
  /** Returns the settings of the store in a subfolder (`SavedStore.dir`). */
  storeAt(dir: string): StoreSettings
}
