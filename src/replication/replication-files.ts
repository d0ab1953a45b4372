import type { StoreFile } from '../base/store-file.ts'
import { EPOCHS_FILE } from './epochs.ts'
import { EXCLUSION_FILE } from './exclusion.ts'
import { RAFT_FOLDER, SEAL_FILE } from './replica-folder.ts'

/** The store files that replication owns. */
export const replicationFiles: readonly StoreFile[] = [EPOCHS_FILE, EXCLUSION_FILE, RAFT_FOLDER, SEAL_FILE]
