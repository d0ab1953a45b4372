import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { hasFiles } from '../../store/files/file-folders.ts'
import type { Config } from './settings.ts'

/** Maps store paths left empty in YAML to a folder named `null`, if it exists, as earlier versions stored there. */
export function formerNullFolders(disk: Disk, empty: readonly string[]): Record<string, string> {
  const names = ['storePathRootDir', 'storePathCommitLog'].filter((name) => empty.includes(name))
  // Check for empty paths before the disk access, because a service may not be allowed to read its working folder.
  if (names.length === 0 || !disk.statSync('null')) return {}
  return Object.fromEntries(names.map((name) => [name, 'null']))
}

/**
 * Whether `storePathCommitLog` is one folder with commas in its name, as earlier versions created from a list.
 * @throws MqError badSetting when both that folder and a listed one have log files
 */
export function isOneLogFolder(disk: Disk, { storePathCommitLog: text }: Config): boolean {
  if (!text.includes(',') || !hasFiles(disk, text)) return false
  const parts = text.split(',').map((name) => name.trim())
  const other = parts.find((dir) => dir !== '' && hasFiles(disk, dir))
  if (other === undefined) return true
  throw new MqError(
    'badSetting',
    `storePathCommitLog lists several folders, but an earlier TernMQ version has used it as one folder, "${text}". That folder and ${other} both have files. ` +
      'Move the folder whose messages you do not need to another place',
  )
}

/** Whether `storePathCommitLog` is a comma-separated list of folders in use, rather than one name with commas. */
export function areSeveralLogFolders(disk: Disk, { storePathCommitLog: text }: Config): boolean {
  if (!text.includes(',') || disk.statSync(text)) return false
  return text.split(',').some((name) => hasFiles(disk, name.trim()))
}
