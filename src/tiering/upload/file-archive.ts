import { createHash } from 'node:crypto'
import { canHaveHashes, encryptingHashes, KeyFileCache } from '../../backup/encrypted-hashes.ts'
import { type OpenFile, openStateFiles } from '../../backup/state-files.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { ArchivedFile, Extent } from '../format/tier-manifest.ts'
import { type ObjectWriter, PARALLEL_UPLOADS } from './object-writer.ts'
import type { OpenFiles } from './open-files.ts'
import type { FilePart, PartReader } from './part-reader.ts'

/** Files below this size are compared by content, and their changes are uploaded together in one object. */
const LARGE_FILE_BYTES = 1024 * 1024
/** A file with more extents (uploaded parts) is uploaded whole, because a restore needs a request for each. */
const EXTENTS_MAX = 64
/** Age from which a modification time is trusted: a file can change again within the timestamp's resolution. */
const MTIME_TRUSTED_AFTER_MS = 2000

interface FileArchiveParts {
  readonly clock: Clock
  readonly log: Logger
  readonly rootDir: string
  readonly catalogue: FileCatalogue
  readonly writer: ObjectWriter
}

interface SnapshotFile extends FilePart {
  readonly path: string
  /** A fingerprint that changes with the file, to avoid rereading it. Only for large files and password files. */
  readonly stamp: string | undefined
  readonly hasHiddenHashes?: true | undefined
}

interface FileChange {
  readonly file: ArchivedFile & { readonly extents: Extent[] }
  /** The end of the file that earlier uploads do not cover, and that must be uploaded now. */
  readonly rest: FilePart
}

/** Uploads tables, journals and the other files without messages. If a file has only grown, uploads just its end. */
export class FileArchive {
  files: readonly ArchivedFile[]
  readonly #parts: FileArchiveParts
  readonly #keys = new KeyFileCache()
  readonly #stamps = new WeakMap<ArchivedFile, string | undefined>()

  constructor(parts: FileArchiveParts, known: readonly ArchivedFile[]) {
    this.#parts = parts
    this.files = known
  }

  /** Opens the files as they are now, and returns a function that uploads their changes. */
  prepare(open: OpenFiles): () => Promise<void> {
    const { catalogue, clock, rootDir } = this.#parts
    const slices = new WorkSlices(clock)
    const all = openStateFiles(open.disk, rootDir, catalogue)
    for (const { file } of all) open.add(file)
    const cut = all
      .filter(({ path }) => !catalogue.isSecret(path))
      .map(({ bytes, file, path }): SnapshotFile => {
        const modifiedMs =
          bytes >= LARGE_FILE_BYTES ? open.disk.statSync(`${rootDir}/${path}`)?.modifiedMs : undefined
        const isSettled = modifiedMs !== undefined && clock.nowMs() - modifiedMs > MTIME_TRUSTED_AFTER_MS
        const read = async (target: Buffer, at: number): Promise<number> => {
          if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
          return file.readSync(target, at)
        }
        return { path, bytes, read, stamp: isSettled ? `${bytes} ${modifiedMs}` : undefined }
      })
    const keys = this.#keys.update(all)
    return () => this.#upload(cut, keys)
  }

  async #upload(cut: readonly SnapshotFile[], keys: readonly OpenFile[]): Promise<void> {
    const known = new Map(this.files.map((file) => [file.path, file]))
    const changes: FileChange[] = []
    for (const each of cut) {
      const file = canHaveHashes(each.path)
        ? await this.#withEncryptedHashes(each, known.get(each.path), keys)
        : each
      const change = await this.#changeOf(file, known.get(file.path))
      this.#stamps.set(change.file, file.stamp)
      changes.push(change)
    }
    const small = changes.filter(({ rest }) => rest.bytes > 0 && rest.bytes < LARGE_FILE_BYTES)
    const large = changes.filter(({ rest }) => rest.bytes >= LARGE_FILE_BYTES)
    const groups = [small, ...large.map((each) => [each])].filter(({ length }) => length > 0)
    await mapConcurrently(groups, PARALLEL_UPLOADS, async (group) => {
      const { key } = await this.#parts.writer.parts(
        'files',
        group.map(({ rest }) => rest),
      )
      let at = 0
      for (const { file, rest } of group) {
        file.extents.push([key, at, rest.bytes])
        at += rest.bytes
      }
    })
    this.files = changes.map(({ file }) => file)
  }

  /** Encrypts a file's password hashes. Skips that costly work if the file is unchanged since the last upload. */
  async #withEncryptedHashes(
    cut: SnapshotFile,
    known: ArchivedFile | undefined,
    keys: readonly OpenFile[],
  ): Promise<SnapshotFile> {
    const { clock, log } = this.#parts
    const stamp = cut.stamp ?? (await digestOf(cut, this.#parts.writer.reader))
    if (known && stamp === this.#stamps.get(known))
      return { ...cut, stamp, bytes: known.bytes, hasHiddenHashes: known.hasHiddenHashes }
    const plain = Buffer.allocUnsafe(cut.bytes)
    let filled = 0
    for await (const chunk of this.#parts.writer.reader.chunksOf([cut])) filled += chunk.copy(plain, filled)
    const [steps, slices] = [encryptingHashes(cut.path, plain, keys), new WorkSlices(clock)]
    let step = steps.next()
    for (; !step.done; step = steps.next()) if (slices.isDue()) await slices.pause()
    const { content, problem } = step.value
    if (problem) log.error({}, problem)
    const read = async (target: Buffer, at: number): Promise<number> => {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      return content.copy(target, 0, at)
    }
    const hasHiddenHashes = !content.equals(plain) || undefined
    return {
      path: cut.path,
      bytes: content.length,
      read,
      hasHiddenHashes,
      stamp: problem ? undefined : stamp,
    }
  }

  async #changeOf(cut: SnapshotFile, known: ArchivedFile | undefined): Promise<FileChange> {
    const { bytes, hasHiddenHashes, path, stamp } = cut
    const change = (sha256: string, kept?: ArchivedFile): FileChange => ({
      file: {
        path,
        bytes,
        sha256,
        extents: [...(kept?.extents ?? [])],
        ...(hasHiddenHashes && { hasHiddenHashes }),
      },
      rest: restOf(cut, kept?.bytes ?? 0),
    })
    if (known && stamp !== undefined && stamp === this.#stamps.get(known)) return change(known.sha256, known)
    const hash = createHash('sha256')
    const knownBytes = Math.min(known?.bytes ?? 0, bytes)
    for await (const chunk of this.#parts.writer.reader.chunksOf([{ ...cut, bytes: knownBytes }]))
      hash.update(chunk)
    const hasGrown =
      known?.sha256 === hash.copy().digest('hex') &&
      (knownBytes === bytes || known.extents.length < EXTENTS_MAX)
    for await (const chunk of this.#parts.writer.reader.chunksOf([restOf(cut, knownBytes)]))
      hash.update(chunk)
    const sha256 = hash.digest('hex')
    // Reuse the upload of any file with the same content, as when a table's old version becomes its .bak file.
    return change(sha256, hasGrown ? known : this.files.find((file) => file.sha256 === sha256))
  }
}

function restOf(part: FilePart, from: number): FilePart {
  return { bytes: part.bytes - from, read: (target, at) => part.read(target, from + at) }
}

async function digestOf(part: FilePart, reader: PartReader): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of reader.chunksOf([part])) hash.update(chunk)
  return hash.digest('hex')
}
