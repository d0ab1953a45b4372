import type { StoreFile } from '../base/store-file.ts'
import { GROUP_FILE } from './master-slave/replica-group-file.ts'
import { LINEAGE_FILE } from './raft/identity/lineage-file.ts'
import { GROUP_NAME_FILE } from './registration/group-name.ts'
import { REFUSAL_FILE } from './registration/name-conflict-file.ts'

/** The store files that the cluster layer owns. */
export const clusterFiles: readonly StoreFile[] = [GROUP_NAME_FILE, REFUSAL_FILE, GROUP_FILE, LINEAGE_FILE]
