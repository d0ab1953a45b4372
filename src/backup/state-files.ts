import { createHash } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import { type FileCatalogue, STATE_DIRS } from '../base/file-catalogue.ts'
import type { Disk, File } from '../base/host.ts'
import { withoutBom } from '../base/twinned-file.ts'
import { TopicPolicies } from '../broker/retention/topic-policies.ts'
import { textsOf, validPartOf } from '../broker/tables/metadata/journal-lines.ts'
import { isLineOf } from '../broker/tables/metadata/metadata.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import { JOURNAL_FOLDER } from '../store/files/store-layout.ts'
import { FORMAT_FILE } from '../store/store-format.ts'
import type { BackupFolder } from './backup-folder.ts'
import { substitutesIn } from './damaged-files.ts'
import type { Job } from './job.ts'
import { readUnlessDeleted, StoreChangedError } from './live-log.ts'
import type { StoredBlob } from './manifest.ts'

/** A file with the size that it had at one moment. */
export interface OpenFile {
  readonly path: string
  readonly file: Pick<File, 'readSync' | 'sizeSync' | 'closeSync'>
  readonly bytes: number
  /** Set if the content is a substitute for a damaged file. Describes the damage. */
  readonly fault?: string
}

/**
 * Opens a store's tables, journals, users, timers and other state files as they are at one moment. The broker only
 * appends to, replaces or deletes them, which does not affect an open file. Unless a journal began or ended meanwhile,
 * the journals have all changes since any opened table version. Their sizes are read last, so none ends before such a
 * version.
 * @returns files that the caller must close, with paths relative to the store
 * @throws StoreChangedError
 */
export function openStateFiles(disk: Disk, rootDir: string, catalogue: FileCatalogue): OpenFile[] {
  const listAll = (): string[] => STATE_DIRS.flatMap((dir) => pathsBelow(disk, rootDir, dir))
  const list = (): string[] => listAll().filter((path) => catalogue.backupPolicyOf(path) !== 'leftOut')
  const paths = list()
  const substitutes = substitutesIn(disk, rootDir, catalogue, listAll())
  const opened: Omit<OpenFile, 'bytes'>[] = []
  for (const [path, { content, fault }] of substitutes) opened.push({ path, fault, file: fileWith(content) })
  try {
    for (const path of paths.filter((each) => !substitutes.has(each)))
      opened.push({ path, file: readUnlessDeleted(() => disk.openSync(`${rootDir}/${path}`, 'read')) })
    const files = opened.map((each) => ({ ...each, bytes: each.file.sizeSync() }))
    if (list().join() !== paths.join()) throw new StoreChangedError('the tables have other files')
    return files
  } catch (error) {
    for (const { file } of opened) file.closeSync()
    throw error
  }
}

export function fileWith(content: Buffer): OpenFile['file'] {
  return {
    readSync: (target, at) => content.copy(target, 0, at),
    sizeSync: () => content.length,
    closeSync: () => undefined,
  }
}

function pathsBelow(disk: Disk, rootDir: string, dir: string): string[] {
  return disk.listSync(`${rootDir}/${dir}`).flatMap((name) => {
    const path = `${dir}/${name}`
    return disk.statSync(`${rootDir}/${path}`)?.isDirectory ? pathsBelow(disk, rootDir, path) : [path]
  })
}

/**
 * Hashes the topic settings and store format, which must be as new as the log. Otherwise a compacted topic would lose
 * its records to retention, or an older version would misread the newest records.
 */
export function topicPolicyHashOf(files: readonly OpenFile[]): string {
  const { fileName, journalKind } = new TopicPolicies().table
  const hash = createHash('sha256')
  for (const each of files) {
    if (each.path === `config/${fileName}` || each.path === FORMAT_FILE.path) hash.update(contentOf(each))
    else if (each.path.startsWith(JOURNAL_FOLDER.pattern))
      for (const text of textsOf(contentOf(each))) if (isLineOf(journalKind, text)) hash.update(text)
  }
  return hash.digest('hex')
}

export function contentOf({ bytes, file }: OpenFile): Buffer {
  const content = Buffer.alloc(bytes)
  file.readSync(content, 0)
  return content
}

/** @returns what is wrong with a table or a journal; undefined if it is intact, or another kind of file */
export function faultOf(open: OpenFile): string | undefined {
  const { fault, path } = open
  if (fault !== undefined) return fault
  const isTable = /(^|\/)config\/[^/]+\.json$/.test(path)
  if (!isTable && !/(^|\/)journal\/\d{20}$/.test(path)) return undefined
  const content = contentOf(open)
  return isTable ? faultOfTable(content) : faultOfJournal(content)
}

function faultOfTable(content: Buffer): string | undefined {
  try {
    JsonFields.ofFile(withoutBom(content), 'the table')
    return undefined
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    return error.message
  }
}

/** Returns what is wrong with a journal. An incomplete last line is accepted, because it may still be written. */
function faultOfJournal(content: Buffer): string | undefined {
  const end = validPartOf(content).length
  return content.includes('\n', end) ? `the line at byte ${end} does not match its checksum` : undefined
}

/** Copies a file, unless the backup has the same content already. */
export async function saveFile(
  { folder, job }: { readonly folder: BackupFolder; readonly job: Job },
  { bytes, file }: OpenFile,
): Promise<{ readonly stored: StoredBlob; readonly isNew: boolean }> {
  const hash = createHash('sha256')
  for await (const chunk of job.chunksOf(file, bytes)) hash.update(chunk)
  const known = { bytes, sha256: hash.digest('hex') }
  if (folder.has(known)) return { stored: known, isNew: false }
  const copy = folder.create()
  try {
    for await (const chunk of job.chunksOf(file, bytes)) copy.add(chunk)
    return { stored: await copy.keep((stored) => stored), isNew: true }
  } finally {
    copy.close()
  }
}
