import { readFile } from '../../base/atomic-file.ts'
import { MqError, messageOf } from '../../base/errors.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import { dropIfDamaged } from '../../base/file-checks.ts'
import type { Host } from '../../base/host.ts'
import { runToEnd, StepRunner, type Steps } from '../../base/steps.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import { decodeOffsets, encodeOffsets } from './links/envelope.ts'
import { FrameKind } from './links/frame-link.ts'
import type { Peer } from './links/peer.ts'
import { ticksOf } from './timing.ts'

/** The only file of a folder that may change. It names the others. */
const INDEX_NAME = 'snapshot'

const PART_SUFFIX = '.part'
const PART_BYTES = 256 * 1024

/** Time between two rounds, and for a response. */
const ROUND_TICKS = ticksOf(5000)

type Member = Pick<Peer, 'report' | 'send'>

interface Listed {
  readonly path: string
  readonly bytes: number
  /** The content of an index, from before the list was made. Empty for other files. */
  readonly text: string
}

/**
 * Copies the leader's folders with `toFollowers`, such as the index of timers, to a follower. They are derived from
 * committed messages, so they need no consensus, and any older state is right. They save a new leader from
 * reading hours of its log before it can serve.
 */
export class DerivedFiles {
  readonly #host: Pick<Host, 'clock' | 'disk' | 'log'>
  readonly #rootDir: string
  readonly #files: FileCatalogue
  readonly #folders: readonly string[]
  /** The leader whose files this store has, and their sizes. Another one has other files of the same names. */
  #term = 0
  #copied = new Map<string, string>()
  #ticks = 0
  #isCopying = false
  #isStopped = false
  #number = 0
  #onResponse: ((content: Buffer | undefined) => void) | undefined

  constructor(host: Pick<Host, 'clock' | 'disk' | 'log'>, rootDir: string, files: FileCatalogue) {
    this.#host = host
    this.#rootDir = rootDir
    this.#files = files
    this.#folders = files.toFollowers
  }

  /** @param leader undefined unless another member serves */
  tick(leader: Member | undefined): void {
    if (++this.#ticks < ROUND_TICKS || this.#isStopped) return
    this.#ticks = 0
    if (this.#isCopying) this.#onResponse?.(undefined)
    else if (leader) void this.#round(leader)
  }

  /** Called when the broker of this member begins to use the files, or is closed. */
  stop(): void {
    this.#isStopped = true
    this.#onResponse?.(undefined)
  }

  /**
   * Handles READ_FILE at the leader.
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

  /** Handles FILE at a follower. */
  take(response: Buffer): void {
    const [number, isFound, bytes] = decodeOffsets(response)
    if (number === this.#number) this.#onResponse?.(isFound === 1 ? Buffer.from(bytes) : undefined)
  }

  #list(): Listed[] {
    const { disk } = this.#host
    return this.#folders.flatMap((folder) => {
      const index = `${folder}/${INDEX_NAME}`
      runToEnd(this.#dropIfDamaged(index))
      const text = readFile(disk, this.#full(index))?.toString('latin1')
      const paths = disk.listSync(this.#full(folder)).map((name) => `${folder}/${name}`)
      const others = paths.filter((path) => this.#isDerived(path) && path !== index)
      const listed = others.map((path) => ({
        path,
        bytes: disk.statSync(this.#full(path))?.sizeBytes ?? 0,
        text: '',
      }))
      return text ? [...listed, { path: index, bytes: text.length, text }] : listed
    })
  }

  async #read(path: string, from: number): Promise<Buffer> {
    if (path === '') return Buffer.from(JSON.stringify({ files: this.#list() }))
    if (!this.#isDerived(path)) throw new MqError('notFound', 'this is no derived file')
    if (from === 0) await new StepRunner(this.#host.clock).run(this.#dropIfDamaged(path))
    const file = this.#host.disk.openSync(this.#full(path), 'read')
    try {
      const bytes = Buffer.allocUnsafe(Math.min(PART_BYTES, Math.max(file.sizeSync() - from, 0)))
      return bytes.subarray(0, await file.read(bytes, from))
    } finally {
      file.closeSync()
    }
  }

  *#dropIfDamaged(path: string): Steps {
    for (const _ of dropIfDamaged(this.#host, this.#rootDir, this.#files, path)) yield
  }

  async #round(leader: Member): Promise<void> {
    const term = leader.report?.term ?? 0
    this.#isCopying = true
    try {
      const fields = JsonFields.ofBody(await this.#ask(leader, '', 0), 'derived files')
      const all = fields.objects('files', (each) => ({
        path: each.text('path'),
        bytes: each.integer('bytes'),
        text: each.text('text'),
      }))
      const listed = all.filter(({ path }) => this.#isDerived(path))
      const missing = listed.filter(
        (each) =>
          term !== this.#term ||
          this.#copied.get(each.path) !== versionOf(each) ||
          !this.#host.disk.statSync(this.#full(each.path)),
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

  async #download(leader: Member, { bytes, path, text }: Listed): Promise<void> {
    const { disk } = this.#host
    if (this.#isStopped) return
    disk.mkdirSync(this.#full(folderOf(path)))
    const file = disk.openSync(this.#full(path) + PART_SUFFIX, 'create')
    try {
      file.truncateSync(0)
      for (let at = 0; at < bytes; ) {
        const part = text === '' ? await this.#ask(leader, path, at) : Buffer.from(text, 'latin1')
        if (part.length === 0) throw new MqError('notFound', `${path} has become shorter`)
        writeAll(file, part, at)
        at += part.length
      }
      await file.datasync()
    } finally {
      file.closeSync()
    }
  }

  /** After a crash at any point, an index names only files of its own leader, or files that are missing. */
  #install(listed: readonly Listed[], missing: readonly Listed[], term: number): void {
    const isNewLeader = term !== this.#term
    this.#term = 0
    for (const folder of this.#folders) {
      if (isNewLeader) this.#delete(folder, (name) => name === INDEX_NAME || name === `${INDEX_NAME}.bak`)
      for (const each of missing) if (folderOf(each.path) === folder) this.#putInPlace(each, isNewLeader)
      this.#delete(folder, (name) => listed.every(({ path }) => path !== `${folder}/${name}`))
    }
    this.#copied = new Map(listed.map((each) => [each.path, versionOf(each)]))
    this.#term = term
  }

  #putInPlace({ path, text }: Listed, isNewLeader: boolean): void {
    const { disk } = this.#host
    if (isNewLeader || text !== '') disk.syncDirSync(this.#full(folderOf(path)))
    disk.renameSync(this.#full(path) + PART_SUFFIX, this.#full(path))
  }

  #delete(folder: string, isChosen: (name: string) => boolean): void {
    const { disk } = this.#host
    for (const name of disk.listSync(this.#full(folder)).filter(isChosen))
      disk.unlinkSync(this.#full(`${folder}/${name}`))
  }

  #ask(leader: Member, path: string, from: number): Promise<Buffer> {
    this.#ticks = 0
    return new Promise((resolve, reject) => {
      this.#onResponse = (content) => {
        this.#onResponse = undefined
        if (content && !this.#isStopped) resolve(content)
        else reject(new MqError('notFound', `the leader has not sent ${path || 'its list'}`))
      }
      leader.send(FrameKind.READ_FILE, [encodeOffsets(++this.#number, from), Buffer.from(path)])
    })
  }

  #isDerived(path: string): boolean {
    return this.#folders.includes(folderOf(path)) && /\/[\w-]+$/.test(path)
  }

  #full(path: string): string {
    return `${this.#rootDir}/${path}`
  }
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

function versionOf({ bytes, text }: Listed): string {
  return `${bytes} ${text}`
}
