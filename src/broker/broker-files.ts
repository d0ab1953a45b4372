import type { StoreFile } from '../base/store-file.ts'
import { AUDIT_FOLDER } from './audit/audit-log.ts'
import { BROKER_NAME_FILE } from './broker-name.ts'
import { DEDUP_FOLDER } from './dedup/dedup-files.ts'
import { RESTORED_MARKS_FILE } from './producers/restored-marks.ts'
import { CAUGHT_UP_FILE } from './replication/caught-up.ts'
import { RESTORED_FILE } from './replication/log-takeover.ts'
import { LOSS_MARK_FILE } from './replication/loss-mark.ts'
import { SEAT_FILE } from './tier/tier-state.ts'
import { TIMER_CHECK_FILE } from './timer/timer-rocketmq.ts'
import { TIMERS_FOLDER } from './timer/timer-snapshot.ts'

/** The files of the core, besides its tables. Other features have theirs in `FeatureFactory.files`. */
export const brokerFiles: readonly StoreFile[] = [
  TIMERS_FOLDER,
  DEDUP_FOLDER,
  AUDIT_FOLDER,
  RESTORED_FILE,
  LOSS_MARK_FILE,
  CAUGHT_UP_FILE,
  RESTORED_MARKS_FILE,
  BROKER_NAME_FILE,
  TIMER_CHECK_FILE,
  SEAT_FILE,
]
