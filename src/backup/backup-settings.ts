import type { FileCatalogue } from '../base/file-catalogue.ts'
import type { Disk } from '../base/host.ts'
import type { StoreSettings } from '../store/store-settings.ts'

/** What a backup or a restore needs of a broker's settings. */
export interface BackupSettings {
  /** Whether the catalogue has put the store in a `SavedStore.dir` on this machine, or has taken it away. */
  fateOf?(dir: string): 'assigned' | 'removed' | undefined
  /** Deletes the ids of catalogues from the restored keys of a NameServer. */
  unmarkNamesrv?(disk: Disk, settingFiles: readonly { setting: string; path: string }[]): void
  readonly storePathRootDir: string
  /** As the operator has written it. Empty if the log is in the store. */
  readonly storePathCommitLog: string
  /** Paths of the files that settings name, by setting. Empty for an unused setting. */
  readonly namedFiles: Readonly<Record<string, string | readonly string[]>>
  readonly files: FileCatalogue
  /** The settings of the store in a `SavedStore.dir`. */
  storeAt(dir: string): StoreSettings
}
