import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { hasFiles } from '../../store/files/file-folders.ts'
import type { Config } from './settings.ts'

/**
 * Places that have an empty value in YAML. Earlier TernMQ versions used a folder named `null`
 * for them. If it exists, it has messages and is used.
 */
export function formerNullFolders(disk: Disk, empty: readonly string[]): Record<string, string> {
  const names = ['storePathRootDir', 'storePathCommitLog'].filter((name) => empty.includes(name))
  // a service may have no right to look into its working folder
  if (names.length === 0 || !disk.statSync('null')) return {}
  return Object.fromEntries(names.map((name) => [name, 'null']))
}

/**
 * Whether `storePathCommitLog` is one folder whose name has commas. Earlier TernMQ versions used
 * several folders as one.
 * @throws MqError badSetting when there are log files in both places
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

/**
 * Whether `storePathCommitLog` lists several folders although `acceptOddPaths` is on, with which a
 * name may have commas.
 */
export function areSeveralLogFolders(disk: Disk, { storePathCommitLog: text }: Config): boolean {
  if (!text.includes(',') || disk.statSync(text)) return false
  return text.split(',').some((name) => hasFiles(disk, name.trim()))
}
