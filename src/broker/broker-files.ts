import type { StoreFile } from '../base/store-file.ts'
import { BROKER_NAME_FILE } from './broker-name.ts'
import { TIMERS_FOLDER } from './send/timer/timer-snapshot.ts'
import { AUDIT_FOLDER } from './tables/audit/audit-log.ts'
import { TIER_IDENTITY_FILE } from './tables/tier/tier-state.ts'
import { DEDUP_FOLDER } from './topics/dedup/dedup-files.ts'
import { RESTORED_MARKS_FILE } from './topics/producers/restored-marks.ts'
import { CAUGHT_UP_FILE } from './topics/replication/catch-up-tracker.ts'
import { RESTORED_FILE } from './topics/replication/log-takeover.ts'
import { LOSS_MARK_FILE } from './topics/replication/loss-mark.ts'
import { TIMER_CHECK_FILE } from './topics/replication/timer-rocketmq.ts'

/** The broker core's files, apart from its tables. Other features list theirs in `FeatureFactory.files`. */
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
  TIER_IDENTITY_FILE,
]
