import { hasEncryptedHashes, isEncryptedHash, LOST_HASH } from '../backup/encrypted-hashes.ts'
import { Job } from '../backup/job.ts'
import { tableIn } from '../backup/saved-table.ts'
import { fileWith } from '../backup/state-files.ts'
import { type Bucket, BucketError } from '../base/bucket.ts'
import { MqError } from '../base/errors.ts'
import { runToEnd } from '../base/steps.ts'
import { waitUntil } from '../base/wait-until.ts'
import type { Broker } from '../broker/broker.ts'
import { type PasswordTable, passwordTablesOf } from '../broker/tables/lifecycle/password-feature.ts'
import { textsOf } from '../broker/tables/metadata/journal-lines.ts'
import { isLineOf } from '../broker/tables/metadata/metadata.ts'
import { RecordScan } from '../protocol/message/record-scan.ts'
import { withheldFormOf } from '../protocol/message/withheld-record.ts'
import { EPOCHS_FILE } from '../replication/epochs.ts'
import { lastValidRecord } from '../store/commit-log/whole-records.ts'
import { JOURNAL_FOLDER } from '../store/files/store-layout.ts'
import { FORMAT_FILE } from '../store/store-format.ts'
import { readBase } from './format/spares.ts'
import type { Snapshot } from './format/tier-manifest.ts'
import { type BucketObjects, fileContent, pieceContent } from './tools/object-contents.ts'

const COMPARED_BYTES = 4096
const STEP_BYTES = 1024 * 1024
const WRITE_MS_MAX = 30_000

/** Catches a slave up from the bucket, with the log and tables that its lost master archived but did not replicate. */
export class ArchiveCatchUp {
  readonly #broker: Broker
  readonly #objects: BucketObjects
  readonly #snapshot: Snapshot

  constructor(broker: Broker, bucket: Bucket, snapshot: Snapshot) {
    this.#broker = broker
    this.#objects = { bucket, job: new Job({ clock: broker.host.clock }), sizes: new Map() }
    this.#snapshot = snapshot
  }

  /**
   * Copies the missing tables and log.
   * @throws MqError refused if the archive does not continue this log; BucketError; the disk's error
   */
  async fetch(): Promise<void> {
    const { host, store, tierState } = this.#broker
    const { atMs, cut, log } = this.#snapshot
    const lacksLog = store.log.end < log.end
    const areNewer = cut ? tierState.isBefore(cut) : lacksLog
    if (!lacksLog && !areNewer) return
    if (!(await this.#archiveContinuesLog()))
      throw new MqError(
        'refused',
        `${this.#objects.bucket.url} has messages up to log offset ${this.#snapshot.log.end}, and they do not continue this log at ${store.log.end}. To get them, run ternmq tier restore with an empty folder`,
      )
    const files = await this.#readFiles((path) => path === FORMAT_FILE.path || path === EPOCHS_FILE.path)
    const [format, epochs] = [files.get(FORMAT_FILE.path), files.get(EPOCHS_FILE.path)]
    if (format) store.features.merge(FORMAT_FILE.decode(format).features)
    // Copy the master's epochs too, so that the old master can return as a slave.
    if (epochs) EPOCHS_FILE.in(host.disk, store.settings.rootDir).replaceSync(EPOCHS_FILE.decode(epochs))
    await this.#applyTables(areNewer)
    if (areNewer)
      host.log.warn(
        { atMs },
        'took topics, settings and offsets from the bucket; repeat the changes after this time',
      )
    await this.#copyLog()
    const { withheld } = this.#snapshot
    if (withheld && lacksLog)
      host.log.warn(
        { topics: withheld },
        'the bucket lacks the messages of topics with remote.storage.enable=false',
      )
  }

  async #archiveContinuesLog(): Promise<boolean> {
    const { end, files } = this.#broker.store.log
    const { pieces } = this.#snapshot.log
    const piece = pieces.findLast(({ from }) => from < end)
    if (!piece || files.isEmpty) return (pieces[0]?.from ?? this.#snapshot.log.end) === end
    const last = piece.withheld && lastValidRecord(files, end - 1, end)
    const from = last ? last.at : Math.max(piece.from, end - COMPARED_BYTES)
    const own = Buffer.alloc(last ? last.bytes : end - from)
    await files.readRaw(own, from)
    if (await this.#isArchived(own, from)) return true
    if (!last) return false
    const record = new RecordScan()
    record.readChecked(own, 0)
    return this.#isArchived(withheldFormOf(record), from)
  }

  /** Whether the bucket's log copy has these bytes at offset `from`. Compares only within one uploaded object. */
  async #isArchived(own: Buffer, from: number): Promise<boolean> {
    const piece = this.#snapshot.log.pieces.findLast((each) => each.from <= from)
    if (!piece) return false
    const range = { at: from - piece.from, bytes: Math.min(own.length, piece.from + piece.bytes - from) }
    return (await this.#objects.bucket.get(piece.key, range))?.equals(own.subarray(0, range.bytes)) ?? false
  }

  async #applyTables(areNewer: boolean): Promise<void> {
    const { features, host, tableCopies } = this.#broker
    const { tables } = this.#broker.metadata
    const { deletedTopics } = await readBase(this.#objects.bucket, this.#snapshot)
    const isJournal = (path: string): boolean => path.startsWith(JOURNAL_FOLDER.pattern)
    const paths = new Set(tables.map(({ fileName }) => `config/${fileName}`))
    const files = await this.#readFiles((path) => areNewer && (paths.has(path) || isJournal(path)))
    const lines = [...files.keys()]
      .filter(isJournal)
      .sort()
      .flatMap((path) => [...textsOf(files.get(path) as Buffer)])
    // Keep the local version of tables with encrypted password hashes, because only the master had the key.
    const kept = tables.filter((table) =>
      hasEncryptedHashes(table, files.get(`config/${table.fileName}`), lines),
    )
    for (const table of passwordTablesOf(features))
      if (kept.includes(table)) this.#applyWithoutHashes(table, files)
    for (const { fileName } of kept) {
      files.delete(`config/${fileName}`)
      host.log.warn(
        { table: fileName },
        'cannot decrypt the password hashes of this table in the bucket; repeat the changes that this slave has missed',
      )
    }
    runToEnd(
      tableCopies.takeSaved({
        deletions: new Map(deletedTopics),
        contentOf: (fileName) => files.get(`config/${fileName}`),
        lines: lines.filter((line) => !kept.some(({ journalKind }) => isLineOf(journalKind, line))),
      }),
    )
  }

  /** Applies an archived password table (users, deletions, login rule), but not its encrypted password hashes. */
  #applyWithoutHashes(passwords: PasswordTable, files: ReadonlyMap<string, Buffer>): void {
    const open = [...files].map(([path, content]) => ({
      path,
      bytes: content.length,
      file: fileWith(content),
    }))
    const saved = tableIn(open, passwords.detached())
    if (!saved) throw new BucketError(`${passwords.fileName} in ${this.#objects.bucket.url} is damaged`)
    for (const name of [...passwords.names()]) if (!saved.all.has(name)) passwords.apply(name, undefined)
    for (const [name, text] of saved.all)
      passwords.apply(name, { text: isEncryptedHash(text) ? (passwords.get(name) ?? LOST_HASH) : text })
  }

  async #copyLog(): Promise<void> {
    const { store } = this.#broker
    const copier = store.copyLog()
    for (const piece of this.#snapshot.log.pieces.filter(({ bytes, from }) => from + bytes > store.log.end)) {
      const content = await readWhole(pieceContent(this.#objects, piece))
      for (let at = Math.max(copier.nextOffset - piece.from, 0); at < content.length; at += STEP_BYTES) {
        copier.checkNext(piece.from + at)
        copier.append(content.subarray(at, at + STEP_BYTES))
        await waitUntil(store.clock, () => store.log.unwrittenBytes === 0, WRITE_MS_MAX)
      }
      await store.log.datasync()
    }
  }

  async #readFiles(isWanted: (path: string) => boolean): Promise<Map<string, Buffer>> {
    const files = new Map<string, Buffer>()
    for (const file of this.#snapshot.files)
      if (isWanted(file.path)) files.set(file.path, await readWhole(fileContent(this.#objects, file)))
    return files
  }
}

async function readWhole(content: Pick<ReturnType<typeof fileContent>, 'bytes' | 'read'>): Promise<Buffer> {
  const whole = Buffer.alloc(content.bytes)
  const problem = await content.read((chunk, at) => void chunk.copy(whole, at))
  if (problem !== undefined) throw new BucketError(problem)
  return whole
}
