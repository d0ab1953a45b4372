import { CATALOGUE } from '../../../base/release.ts'
import type { Steps } from '../../../base/steps.ts'
import {
  NOWHERE,
  type Page,
  type Position,
  readEntry,
  readPage,
  readPosition,
} from '../../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../../protocol/catalogue/entry-log.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList } from '../../../protocol/json/lazy-json.ts'
import type { LargeMetadataTable } from '../metadata/metadata.ts'

/** A group's copy of the catalogue. A line of the journal is a whole page, so that a crash splits no commit. */
export class CatalogueTable implements LargeMetadataTable {
  readonly fileName = 'catalogue.json'
  readonly about = 'the copy of the catalogue, and the revision that the other tables have'
  readonly journalKind = 'k'
  readonly syncsAtOnce = true
  readonly requires = CATALOGUE
  isUnused = true
  log = new EntryLog()
  /** The other tables have all changes up to this revision. */
  applied = 0
  /** Set by a restore, until the group's leader has found its cluster. */
  isRestored = false
  /** Set by a restore that could not decrypt some entries, until the copy is replaced. */
  lacksSecrets = false
  onChange: (text: string) => void = () => undefined
  beforeSet: () => void = () => undefined
  readonly #onMoved: () => void

  /** @param onMoved called after each change, also at a replica */
  constructor(onMoved: () => void) {
    this.#onMoved = onMoved
  }

  /** Where the keeper's next page must begin. It always names the history, which the keeper checks. */
  get fetchFrom(): Position {
    return this.lacksSecrets ? { ...this.log.position, revision: 0 } : this.log.position
  }

  /**
   * See `EntryLog.take`.
   * @throws MqError notSupported below the feature level
   */
  take(page: Page): void {
    if (!this.log.continuesWith(page)) return
    this.beforeSet()
    this.onChange(JSON.stringify(page))
    this.#take(page)
    this.#onMoved()
  }

  /** Leaves the catalogue. The other tables stay as they are. */
  clear(): void {
    this.take({ after: 0, entries: [], position: NOWHERE })
  }

  setApplied(applied: number): void {
    this.applied = applied
    this.onChange(JSON.stringify({ applied }))
    this.#onMoved()
  }

  endRestore(): void {
    this.isRestored = false
    this.onChange(JSON.stringify({ isRestored: false }))
    this.#onMoved()
  }

  replay(text: string): void {
    const fields = new JsonFields(JSON.parse(text), this.fileName)
    if (fields.has('applied')) this.applied = fields.integer('applied')
    else if (fields.has('isRestored')) this.isRestored = fields.flag('isRestored')
    else this.#take(readPage(fields))
    this.#onMoved()
  }

  *prepare(content: Buffer): Steps<() => void> {
    const fields = yield* JsonFields.readingFile(content, this.fileName)
    const [log, applied] = [new EntryLog(), fields.integer('applied')]
    yield* fields.readingObjects('entries', (entry) => log.add(readEntry(entry)))
    log.position = readPosition(fields.object('position'))
    const isRestored = fields.flag('isRestored', false)
    const lacksSecrets = fields.flag('lacksSecrets', false)
    return () => {
      this.lacksSecrets = lacksSecrets
      this.isRestored = isRestored
      this.isUnused = false
      this.log = log
      this.applied = applied
      this.#onMoved()
    }
  }

  content(): FastJsonObject {
    return {
      applied: this.applied,
      isRestored: this.isRestored || undefined,
      lacksSecrets: this.lacksSecrets || undefined,
      position: this.log.position,
      entries: new LazyList(this.log.entries()),
    }
  }

  clearedContent(): FastJsonObject | undefined {
    return this.log.position.revision > 0 ? { applied: 0, position: NOWHERE } : undefined
  }

  #take(page: Page): void {
    this.isUnused = false
    if (page.after === 0) {
      this.log = new EntryLog()
      this.applied = 0
      this.lacksSecrets = false
      this.isRestored = false
    }
    this.log.take(page)
  }
}
