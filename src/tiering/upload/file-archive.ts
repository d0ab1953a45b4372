import { createHash } from 'node:crypto'
import { canHaveHashes, hidingHashes, KeptKeys } from '../../backup/hidden-hashes.ts'
import { type OpenFile, openStateFiles } from '../../backup/state-files.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import type { ArchivedFile, Extent } from '../format/tier-manifest.ts'
import { chunksOf, type FilePart, type ObjectWriter, STREAMS } from './object-writer.ts'
import type { OpenFiles } from './open-files.ts'

/** Smaller changes of one round share an object, and smaller files are always compared by their content. */
const LARGE_BYTES = 1024 * 1024
/** A restore needs a request for each extent. A file with more is uploaded whole. */
const EXTENTS_MAX = 64
/** A file can change again within the resolution of its time. */
const SETTLED_MS = 2000

interface Parts {
  readonly clock: Clock
  readonly log: Logger
  readonly rootDir: string
  readonly catalogue: FileCatalogue
  readonly writer: ObjectWriter
}

interface CutFile extends FilePart {
  readonly path: string
  /** Equal for an unchanged file that is large or can have hashes. */
  readonly stamp: string | undefined
  readonly hasHiddenHashes?: true | undefined
}

interface Change {
  readonly file: ArchivedFile & { readonly extents: Extent[] }
  /** What its extents lack. */
  readonly rest: FilePart
}

/** The copies of tables, journals and the other files besides messages. Of a file that has grown, it uploads the end. */
export class FileArchive {
  files: readonly ArchivedFile[]
  readonly #parts: Parts
  readonly #keys = new KeptKeys()
  readonly #stamps = new WeakMap<ArchivedFile, string | undefined>()

  constructor(parts: Parts, known: readonly ArchivedFile[]) {
    this.#parts = parts
    this.files = known
  }

  /** Opens the files as they are now. @returns the upload of their changes */
  prepare(open: OpenFiles): () => Promise<void> {
    const { catalogue, clock, rootDir } = this.#parts
    const slices = new WorkSlices(clock)
    const all = openStateFiles(open.disk, rootDir, catalogue)
    for (const { file } of all) open.add(file)
    const cut = all
      .filter(({ path }) => !catalogue.isSecret(path))
      .map(({ bytes, file, path }): CutFile => {
        const modifiedMs =
          bytes >= LARGE_BYTES ? open.disk.statSync(`${rootDir}/${path}`)?.modifiedMs : undefined
        const isSettled = modifiedMs !== undefined && clock.nowMs() - modifiedMs > SETTLED_MS
        const read = async (target: Buffer, at: number): Promise<number> => {
          if (slices.isDue(STEPS_PER_READING)) await slices.pause()
          return file.readSync(target, at)
        }
        return { path, bytes, read, stamp: isSettled ? `${bytes} ${modifiedMs}` : undefined }
      })
    const keys = this.#keys.update(all)
    return () => this.#upload(cut, keys)
  }

  async #upload(cut: readonly CutFile[], keys: readonly OpenFile[]): Promise<void> {
    const known = new Map(this.files.map((file) => [file.path, file]))
    const changes: Change[] = []
    for (const each of cut) {
      const file = canHaveHashes(each.path)
        ? await this.#withoutHashes(each, known.get(each.path), keys)
        : each
      const change = await this.#changeOf(file, known.get(file.path))
      this.#stamps.set(change.file, file.stamp)
      changes.push(change)
    }
    const small = changes.filter(({ rest }) => rest.bytes > 0 && rest.bytes < LARGE_BYTES)
    const large = changes.filter(({ rest }) => rest.bytes >= LARGE_BYTES)
    const groups = [small, ...large.map((each) => [each])].filter(({ length }) => length > 0)
    await sideBySide(groups, STREAMS, async (group) => {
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

  /** Of an unchanged file, only the stamp and the size count: encrypting it again would cost too much. */
  async #withoutHashes(
    cut: CutFile,
    known: ArchivedFile | undefined,
    keys: readonly OpenFile[],
  ): Promise<CutFile> {
    const { clock, log } = this.#parts
    const stamp = cut.stamp ?? (await digestOf(cut))
    if (known && stamp === this.#stamps.get(known))
      return { ...cut, stamp, bytes: known.bytes, hasHiddenHashes: known.hasHiddenHashes }
    const plain = Buffer.allocUnsafe(cut.bytes)
    let filled = 0
    for await (const chunk of chunksOf([cut])) filled += chunk.copy(plain, filled)
    const [steps, slices] = [hidingHashes(cut.path, plain, keys), new WorkSlices(clock)]
    let step = steps.next()
    for (; !step.done; step = steps.next()) if (slices.isDue()) await slices.pause()
    const { content, problem } = step.value
    if (problem) log.error({}, problem)
    const read = async (target: Buffer, at: number): Promise<number> => {
      if (slices.isDue(STEPS_PER_READING)) await slices.pause()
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

  async #changeOf(cut: CutFile, known: ArchivedFile | undefined): Promise<Change> {
    const { bytes, hasHiddenHashes, path, stamp } = cut
    const change = (sha256: string, kept?: ArchivedFile): Change => ({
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
    for await (const chunk of chunksOf([{ ...cut, bytes: knownBytes }])) hash.update(chunk)
    const hasGrown =
      known?.sha256 === hash.copy().digest('hex') &&
      (knownBytes === bytes || known.extents.length < EXTENTS_MAX)
    for await (const chunk of chunksOf([restOf(cut, knownBytes)])) hash.update(chunk)
    const sha256 = hash.digest('hex')
    // a table becomes its own .bak
    return change(sha256, hasGrown ? known : this.files.find((file) => file.sha256 === sha256))
  }
}

function restOf(part: FilePart, from: number): FilePart {
  return { bytes: part.bytes - from, read: (target, at) => part.read(target, from + at) }
}

async function digestOf(part: FilePart): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunksOf([part])) hash.update(chunk)
  return hash.digest('hex')
}
