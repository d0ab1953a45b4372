import type { StoreFile } from '../base/store-file.ts'
import { RESTORE_MARK_FILE, RESTORED_SETTINGS_FOLDER } from './restore-mark.ts'

/** The files that only a restore writes into a store. */
export const backupFiles: readonly StoreFile[] = [RESTORE_MARK_FILE, RESTORED_SETTINGS_FOLDER]
