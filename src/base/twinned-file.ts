import { dirname } from 'node:path'
import { backupOf, readingNewest, replaceFileSync, replaceFileWithPieces } from './atomic-file.ts'
import { MqError, messageOf } from './errors.ts'
import type { Disk, Host, Logger } from './host.ts'
import { replaceAloneSync } from './lone-file.ts'
import type { Steps } from './steps.ts'
import { readWorn, sumOf, Twin, type TwinContent } from './twin.ts'
import { type Verdict, verdictOf } from './twin-verdict.ts'

export interface TwinOptions {
  /** Default: `twinOf` the file. */
  readonly twinPath?: string
  /** Whether the file stays deleted if its `.bak` is gone too. Default: false. */
  readonly mayBeDeleted?: boolean
}

/** Where a repair is reported. */
export type RepairReports = Pick<Host, 'fileRepairs' | 'log'>

/** The version of a file that counts. */
interface Version<Value> {
  readonly value: Value
  readonly content: Buffer
  /** Whether it comes from the `.bak` or the twin. */
  readonly isBackup: boolean
}

export interface Reading<Value> {
  readonly found: Version<Value> | undefined
  /** Undefined without an intact twin. */
  readonly verdict: Verdict | undefined
}

/**
 * A text file whose format has no room for a checksum, because other programs and operators write it too. Its `Twin`
 * shows damage and repairs it. Reading changes nothing, so tools can do it while the owner runs.
 */
export class TwinnedFile {
  readonly path: string
  readonly twin: Twin
  readonly #disk: Disk
  readonly #mayBeDeleted: boolean

  constructor(disk: Disk, path: string, { mayBeDeleted = false, twinPath = twinOf(path) }: TwinOptions = {}) {
    this.path = path
    this.twin = new Twin(disk, twinPath)
    this.#disk = disk
    this.#mayBeDeleted = mayBeDeleted
  }

  /**
   * @param decode throws if the content is invalid
   * @throws MqError storeUnreadable if no version is valid
   */
  *reading<Value>(decode: (content: Buffer) => Steps<Value>): Steps<Reading<Value>> {
    const accept = (bytes: Buffer): Steps<Value> => decode(withoutBom(bytes))
    // the twin first: the owner writes it last
    const twin = this.twin.read()
    if (!twin) return { found: yield* this.#newest(accept), verdict: undefined }
    yield
    const content = readWorn(this.#disk, this.path)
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
   * Makes file and twin equal after a reading, and logs why they differed. Only for the owner of the store.
   * @returns whether the file has the version that counts
   */
  mend({ found, verdict }: Reading<unknown>, { fileRepairs, log }: RepairReports): boolean {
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
      } else this.#adopt(found.content, verdict?.kind === 'same')
      return true
    } catch (error) {
      log.warn({ path, error: messageOf(error) }, 'could not write the file or its twin; retrying later')
      return !found?.isBackup
    }
  }

  /** Whether the file and its twin have this content already. */
  has(content: Buffer): boolean {
    if (this.twin.head()?.sum !== sumOf(content) || !this.twin.read()) return false
    return readWorn(this.#disk, this.path)?.equals(content) ?? false
  }

  async replace(pieces: readonly Buffer[]): Promise<void> {
    const sum = this.#presentSum()
    await replaceFileWithPieces(this.#disk, this.path, pieces)
    await this.twin.write(pieces, sum ?? this.#backupSum())
  }

  replaceSync(content: Buffer): void {
    const sum = this.#presentSum()
    replaceFileSync(this.#disk, this.path, content)
    this.twin.writeSync(content, sum ?? this.#backupSum())
  }

  /** See `replaceAloneSync`. */
  writeAloneSync(content: Buffer): void {
    replaceAloneSync(this.#disk, this.path, content)
    this.twin.writeSync(content, this.#backupSum())
  }

  /** Called when bytes were appended to the file durably. */
  appended(bytes: Buffer, at: number): void {
    const head = this.twin.head()
    if (head?.bytes === at) this.twin.writeSync(bytes, head.backupSum, head)
    else this.twin.delete()
  }

  #verdictOf(twin: TwinContent, content: Buffer | undefined): Verdict {
    if (content?.equals(twin.content)) return { kind: 'same' }
    const disk = this.#disk
    const timeOf = (path: string): number => disk.statSync(path)?.modifiedMs ?? twin.writtenMs
    const olderMs = twin.writtenMs - timeOf(this.path)
    const bothNewerMs = Math.min(timeOf(this.path), timeOf(backupOf(this.path))) - timeOf(this.twin.path)
    const backup = readWorn(disk, backupOf(this.path))
    return verdictOf({ twin, content, backup, olderMs, bothNewerMs, mayBeDeleted: this.#mayBeDeleted })
  }

  *#newest<Value>(accept: (content: Buffer) => Steps<Value>): Steps<Version<Value> | undefined> {
    const found = yield* readingNewest(this.#disk, this.path, function* (content) {
      return { value: yield* accept(content), content }
    })
    return found && { ...found.value, isBackup: found.isBackup }
  }

  #restore(content: Buffer, reason: string, log: Logger): void {
    const { path } = this
    const isThere = this.#disk.statSync(path) !== undefined
    const step = isThere ? `correct ${rejectedOf(path)}, move it back` : 'delete the file and its .bak'
    log.error(
      { path },
      `${path} ${reason}; restoring it from its twin. If the change was intended, stop the server, ${step}, and delete ${this.twin.path}`,
    )
    this.#disk.mkdirSync(dirname(path))
    // a copy: after a rename and a crash, the file would count as deleted
    const rejected = readWorn(this.#disk, path)
    if (rejected) replaceAloneSync(this.#disk, rejectedOf(path), rejected)
    // under another name, because a write of the owner may be using the temporary file
    replaceAloneSync(this.#disk, `${path}.part`, content)
    this.#disk.renameSync(`${path}.part`, path)
    this.#disk.syncDirSync(dirname(path))
  }

  #adopt(content: Buffer, isSame: boolean): void {
    const backupSum = this.#backupSum()
    if (isSame && this.twin.head()?.backupSum === backupSum) return
    // the writer may have been killed before it synced the name
    this.#disk.syncDirSync(dirname(this.path))
    this.twin.writeSync(content, backupSum)
  }

  /** The checksum of the next `.bak`, if it is known without reading a file that can be large. */
  #presentSum(): number | undefined {
    const head = this.twin.head()
    return head?.bytes === this.#disk.statSync(this.path)?.sizeBytes ? head?.sum : undefined
  }

  #backupSum(): number {
    return sumOf(readWorn(this.#disk, backupOf(this.path)))
  }
}

/** An editor may have added a byte order mark. */
export function withoutBom(content: Buffer): Buffer {
  return content.toString('utf8', 0, 3) === '\uFEFF' ? content.subarray(3) : content
}

export function twinOf(path: string): string {
  return `${path}.twin`
}

/** Where the content of a file is kept that was restored from its twin. */
function rejectedOf(path: string): string {
  return `${path}.rejected`
}
