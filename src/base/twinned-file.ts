import { dirname } from 'node:path'
import { backupPathOf, readNewestInSteps, replaceFileSync, replaceFileWithPieces } from './atomic-file.ts'
import { MqError, messageOf } from './errors.ts'
import type { Disk, Host, Logger } from './host.ts'
import { replaceWithoutBackupSync } from './lone-file.ts'
import type { Steps } from './steps.ts'
import { checksumOf, readOrEmptyIfDamaged, Twin, type TwinContent } from './twin.ts'
import { type TwinVerdict, verdictOf } from './twin-verdict.ts'

export interface TwinOptions {
  /** Path of the twin. Default: the file's path with `.twin`. */
  readonly twinPath?: string
  /** Whether the file stays deleted if its `.bak` is gone too. Default: false. */
  readonly mayBeDeleted?: boolean
}

/** The logger and the counters to which a repair is reported. */
export type RepairReports = Pick<Host, 'fileRepairs' | 'log'>

/** The valid version of a file that a read has selected. */
interface Version<Value> {
  readonly value: Value
  readonly content: Buffer
  /** Whether the content comes from the `.bak` or the twin, and not from the file itself. */
  readonly isBackup: boolean
}

export interface TwinnedRead<Value> {
  readonly found: Version<Value> | undefined
  /** Result of comparing the file with its twin. Undefined without an intact twin. */
  readonly verdict: TwinVerdict | undefined
}

/**
 * A text file whose format has no room for a checksum, because other programs and operators write it too. Its `Twin`
 * detects and repairs damage. Reading changes nothing, so tools can read while the server runs.
 */
export class TwinnedFile {
  readonly path: string
  readonly twin: Twin
  readonly #disk: Disk
  readonly #mayBeDeleted: boolean

  constructor(
    disk: Disk,
    path: string,
    { mayBeDeleted = false, twinPath = twinPathOf(path) }: TwinOptions = {},
  ) {
    this.path = path
    this.twin = new Twin(disk, twinPath)
    this.#disk = disk
    this.#mayBeDeleted = mayBeDeleted
  }

  /**
   * @param decode throws if the content is invalid
   * @throws MqError storeUnreadable if no version is valid
   */
  *readInSteps<Value>(decode: (content: Buffer) => Steps<Value>): Steps<TwinnedRead<Value>> {
    const accept = (bytes: Buffer): Steps<Value> => decode(withoutBom(bytes))
    // Read the twin first, because the server writes it last.
    const twin = this.twin.read()
    if (!twin) return { found: yield* this.#newest(accept), verdict: undefined }
    yield
    const content = readOrEmptyIfDamaged(this.#disk, this.path)
    let verdict = this.#verdictOf(twin, content)
    try {
      if (verdict.kind === 'deleted') return { found: undefined, verdict }
      if (verdict.kind === 'same' || verdict.kind === 'rewritten')
        return { found: yield* this.#newest(accept), verdict }
      if (content && verdict.kind === 'edited')
        return { found: { value: yield* accept(content), content, isBackup: false }, verdict }
    } catch (error) {
      verdict = { kind: 'damaged', reason: `is invalid (${messageOf(error)})` }
    }
    try {
      return { found: { value: yield* accept(twin.content), content: twin.content, isBackup: true }, verdict }
    } catch (cause) {
      throw new MqError('storeUnreadable', `${this.path} cannot be read: ${messageOf(cause)}`, { cause })
    }
  }

  /**
   * Makes file and twin equal after a read, and logs why they differed. Only for the owner of the store.
   * @returns whether the file now has the selected version
   */
  repair({ found, verdict }: TwinnedRead<unknown>, { fileRepairs, log }: RepairReports): boolean {
    const { path } = this
    try {
      if (verdict?.kind === 'rewritten') log.info({ path }, 'the file is newer than its twin; using the file')
      if (verdict?.kind === 'edited') log.warn({ path }, 'the file was edited; using the new content')
      if (verdict?.kind === 'deleted') log.warn({ path }, 'the file was deleted; continuing without it')
      if (!found) this.twin.delete()
      else if (verdict?.kind === 'damaged') {
        this.#restore(found.content, verdict.reason, log)
        fileRepairs?.add(path)
      } else if (found.isBackup) {
        log.error({ path }, 'the file is missing or unreadable; using its backup')
        return false
      } else this.#copyToTwin(found.content, verdict?.kind === 'same')
      return true
    } catch (error) {
      log.warn({ path, error: messageOf(error) }, 'could not write the file or its twin; retrying later')
      return !found?.isBackup
    }
  }

  /** Whether the file and its twin have this content already. */
  has(content: Buffer): boolean {
    if (this.twin.head()?.sum !== checksumOf(content) || !this.twin.read()) return false
    return readOrEmptyIfDamaged(this.#disk, this.path)?.equals(content) ?? false
  }

  async replace(pieces: readonly Buffer[]): Promise<void> {
    const sum = this.#currentChecksum()
    await replaceFileWithPieces(this.#disk, this.path, pieces)
    await this.twin.write(pieces, sum ?? this.#backupSum())
  }

  replaceSync(content: Buffer): void {
    const sum = this.#currentChecksum()
    replaceFileSync(this.#disk, this.path, content)
    this.twin.writeSync(content, sum ?? this.#backupSum())
  }

  /** Replaces the file and its twin without creating a `.bak`. */
  writeWithoutBackupSync(content: Buffer): void {
    replaceWithoutBackupSync(this.#disk, this.path, content)
    this.twin.writeSync(content, this.#backupSum())
  }

  /** Updates the twin after bytes were durably appended to the file. */
  appended(bytes: Buffer, at: number): void {
    const head = this.twin.head()
    if (head?.bytes === at) this.twin.writeSync(bytes, head.backupSum, head)
    else this.twin.delete()
  }

  #verdictOf(twin: TwinContent, content: Buffer | undefined): TwinVerdict {
    if (content?.equals(twin.content)) return { kind: 'same' }
    const disk = this.#disk
    const timeOf = (path: string): number => disk.statSync(path)?.modifiedMs ?? twin.writtenMs
    const olderMs = twin.writtenMs - timeOf(this.path)
    const bothNewerMs = Math.min(timeOf(this.path), timeOf(backupPathOf(this.path))) - timeOf(this.twin.path)
    const backup = readOrEmptyIfDamaged(disk, backupPathOf(this.path))
    return verdictOf({ twin, content, backup, olderMs, bothNewerMs, mayBeDeleted: this.#mayBeDeleted })
  }

  *#newest<Value>(accept: (content: Buffer) => Steps<Value>): Steps<Version<Value> | undefined> {
    const found = yield* readNewestInSteps(this.#disk, this.path, function* (content) {
      return { value: yield* accept(content), content }
    })
    return found && { ...found.value, isBackup: found.isBackup }
  }

  #restore(content: Buffer, reason: string, log: Logger): void {
    const { path } = this
    const isThere = this.#disk.statSync(path) !== undefined
    const step = isThere ? `correct ${rejectedPathOf(path)}, move it back` : 'delete the file and its .bak'
    log.error(
      { path },
      `${path} ${reason}; restoring it from its twin. If the change was intended, stop the server, ${step}, and delete ${this.twin.path}`,
    )
    this.#disk.mkdirSync(dirname(path))
    // Keep the damaged file by copying it. After a rename and a crash, it would look deleted by an operator.
    const rejected = readOrEmptyIfDamaged(this.#disk, path)
    if (rejected) replaceWithoutBackupSync(this.#disk, rejectedPathOf(path), rejected)
    // Use a `.part` file, because a concurrent write of the server may be using the temporary file.
    replaceWithoutBackupSync(this.#disk, `${path}.part`, content)
    this.#disk.renameSync(`${path}.part`, path)
    this.#disk.syncDirSync(dirname(path))
  }

  #copyToTwin(content: Buffer, isSame: boolean): void {
    const backupSum = this.#backupSum()
    if (isSame && this.twin.head()?.backupSum === backupSum) return
    // Sync the directory, because the file's writer may have been killed before it did.
    this.#disk.syncDirSync(dirname(this.path))
    this.twin.writeSync(content, backupSum)
  }

  /** Checksum of the current file, which becomes the next `.bak`. Undefined if that would need a long read. */
  #currentChecksum(): number | undefined {
    const head = this.twin.head()
    return head?.bytes === this.#disk.statSync(this.path)?.sizeBytes ? head?.sum : undefined
  }

  #backupSum(): number {
    return checksumOf(readOrEmptyIfDamaged(this.#disk, backupPathOf(this.path)))
  }
}

/** Removes a byte order mark, which an editor may have added. */
export function withoutBom(content: Buffer): Buffer {
  return content.toString('utf8', 0, 3) === '\uFEFF' ? content.subarray(3) : content
}

export function twinPathOf(path: string): string {
  return `${path}.twin`
}

/** Path at which a damaged file is kept when it is restored from its twin. */
function rejectedPathOf(path: string): string {
  return `${path}.rejected`
}
