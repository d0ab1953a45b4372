import { LOCK_FILE, LOCK_OWNER_FILES } from '../base/locked-disk.ts'
import type { StoreFile } from '../base/store-file.ts'
import { CHECKSUMS_FOLDER } from './checksums/checksum-table.ts'
import { CUT_FOLDER } from './commit-log/cut-tail.ts'
import { DAMAGE_FILE } from './commit-log/damage-file.ts'
import { HOLES_FILE } from './commit-log/log-holes.ts'
import { SYNC_FAILED_FILE } from './commit-log/sync-failure-mark.ts'
import { UNSAVED_FILE } from './commit-log/unsaved-copy.ts'
import { QUEUE_ENDS_FILE } from './consume-queue/queue-ends.ts'
import { QUEUE_SIZE_FILE } from './consume-queue/queue-file-size.ts'
import { INVENTORY_FILE } from './consume-queue/queue-inventory.ts'
import { TIME_INDEX_FOLDER } from './consume-queue/time-index.ts'
import { EXPIRED_FOLDER, TRUNCATION_FILE } from './copy/log-truncation.ts'
import { REPLACED_FOLDER } from './copy/replaced-files.ts'
import { SCRUB_FILE } from './damage/scrub/scrubber.ts'
import { ENTRY_CHECKSUMS_FOLDER } from './files/entry-checksums.ts'
import {
  INDEX_FOLDER,
  JOURNAL_FOLDER,
  LOG_FOLDER,
  QUEUES_FOLDER,
  TWINS_FOLDER,
} from './files/store-layout.ts'
import { ABORT_FILE } from './recovery/abort-file.ts'
import { FOREIGN_BATCHES_FILE } from './recovery/batch-mark.ts'
import { LOG_FOLDERS_FILE } from './recovery/log-folders.ts'
import { POSITIONS_FILE } from './recovery/recovery-positions.ts'
import { CHECKPOINT_FILE } from './recovery/rocketmq-checkpoint.ts'
import { SETTLED_DAMAGE_FILE } from './recovery/settled-damage.ts'
import { JOURNAL_RESERVE_FILE, RESERVE_FILE, START_RESERVE_FILE } from './retention/reserve-file.ts'
import { AGES_FILE } from './retention/saved-clock-state.ts'
import { MANIFEST_FOLDER, RUNS_FOLDER } from './segments/segment-files.ts'
import { FORMAT_FILE } from './store-format.ts'

/** All files and folders that the store layer owns. A reset of the log removes them in this order. */
export const storeFiles: readonly StoreFile[] = [
  LOG_FOLDER,
  QUEUES_FOLDER,
  INDEX_FOLDER,
  CHECKSUMS_FOLDER,
  ENTRY_CHECKSUMS_FOLDER,
  TIME_INDEX_FOLDER,
  RUNS_FOLDER,
  MANIFEST_FOLDER,
  SCRUB_FILE,
  JOURNAL_FOLDER,
  TWINS_FOLDER,
  LOCK_FILE,
  LOCK_OWNER_FILES,
  ABORT_FILE,
  CHECKPOINT_FILE,
  POSITIONS_FILE,
  INVENTORY_FILE,
  QUEUE_ENDS_FILE,
  QUEUE_SIZE_FILE,
  HOLES_FILE,
  DAMAGE_FILE,
  LOG_FOLDERS_FILE,
  SETTLED_DAMAGE_FILE,
  UNSAVED_FILE,
  SYNC_FAILED_FILE,
  CUT_FOLDER,
  RESERVE_FILE,
  JOURNAL_RESERVE_FILE,
  START_RESERVE_FILE,
  AGES_FILE,
  FORMAT_FILE,
  FOREIGN_BATCHES_FILE,
  TRUNCATION_FILE,
  EXPIRED_FOLDER,
  REPLACED_FOLDER,
]
