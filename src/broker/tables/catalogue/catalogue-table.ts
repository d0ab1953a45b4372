import { CATALOGUE_FEATURE } from '../../../base/release.ts'
import type { Steps } from '../../../base/steps.ts'
import {
  type CataloguePage,
  type CataloguePosition,
  EMPTY_POSITION,
  readEntry,
  readPage,
  readPosition,
} from '../../../protocol/catalogue/entry.ts'
import { EntryLog } from '../../../protocol/catalogue/entry-log.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList } from '../../../protocol/json/lazy-json.ts'
import type { LargeMetadataTable } from '../metadata/metadata.ts'

/** A broker group's copy of the catalogue. Each journal line is a whole page, so a crash never splits a commit. */
export class CatalogueTable implements LargeMetadataTable {
  readonly fileName = 'catalogue.json'
  readonly about = 'the copy of the catalogue, and the revision that the other tables have'
  readonly journalKind = 'k'
  readonly syncsAtOnce = true
  readonly requires = CATALOGUE_FEATURE
  isUnused = true
  log = new EntryLog()
  /** The catalogue revision up to which all changes are applied to the other tables. */
  applied = 0
  /** Set by a restore from a backup, until the broker group's leader has found its cluster. */
  isRestored = false
  /** Set by a restore that could not decrypt some catalogue entries. Cleared when this copy is replaced. */
  lacksSecrets = false
  onChange: (text: string) => void = () => undefined
  beforeSet: () => void = () => undefined
  readonly #onUpdated: () => void

  /** @param onMoved called after each change, also at a replica */
  constructor(onMoved: () => void) {
    this.#onUpdated = onMoved
  }

  /** The position from which to fetch the next catalogue page. It has the epoch, so that divergence is detected. */
  get fetchFrom(): CataloguePosition {
    return this.lacksSecrets ? { ...this.log.position, revision: 0 } : this.log.position
  }

  /**
   * Adds a page of entries, if it continues this copy (`EntryLog.addPage`).
   * @throws MqError notSupported below the feature level
   */
  addPage(page: CataloguePage): void {
    if (!this.log.canApply(page)) return
    this.beforeSet()
    this.onChange(JSON.stringify(page))
    this.#addPage(page)
    this.#onUpdated()
  }

  /** Leaves the catalogue. The other tables stay as they are. */
  clear(): void {
    this.addPage({ after: 0, entries: [], position: EMPTY_POSITION })
  }

  setApplied(applied: number): void {
    this.applied = applied
    this.onChange(JSON.stringify({ applied }))
    this.#onUpdated()
  }

  endRestore(): void {
    this.isRestored = false
    this.onChange(JSON.stringify({ isRestored: false }))
    this.#onUpdated()
  }

  replay(text: string): void {
    const fields = new JsonFields(JSON.parse(text), this.fileName)
    if (fields.has('applied')) this.applied = fields.integer('applied')
    else if (fields.has('isRestored')) this.isRestored = fields.flag('isRestored')
    else this.#addPage(readPage(fields))
    this.#onUpdated()
  }

  *prepare(content: Buffer): Steps<() => void> {
    const fields = yield* JsonFields.ofFileInSteps(content, this.fileName)
    const [log, applied] = [new EntryLog(), fields.integer('applied')]
    yield* fields.objectsInSteps('entries', (entry) => log.add(readEntry(entry)))
    log.position = readPosition(fields.object('position'))
    const isRestored = fields.flag('isRestored', false)
    const lacksSecrets = fields.flag('lacksSecrets', false)
    return () => {
      this.lacksSecrets = lacksSecrets
      this.isRestored = isRestored
      this.isUnused = false
      this.log = log
      this.applied = applied
      this.#onUpdated()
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
    return this.log.position.revision > 0 ? { applied: 0, position: EMPTY_POSITION } : undefined
  }

  #addPage(page: CataloguePage): void {
    this.isUnused = false
    if (page.after === 0) {
      this.log = new EntryLog()
      this.applied = 0
      this.lacksSecrets = false
      this.isRestored = false
    }
    this.log.applyPage(page)
  }
}
