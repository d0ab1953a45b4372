import { createHash } from 'node:crypto'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import type { LogBytes } from '../store/commit-log/whole-records.ts'
import type { BackupFolder } from './backup-folder.ts'
import type { Job } from './job.ts'
import { damageIn } from './make-backup.ts'
import { type BackupLogPiece, bytesIn, type Manifest, type SavedFile } from './manifest.ts'
import type { ChunkConsumer } from './restore-source.ts'

/** Maximum number of damaged ranges that are reported per log piece. */
const PLACES_MAX = 5

export interface CheckResult {
  /** Each backup, with whether all its files are intact. */
  readonly backups: readonly { readonly number: number; readonly isIntact: boolean }[]
  readonly checkedBytes: number
  readonly problems: readonly string[]
  /** Records that were already damaged in the store, according to the newest backup. */
  readonly knownProblems: readonly string[]
}

/** A file in the backup folder, and the backups that need it. */
interface FileUsage {
  readonly stored: BackupLogPiece | SavedFile
  readonly numbers: number[]
  /** For a log piece: the size of each log file. */
  readonly fileBytes: number
}

/**
 * Reads all files of all backups in a folder, each once. Changes nothing.
 * @throws MqError notFound; the disk's error
 */
export async function checkBackups(folder: BackupFolder, job: Job): Promise<CheckResult> {
  const numbers = folder.requireBackupNumbers()
  const problems: string[] = []
  const damaged = new Set<number>()
  const uses = new Map<string, FileUsage>()
  let newest: Manifest | undefined
  for (const number of numbers) {
    const manifest = await folder.manifestOf(number)
    if (manifest) {
      newest = manifest
      addFileUsages(uses, folder, { manifest, number })
    } else {
      problems.push(`${folder.manifestPathOf(number)} is damaged`)
      damaged.add(number)
    }
  }
  const checkedBytes = bytesIn([...uses.values()].map(({ stored }) => stored))
  job.begin('checking', checkedBytes)
  const results = await mapConcurrently([...uses.values()], folder.target.streams, async (use) => ({
    use,
    problem: await verifyStoredFile({ folder, job }, use.stored, { fileBytes: use.fileBytes }),
  }))
  await folder.target.refresh()
  const left = folder.backupNumbers
  for (const { problem, use } of results) {
    // Do not report damage in backups that no longer exist: a concurrent backup may have pruned the oldest one.
    const users = problem === undefined ? [] : use.numbers.filter((each) => left.includes(each))
    if (problem !== undefined && users.length > 0) problems.push(problem)
    for (const number of users) damaged.add(number)
  }
  const backups = numbers.map((number) => ({ number, isIntact: !damaged.has(number) }))
  return { backups, checkedBytes, problems, knownProblems: newest ? damageIn(newest, () => true) : [] }
}

function addFileUsages(
  uses: Map<string, FileUsage>,
  folder: BackupFolder,
  { manifest, number }: { readonly manifest: Manifest; readonly number: number },
): void {
  const add = (stored: BackupLogPiece | SavedFile, fileBytes: number): void => {
    const path = folder.pathOf(stored)
    const use = uses.get(path) ?? { stored, numbers: [], fileBytes }
    use.numbers.push(number)
    uses.set(path, use)
  }
  for (const saved of manifest.settingFiles) add(saved, 0)
  for (const { files, log, segments } of manifest.stores) {
    for (const saved of [...files, ...(segments?.files ?? [])]) add(saved, 0)
    for (const piece of log?.pieces ?? []) add(piece, log?.fileBytes ?? 0)
  }
}

/**
 * Reads a backup file and verifies its checksum. An unreadable disk page reads as zeros.
 * @param how `fileBytes`: the log file size, for a log piece. `take` receives all bytes that exist
 * @returns what is wrong, and where; undefined if the file is intact
 */
export async function verifyStoredFile(
  { folder, job }: { readonly folder: BackupFolder; readonly job: Job },
  stored: BackupLogPiece | SavedFile,
  how: { readonly fileBytes?: number; readonly take?: ChunkConsumer | undefined },
): Promise<string | undefined> {
  const path = folder.pathOf(stored)
  const what = `${path} (${'from' in stored ? `log offsets ${stored.from} to ${stored.end}` : stored.path})`
  if (folder.sizeOf(stored) === undefined) return `${what} is missing`
  const hash = createHash('sha256')
  let bytes = 0
  for await (const chunk of folder.chunksOf(stored, job)) {
    hash.update(chunk)
    how.take?.(chunk, bytes)
    bytes += chunk.length
  }
  if (bytes < stored.bytes) return `${what} has only ${bytes} of ${stored.bytes} bytes`
  if (hash.digest('hex') === stored.sha256) return undefined
  const places =
    'from' in stored && how.fileBytes
      ? await findDamagedRanges(folder.chunksOf(stored, job), stored, how.fileBytes)
      : []
  return `${what} does not match its checksum${places.length > 0 ? `: ${places.join('; ')}` : ''}`
}

/** Finds the records in a log piece that were intact when they were copied and are damaged now. */
async function findDamagedRanges(
  chunks: AsyncIterable<Buffer>,
  piece: BackupLogPiece,
  fileBytes: number,
): Promise<string[]> {
  const content = Buffer.alloc(piece.bytes)
  let at = 0
  for await (const chunk of chunks) at += chunk.copy(content, at)
  const end = piece.from + piece.bytes
  const bytes: LogBytes = {
    fileBytes,
    has: (offset) => offset < end,
    startOf: (offset) => offset - (offset % fileBytes),
    readSync: (target, offset) => content.subarray(offset - piece.from).copy(target),
  }
  const places: string[] = []
  const passes = ({ from, reason }: { from: number; reason: string }): boolean => {
    if (!piece.damage.some((known) => known.from === from)) places.push(`at log offset ${from}, ${reason}`)
    return places.length < PLACES_MAX
  }
  const walk = new LogWalk(bytes, piece.from, { end, knownEnd: end, passes })
  while (walk.next());
  return places
}
