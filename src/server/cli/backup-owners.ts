import { statSync } from 'node:fs'
import type { BackupOutcome } from '../../backup/backup-command.ts'
import type { BackupSettings } from '../../backup/backup-settings.ts'
import { MqError } from '../../base/errors.ts'

/**
 * Refuses a backup as root into a folder of the broker's user, who could not read the new files. Applies only if that
 * user also owns the store, as a network file system can map root to another user.
 * @throws MqError invalidParameter
 */
export function refuseBackupAsRoot(dir: string, rootDir: string): void {
  if (!isRoot()) return
  const [owner, broker] = [dir, rootDir].map((path) => statSync(path, { throwIfNoEntry: false })?.uid)
  if (owner === undefined || owner === 0 || owner !== broker) return
  throw new MqError(
    'invalidParameter',
    `${dir} belongs to the user of the broker, whose backups would fail after one of root. Run this command as that user: sudo -u '#${owner}' ...`,
  )
}

/**
 * Refuses to let root modify a store that another user owns.
 * @throws MqError invalidParameter
 */
export function refuseStoreChangeAsRoot(rootDir: string): void {
  const owner = statSync(rootDir, { throwIfNoEntry: false })?.uid
  if (isRoot() && owner)
    throw new MqError(
      'invalidParameter',
      `the user of ${rootDir} could not read files of root. Run this command as that user: sudo -u '#${owner}' ...`,
    )
}

/** If root has restored the store, adds the advice to `chown` its folders to the broker's user. */
export function withOwnerAdvice(outcome: BackupOutcome, config: BackupSettings): BackupOutcome {
  if (!isRoot()) return outcome
  const dirs = [config.storePathRootDir, config.storePathCommitLog].filter((path) => path !== '')
  const advice = `Only root can read ${dirs.join(', ')}. If the broker has another user, run chown -R for that user.`
  return { ...outcome, lines: [...outcome.lines, advice] }
}

function isRoot(): boolean {
  return process.geteuid?.() === 0
}
