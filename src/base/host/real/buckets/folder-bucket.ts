import fs, { type FileHandle } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import {
  type Bucket,
  BucketError,
  type ByteRange,
  type ListedObject,
  type ObjectBody,
  type RequestKind,
  zeroRequestCounts,
} from '../../../bucket.ts'
import { errnoOf } from '../../../errors.ts'
import type { Clock, Random } from '../../../host.ts'
import { hasDotSegment } from '../../bucket-url.ts'
import { checkedChunks } from './checked-chunks.ts'
import { fileProblemOf, ignoringErrno, makeFolders, readPart, syncFolder } from './folder-files.ts'
import { PendingCalls } from './pending-calls.ts'
import type { LaneWork, PoolLane } from './pool-lane.ts'

/** Folder for incomplete uploads. No key has this name. It is never deleted, so its absence shows a lost mount. */
const UPLOADS_DIR = '.uploads~'
const STALE_UPLOAD_MS = 3_600_000
/** An upload is synced after this many bytes, to bound the time of one sync. */
const UNSYNCED_BYTES_MAX = 32 << 20
const NO_HARD_LINK_ERRNOS = ['EPERM', 'ENOTSUP', 'ENOSYS']

interface FolderBucketOptions {
  /** The bucket's root folder. Never created here: if it is not mounted, objects would go to the local disk. */
  readonly root: string
  readonly folder: string
  readonly clock: Clock
  readonly random: Random
  readonly reads: PoolLane
  readonly writes: PoolLane
}

/** A bucket with a file for each object. */
export class FolderBucket implements Bucket {
  readonly url: string
  readonly requests = zeroRequestCounts()
  readonly #parts: FolderBucketOptions
  readonly #baseDir: string
  readonly #uploadsDir: string
  readonly #calls: PendingCalls
  readonly #durableFolders = new Set<string>()
  /** Whether the uploads folder exists. Undefined before the first check. */
  #hasUploads: boolean | undefined
  #supportsHardLinks = false
  #lastCleanupMs = Number.NEGATIVE_INFINITY

  constructor(parts: FolderBucketOptions) {
    this.#parts = parts
    this.#baseDir = join(parts.root, parts.folder)
    this.#uploadsDir = join(this.#baseDir, UPLOADS_DIR)
    this.url = pathToFileURL(this.#baseDir).href
    this.#calls = new PendingCalls(this.url)
  }

  async put(key: string, body: ObjectBody): Promise<void> {
    await this.#request('put', () => this.#store(key, body, true))
  }

  create(key: string, body: ObjectBody): Promise<boolean> {
    return this.#request('put', () => this.#store(key, body, false))
  }

  get(key: string, range?: ByteRange): Promise<Buffer | undefined> {
    return this.#request('get', () =>
      this.#read(async (progress) => {
        const content = await ignoringErrno(
          readPart(this.#pathOf(key), range, progress),
          'ENOENT',
          'ENOTDIR',
          'EISDIR',
        )
        if (!content || this.#hasUploads === undefined) await this.#checkMount()
        this.requests.get.bytes += content?.length ?? 0
        return content
      }),
    )
  }

  list(prefix: string, after = ''): Promise<ListedObject[]> {
    return this.#request('list', async () => {
      const listed: ListedObject[] = []
      for await (const key of this.#keys(prefix)) {
        if (key <= after) continue
        const stats = await this.#read(() => ignoringErrno(fs.stat(this.#pathOf(key)), 'ENOENT'))
        if (stats) listed.push({ key, bytes: stats.size })
      }
      await this.#read(() => this.#checkMount())
      return listed.sort((one, other) => (one.key < other.key ? -1 : 1))
    })
  }

  folders(): Promise<string[]> {
    return this.#request('list', async () => {
      const names: string[] = []
      for (const entry of await this.#entries(''))
        if (entry.endsWith('/') && !(await this.#keys(entry).next()).done) names.push(entry.slice(0, -1))
      await this.#read(() => this.#checkMount())
      return names.sort()
    })
  }

  delete(key: string): Promise<void> {
    return this.#request('delete', () =>
      this.#write(async () => {
        const path = this.#pathOf(key)
        await ignoringErrno(fs.unlink(path), 'ENOENT', 'ENOTDIR')
        await ignoringErrno(syncFolder(dirname(path)), 'ENOENT', 'ENOTDIR')
        await this.#checkMount()
      }),
    )
  }

  close(): void {
    this.#calls.close()
  }

  /** Writes an object. Each file call queues separately, so a small manifest need not wait for a whole segment. */
  async #store(key: string, body: ObjectBody, replaces: boolean): Promise<boolean> {
    const temporary = join(this.#uploadsDir, this.#parts.random.bytes(12).toString('hex'))
    await this.#write((progress) => this.#prepareFolders(key, progress))
    let opening: Promise<FileHandle> | undefined
    try {
      const file = await this.#write(() => {
        opening = fs.open(temporary, 'wx', 0o600)
        return opening
      })
      await this.#writeChunks(file, checkedChunks(body, `${this.url}/${key}`))
      const isStored = await this.#write(() => this.#publish(temporary, this.#pathOf(key), replaces))
      this.requests.put.bytes += body.bytes
      return isStored
    } catch (error) {
      this.#durableFolders.clear()
      const discard = async (): Promise<void> => {
        await (await opening)?.close()
        await fs.unlink(temporary)
      }
      // If this cleanup fails too, a later upload deletes the stale temporary file.
      void Promise.allSettled([this.#parts.writes.runEventually(discard)])
      throw error
    }
  }

  async #prepareFolders(key: string, progress: () => void): Promise<void> {
    const { root, folder, clock } = this.#parts
    const parent = dirname(this.#pathOf(key))
    await this.#checkMount()
    if (!this.#hasUploads) await makeFolders(root, [...folder.split('/'), UPLOADS_DIR])
    this.#hasUploads = true
    if (!this.#durableFolders.has(parent)) await makeFolders(root, `${folder}/${key}`.split('/').slice(0, -1))
    this.#durableFolders.add(parent)
    if (clock.monoMs() - this.#lastCleanupMs < STALE_UPLOAD_MS) return
    this.#lastCleanupMs = clock.monoMs()
    for (const name of await fs.readdir(this.#uploadsDir)) {
      progress()
      const path = join(this.#uploadsDir, name)
      const stats = await ignoringErrno(fs.stat(path), 'ENOENT')
      if (stats && clock.nowMs() - stats.mtimeMs > STALE_UPLOAD_MS)
        await ignoringErrno(fs.unlink(path), 'ENOENT', 'EBUSY')
    }
  }

  async #writeChunks(file: FileHandle, chunks: AsyncIterable<Buffer>): Promise<void> {
    let unsynced = 0
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length; )
        at += (await this.#write(() => file.write(chunk, at))).bytesWritten
      unsynced += chunk.length
      if (unsynced <= UNSYNCED_BYTES_MAX) continue
      await this.#write(() => file.datasync())
      unsynced = 0
    }
    await this.#write(() => file.sync().then(() => file.close()))
  }

  async #publish(temporary: string, path: string, replaces: boolean): Promise<boolean> {
    const isLinked = replaces ? undefined : await this.#link(temporary, path)
    await (isLinked === undefined ? fs.rename(temporary, path) : fs.unlink(temporary))
    await syncFolder(dirname(path))
    return isLinked ?? true
  }

  /**
   * Hard-links the upload to its key; false if that exists. Undefined if the file system has no hard links, which the
   * bucket probe reports.
   */
  async #link(temporary: string, path: string): Promise<boolean | undefined> {
    try {
      await fs.link(temporary, path)
      this.#supportsHardLinks = true
      return true
    } catch (error) {
      if (errnoOf(error) === 'EEXIST') return false
      if (!this.#supportsHardLinks && NO_HARD_LINK_ERRNOS.includes(errnoOf(error) ?? '')) return undefined
      throw error
    }
  }

  async *#keys(prefix: string): AsyncGenerator<string> {
    for (const entry of await this.#entries(prefix.slice(0, prefix.lastIndexOf('/') + 1))) {
      if (!entry.startsWith(prefix)) continue
      if (entry.endsWith('/')) yield* this.#keys(entry)
      else yield entry
    }
  }

  /** Lists the keys directly in a folder, and its subfolders with a final slash. */
  async #entries(folder: string): Promise<string[]> {
    const entries = await this.#read(() =>
      ignoringErrno(fs.readdir(this.#pathOf(folder), { withFileTypes: true }), 'ENOENT', 'ENOTDIR'),
    )
    return (entries ?? [])
      .filter(({ name }) => name !== UPLOADS_DIR && name !== 'lost+found' && !/^\.nfs[\da-f]+$/.test(name))
      .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? '/' : ''}`)
  }

  async #checkMount(): Promise<void> {
    const { root } = this.#parts
    const hadUploads = this.#hasUploads
    const hasUploads = (await ignoringErrno(fs.stat(this.#uploadsDir), 'ENOENT', 'ENOTDIR')) !== undefined
    this.#hasUploads ||= hasUploads
    if (hasUploads) return
    if (hadUploads)
      throw new Error(
        'the content of the folder has vanished. Mount it again. If you have emptied it, restart',
      )
    const stats = await ignoringErrno(fs.stat(root), 'ENOENT')
    if (!stats) throw new Error(`the folder ${root} does not exist. Mount or create it`)
    if (!stats.isDirectory()) throw new Error(`${root} is not a folder`)
  }

  #pathOf(key: string): string {
    if (hasDotSegment(key)) throw new Error(`${key} is not a valid key`)
    return join(this.#baseDir, key)
  }

  #read<Result>(work: LaneWork<Result>): Promise<Result> {
    return this.#runInLane(this.#parts.reads, work)
  }

  #write<Result>(work: LaneWork<Result>): Promise<Result> {
    return this.#runInLane(this.#parts.writes, work)
  }

  async #runInLane<Result>(lane: PoolLane, work: LaneWork<Result>): Promise<Result> {
    try {
      return await lane.run((progress) => {
        this.#calls.check()
        return work(progress)
      })
    } catch (cause) {
      throw new BucketError(`${this.url}: ${fileProblemOf(cause)}`, { cause })
    }
  }

  async #request<Result>(kind: RequestKind, work: () => Promise<Result>): Promise<Result> {
    this.requests[kind].count++
    try {
      return await this.#calls.run(work)
    } catch (error) {
      this.requests[kind].failures++
      throw error
    }
  }
}
