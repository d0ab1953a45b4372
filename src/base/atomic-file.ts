import { dirname } from 'node:path'
import { errnoOf, isDiskFull, MqError, messageOf } from './errors.ts'
import type { Disk, File } from './host.ts'
import { runToEnd, type Steps } from './steps.ts'

/**
 * Replaces the content of a small file. After a crash at any point either the old or the new
 * content is complete: the new content is first made durable under another name, and the old one is
 * kept as `.bak` (rule R11).
 */
export function replaceFile(disk: Disk, path: string, content: Buffer): Promise<void> {
  return replaceFileWithPieces(disk, path, [content])
}

/** Like `replaceFile`, for a large file. Only its first piece is written on the event loop. */
export async function replaceFileWithPieces(
  disk: Disk,
  path: string,
  pieces: readonly Buffer[],
): Promise<void> {
  const [first = Buffer.alloc(0), ...others] = pieces
  const file = openTemporary(disk, path, first)
  try {
    let at = first.length
    for (const piece of others) {
      for (let done = 0; done < piece.length; ) done += await file.write([piece.subarray(done)], at + done)
      at += piece.length
    }
    await file.datasync()
  } catch (error) {
    truncateIfDiskFull(file, error)
    throw error
  } finally {
    file.closeSync()
  }
  await disk.syncDir(renameTemporary(disk, path))
}

/** Like `replaceFile`, but blocks the event loop. For start and stop only. */
export function replaceFileSync(disk: Disk, path: string, content: Buffer): void {
  const file = openTemporary(disk, path, content)
  try {
    file.datasyncSync()
  } catch (error) {
    truncateIfDiskFull(file, error)
    throw error
  } finally {
    file.closeSync()
  }
  disk.syncDirSync(renameTemporary(disk, path))
}

/** Writes all bytes, and repeats the call after a partial write. */
export function writeWhole(file: File, content: Buffer, at = 0): void {
  let done = 0
  while (done < content.length) done += file.writeSync([content.subarray(done)], at + done)
}

/**
 * Returns the newest version of a file that `accept` can read: the file itself, or else its `.bak`.
 * @param accept throws if the content is incomplete
 * @returns undefined if neither file exists
 * @throws MqError storeUnreadable if neither can be read, with the path and the error that `accept`
 *   threw for the newest
 */
export function readNewest<Value>(
  disk: Disk,
  path: string,
  accept: (content: Buffer) => Value,
): { value: Value; isBackup: boolean } | undefined {
  return runToEnd(
    readNewestInSteps(disk, path, function* (content) {
      yield
      return accept(content)
    }),
  )
}

/** Like `readNewest`, as a generator that the caller can pause between steps. */
export function* readNewestInSteps<Value>(
  disk: Disk,
  path: string,
  accept: (content: Buffer) => Steps<Value>,
): Steps<{ value: Value; isBackup: boolean } | undefined> {
  let failure: unknown
  for (const name of [path, backupPathOf(path)]) {
    const content = readFile(disk, name)
    if (content === undefined) continue
    try {
      return { value: yield* accept(content), isBackup: name !== path }
    } catch (error) {
      failure ??= error
    }
  }
  if (failure !== undefined) {
    throw new MqError('storeUnreadable', `${path} cannot be read: ${messageOf(failure)}`, { cause: failure })
  }
  return undefined
}

/** Whether a file and its `.bak`, if there is one, are both empty. A power loss or a full disk can cause this. */
export function isBlank(disk: Disk, path: string): boolean {
  const sizes = [path, backupPathOf(path)].map((name) => disk.statSync(name)?.sizeBytes)
  return sizes.includes(0) && sizes.every((size) => (size ?? 0) === 0)
}

/** Returns the content of a file; undefined if it does not exist. */
export function readFile(disk: Disk, path: string): Buffer | undefined {
  let file: File
  try {
    file = disk.openSync(path, 'read')
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined
    throw error
  }
  try {
    const content = Buffer.alloc(file.sizeSync())
    return content.subarray(0, file.readSync(content, 0))
  } finally {
    file.closeSync()
  }
}

export function freeBytesIn(disk: Disk, dir: string): number {
  try {
    return disk.space(dir).freeBytes
  } catch {
    // Assume enough space: the write fails if there is none, and the store logs the failed measurement.
    return Number.POSITIVE_INFINITY
  }
}

export function backupPathOf(path: string): string {
  return `${path}.bak`
}

export function temporaryPathOf(path: string): string {
  return `${path}.tmp`
}

/** Writes new content to the temporary file beside `path`, and returns it open and not yet synced. */
export function openTemporary(disk: Disk, path: string, content: Buffer): File {
  const file = disk.openSync(temporaryPathOf(path), 'create')
  try {
    file.truncateSync(0)
    writeWhole(file, content)
    return file
  } catch (error) {
    truncateIfDiskFull(file, error)
    file.closeSync()
    throw error
  }
}

/** Empties a temporary file that has filled the disk, so that other files can have the space. */
function truncateIfDiskFull(file: File, error: unknown): void {
  try {
    if (isDiskFull(error)) file.truncateSync(0)
  } catch {
    // Ignore this error: the caller throws the first one, and its next attempt empties the file.
  }
}

/** Renames the temporary file to `path`. @returns the directory, which the caller must sync */
function renameTemporary(disk: Disk, path: string): string {
  // An overlapping write may have taken the temporary file. This write then fails, and must leave the file in place.
  if (disk.statSync(path) && disk.statSync(temporaryPathOf(path))) disk.renameSync(path, backupPathOf(path))
  disk.renameSync(temporaryPathOf(path), path)
  return dirname(path)
}
