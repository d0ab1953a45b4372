import { declared } from '../declared-files.ts'
import type { Cell } from './cells.ts'

/** Declared files that the replicas of the matrix do not have, by reason. */
export const ABSENT: Readonly<Record<string, readonly string[]>> = {
  'only a NameServer has them': [
    'namesrv/audit/',
    'namesrv/auth/',
    'namesrv/dynamic.json',
    'namesrv/keptQueues.json',
    'namesrv/kvConfig.json',
  ],
  'they are left by an earlier fault, and a cell has only one': [
    ...[
      'ternmq/holes',
      'ternmq/damage.json',
      'ternmq/settled-damage',
      'ternmq/lost-messages',
      'ternmq/unsaved',
      'ternmq/sync-failed',
    ],
    ...['ternmq/cut/', 'ternmq/log-cut.json', 'ternmq/expired/', 'ternmq/aside/', 'ternmq/excluded'],
    ...['ternmq/name-refused', 'ternmq/replaced/', 'config/ownAlerts.json'],
  ],
  'only a restore writes them': [
    'ternmq/restored',
    'ternmq/restored-marks',
    'restore-unfinished',
    'restored-settings/',
  ],
  'only a real process writes them': [
    'ternmq/lock-owner*',
    'ternmq/history/',
    'tls/self-signed.pem',
    '.gitignore',
  ],
  'only a supervisor has them': ['ternmq/machine.json', 'removed/'],
  'these replicas are in no catalogue': ['config/catalogue.json', 'config/kafkaUsedTopics.json'],
  'these replicas have no identity provider': ['ternmq/issuer-keys.json'],
  'no log of these replicas is from RocketMQ': ['ternmq/foreign-batches'],
  'only RocketMQ writes it': ['config/timercheck'],
  'the log is in its default folder': ['ternmq/log-folders'],
}

/** What is wrong with `ABSENT`. */
export function coverageProblems(cells: readonly Cell[]): string[] {
  const covered = new Set(cells.map(({ file }) => file?.pattern))
  const absent = declared.all.map(({ pattern }) => pattern).filter((pattern) => !covered.has(pattern))
  const listed = Object.values(ABSENT).flat()
  return [
    ...absent
      .filter((each) => !listed.includes(each))
      .map(
        (each) => `${each} has no cell: produce it in store-images.ts, or explain that in absent-files.ts`,
      ),
    ...listed
      .filter((each) => !absent.includes(each))
      .map((each) => `${each} has cells, or is not declared: remove it from absent-files.ts`),
  ]
}
