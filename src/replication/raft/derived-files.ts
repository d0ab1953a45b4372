import { readFile } from '../../base/atomic-file.ts'
import { MqError, messageOf } from '../../base/errors.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import { deleteIfDamaged } from '../../base/file-checks.ts'
import type { Host } from '../../base/host.ts'
import { runToEnd, StepRunner, type Steps } from '../../base/steps.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import { decodeOffsets, encodeOffsets } from './links/envelope.ts'
import { FrameKind } from './links/frame-link.ts'
import type { Peer } from './links/peer.ts'
import { ticksOf } from './timing.ts'

/** The index file in a folder of derived files, such as the timer index. It lists the others, and alone may change. */
const INDEX_NAME = 'snapshot'

const PART_SUFFIX = '.part'
const PART_BYTES = 256 * 1024

/** The pause between two copies of the leader's derived files, and also the response timeout. */
const ROUND_TICKS = ticksOf(5000)

type Member = Pick<Peer, 'report' | 'send'>

interface ListedFile {
  readonly path: string
  readonly bytes: number
  /** The content of an index file, read before its folder was listed. Empty for other files. */
  readonly text: string
}

/**
 * Copies the leader's `foldersForFollowers`, such as the timer index, to a follower. They are derived from committed
 * messages, so they need no consensus, and any older state is valid. They save a new leader from reading hours of its
 * log before it can serve.
 */
export class DerivedFiles {
  readonly #host: Pick<Host, 'clock' | 'disk' | 'log'>
  readonly #rootDir: string
  readonly #files: FileCatalogue
  readonly #folders: readonly string[]
  /** The term of the leader whose files were copied. Another leader has different files under the same names. */
  #term = 0
  #copiedVersions = new Map<string, string>()
  #ticks = 0
  #isCopying = false
  #isStopped = false
  #requestNumber = 0
  #onResponse: ((content: Buffer | undefined) => void) | undefined

  constructor(host: Pick<Host, 'clock' | 'disk' | 'log'>, rootDir: string, files: FileCatalogue) {
    this.#host = host
    this.#rootDir = rootDir
    this.#files = files
    this.#folders = files.foldersForFollowers
  }

  /** @param leader the serving leader; undefined if there is none or it is this member */
  tick(leader: Member | undefined): void {
    if (++this.#ticks < ROUND_TICKS || this.#isStopped) return
    this.#ticks = 0
    if (this.#isCopying) this.#onResponse?.(undefined)
    else if (leader) void this.#copyFromLeader(leader)
  }

  /** Stops copying. Called when the local broker begins to use the files, or is closed. */
  stop(): void {
    this.#isStopped = true
    this.#onResponse?.(undefined)
  }

  /**
   * Handles a READ_FILE frame at the leader.
   * @throws MqError badFrame
   */
  respond(peer: Member, request: Buffer): void {
    const [number, from, name] = decodeOffsets(request)
    this.#read(name.toString(), from).then(
      (bytes) => peer.send(FrameKind.FILE, [encodeOffsets(number, 1), bytes]),
      (error) => {
        this.#host.log.debug({ error: messageOf(error) }, 'could not read a derived file for another member')
        peer.send(FrameKind.FILE, [encodeOffsets(number, 0)])
      },
    )
  }

  /** Handles a FILE frame at a follower. */
  handleResponse(response: Buffer): void {
    const [number, isFound, bytes] = decodeOffsets(response)
    if (number === this.#requestNumber) this.#onResponse?.(isFound === 1 ? Buffer.from(bytes) : undefined)
  }

  #list(): ListedFile[] {
    const { disk } = this.#host
    return this.#folders.flatMap((folder) => {
      const index = `${folder}/${INDEX_NAME}`
      runToEnd(this.#dropIfDamaged(index))
      const text = readFile(disk, this.#fullPath(index))?.toString('latin1')
      const paths = disk.listSync(this.#fullPath(folder)).map((name) => `${folder}/${name}`)
      const others = paths.filter((path) => this.#isDerived(path) && path !== index)
      const listed = others.map((path) => ({
        path,
        bytes: disk.statSync(this.#fullPath(path))?.sizeBytes ?? 0,
        text: '',
      }))
      return text ? [...listed, { path: index, bytes: text.length, text }] : listed
    })
  }

  async #read(path: string, from: number): Promise<Buffer> {
    if (path === '') return Buffer.from(JSON.stringify({ files: this.#list() }))
    if (!this.#isDerived(path)) throw new MqError('notFound', 'this is no derived file')
    if (from === 0) await new StepRunner(this.#host.clock).run(this.#dropIfDamaged(path))
    const file = this.#host.disk.openSync(this.#fullPath(path), 'read')
    try {
      const bytes = Buffer.allocUnsafe(Math.min(PART_BYTES, Math.max(file.sizeSync() - from, 0)))
      return bytes.subarray(0, await file.read(bytes, from))
    } finally {
      file.closeSync()
    }
  }

  *#dropIfDamaged(path: string): Steps {
    for (const _ of deleteIfDamaged(this.#host, this.#rootDir, this.#files, path)) yield
  }

  async #copyFromLeader(leader: Member): Promise<void> {
    const term = leader.report?.term ?? 0
    this.#isCopying = true
    try {
      const fields = JsonFields.ofBody(await this.#requestPart(leader, '', 0), 'derived files')
      const all = fields.objects('files', (each) => ({
        path: each.text('path'),
        bytes: each.integer('bytes'),
        text: each.text('text'),
      }))
      const listed = all.filter(({ path }) => this.#isDerived(path))
      const missing = listed.filter(
        (each) =>
          term !== this.#term ||
          this.#copiedVersions.get(each.path) !== versionOf(each) ||
          !this.#host.disk.statSync(this.#fullPath(each.path)),
      )
      for (const each of missing) await this.#download(leader, each)
      const isUsable = listed.length > 0 && leader.report?.term === term && leader.report.isServing
      if (isUsable && !this.#isStopped) this.#install(listed, missing, term)
    } catch (error) {
      this.#host.log.debug(
        { error: messageOf(error) },
        'could not copy the derived files of the leader; retrying',
      )
    } finally {
      this.#isCopying = false
    }
  }

  async #download(leader: Member, { bytes, path, text }: ListedFile): Promise<void> {
    const { disk } = this.#host
    if (this.#isStopped) return
    disk.mkdirSync(this.#fullPath(folderOf(path)))
    const file = disk.openSync(this.#fullPath(path) + PART_SUFFIX, 'create')
    try {
      file.truncateSync(0)
      for (let at = 0; at < bytes; ) {
        const part = text === '' ? await this.#requestPart(leader, path, at) : Buffer.from(text, 'latin1')
        if (part.length === 0) throw new MqError('notFound', `${path} has become shorter`)
        writeAll(file, part, at)
        at += part.length
      }
      await file.datasync()
    } finally {
      file.closeSync()
    }
  }

  /** Moves downloaded files into place, so that a crash never leaves an index that names another leader's files. */
  #install(listed: readonly ListedFile[], missing: readonly ListedFile[], term: number): void {
    const isNewLeader = term !== this.#term
    this.#term = 0
    for (const folder of this.#folders) {
      if (isNewLeader) this.#delete(folder, (name) => name === INDEX_NAME || name === `${INDEX_NAME}.bak`)
      for (const each of missing) if (folderOf(each.path) === folder) this.#putInPlace(each, isNewLeader)
      this.#delete(folder, (name) => listed.every(({ path }) => path !== `${folder}/${name}`))
    }
    this.#copiedVersions = new Map(listed.map((each) => [each.path, versionOf(each)]))
    this.#term = term
  }

  #putInPlace({ path, text }: ListedFile, isNewLeader: boolean): void {
    const { disk } = this.#host
    if (isNewLeader || text !== '') disk.syncDirSync(this.#fullPath(folderOf(path)))
    disk.renameSync(this.#fullPath(path) + PART_SUFFIX, this.#fullPath(path))
  }

  #delete(folder: string, isChosen: (name: string) => boolean): void {
    const { disk } = this.#host
    for (const name of disk.listSync(this.#fullPath(folder)).filter(isChosen))
      disk.unlinkSync(this.#fullPath(`${folder}/${name}`))
  }

  #requestPart(leader: Member, path: string, from: number): Promise<Buffer> {
    this.#ticks = 0
    return new Promise((resolve, reject) => {
      this.#onResponse = (content) => {
        this.#onResponse = undefined
        if (content && !this.#isStopped) resolve(content)
        else reject(new MqError('notFound', `the leader has not sent ${path || 'its list'}`))
      }
      leader.send(FrameKind.READ_FILE, [encodeOffsets(++this.#requestNumber, from), Buffer.from(path)])
    })
  }

  #isDerived(path: string): boolean {
    return this.#folders.includes(folderOf(path)) && /\/[\w-]+$/.test(path)
  }

  #fullPath(path: string): string {
    return `${this.#rootDir}/${path}`
  }
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

function versionOf({ bytes, text }: ListedFile): string {
  return `${bytes} ${text}`
}
