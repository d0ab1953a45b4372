import { statSync } from 'node:fs'
import type { BackupOutcome } from '../../backup/backup-command.ts'
import type { BackupSettings } from '../../backup/backup-settings.ts'
import { MqError } from '../../base/errors.ts'

/**
 * Refuses a backup as root into a folder of the broker's user, who could not read what root adds. The store
 * must belong to the same user, because a network file system can give the files of root to another one.
 * @throws MqError invalidParameter
 */
export function refuseRoot(dir: string, rootDir: string): void {
  if (!isRoot()) return
  const [owner, broker] = [dir, rootDir].map((path) => statSync(path, { throwIfNoEntry: false })?.uid)
  if (owner === undefined || owner === 0 || owner !== broker) return
  throw new MqError(
    'invalidParameter',
    `${dir} belongs to the user of the broker, whose backups would fail after one of root. Run this command as that user: sudo -u '#${owner}' ...`,
  )
}

/**
 * Refuses changes as root in the store of another user.
 * @throws MqError invalidParameter
 */
export function refuseRootIn(rootDir: string): void {
  const owner = statSync(rootDir, { throwIfNoEntry: false })?.uid
  if (isRoot() && owner)
    throw new MqError(
      'invalidParameter',
      `the user of ${rootDir} could not read files of root. Run this command as that user: sudo -u '#${owner}' ...`,
    )
}

/** Adds what root has to do with the folders of a store that it has restored. */
export function withOwnerAdvice(outcome: BackupOutcome, config: BackupSettings): BackupOutcome {
  if (!isRoot()) return outcome
  const dirs = [config.storePathRootDir, config.storePathCommitLog].filter((path) => path !== '')
  const advice = `Only root can read ${dirs.join(', ')}. If the broker has another user, run chown -R for that user.`
  return { ...outcome, lines: [...outcome.lines, advice] }
}

function isRoot(): boolean {
  return process.geteuid?.() === 0
}
