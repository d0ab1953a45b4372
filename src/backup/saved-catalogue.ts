import { backupOf, readFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'
import { replaceAloneSync } from '../base/lone-file.ts'
import { runToEnd } from '../base/steps.ts'
import { CatalogueTable } from '../broker/catalogue/catalogue-table.ts'
import { CRC_DIGITS, journalsIn, textsOf } from '../broker/metadata/journal-lines.ts'
import { isLineOf } from '../broker/metadata/metadata.ts'
import type { EntryLog } from '../protocol/catalogue/entry-log.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { JOURNAL_FOLDER } from '../store/files/store-layout.ts'
import { contentOf, type OpenFile } from './state-files.ts'

const { fileName, journalKind } = new CatalogueTable(() => undefined)
const TABLE_PATH = `config/${fileName}`

/** A store's copy of the catalogue. Undefined if it cannot be read. */
export function catalogueIn(files: readonly OpenFile[]): EntryLog | undefined {
  const own = files.filter(({ path }) => path === TABLE_PATH)
  const journals = files
    .filter(({ path }) => path.startsWith(JOURNAL_FOLDER.pattern))
    .sort((one, other) => (one.path < other.path ? -1 : 1))
  return tableOf(own.map(contentOf)[0], journals.map(contentOf))?.log
}

/** Makes the brokers of a restored store wait until they have found their cluster. Replicas copy the mark. */
export function markRestored(disk: Disk, rootDir: string): void {
  const [path, dir] = [`${rootDir}/${TABLE_PATH}`, JOURNAL_FOLDER.pathIn(rootDir)]
  const journals = journalsIn(disk, dir).flatMap((name) => readFile(disk, `${dir}/${name}`) ?? [])
  const saved = readFile(disk, path)
  const table = (saved && tableOf(saved, journals)) ?? tableOf(readFile(disk, backupOf(path)), journals)
  if (!table || table.log.position.revision === 0) return
  table.isRestored = true
  dropCatalogue(disk, rootDir)
  disk.mkdirSync(`${rootDir}/config`)
  replaceAloneSync(disk, path, fastJsonBytes(table.content()))
}

function tableOf(saved: Buffer | undefined, journals: readonly Buffer[]): CatalogueTable | undefined {
  const table = new CatalogueTable(() => undefined)
  const load = (content: Buffer): void => runToEnd(table.prepare(content))()
  const lines = journals.flatMap((journal) =>
    [...textsOf(journal)].filter((line) => isLineOf(journalKind, line)),
  )
  try {
    if (saved) load(saved)
    for (const line of lines)
      if (line.indexOf(journalKind) === 0) table.replay(line.toString('utf8', 1))
      else load(line.subarray(2))
    return table
  } catch (error) {
    // the backup reports the damage when it copies the file
    if (error instanceof MqError || error instanceof SyntaxError) return undefined
    throw error
  }
}

/** Takes the copy of the catalogue out of a restored store. The other tables keep what they have applied. */
export function dropCatalogue(disk: Disk, rootDir: string): void {
  for (const path of [TABLE_PATH, backupOf(TABLE_PATH)])
    if (disk.statSync(`${rootDir}/${path}`)) disk.unlinkSync(`${rootDir}/${path}`)
  const dir = JOURNAL_FOLDER.pathIn(rootDir)
  for (const name of journalsIn(disk, dir)) {
    const content = readFile(disk, `${dir}/${name}`) ?? Buffer.alloc(0)
    const kept: Buffer[] = []
    let at = 0
    for (const text of textsOf(content)) {
      const end = at + CRC_DIGITS + text.length + 2
      if (!isLineOf(journalKind, text)) kept.push(content.subarray(at, end))
      at = end
    }
    replaceAloneSync(disk, `${dir}/${name}`, Buffer.concat(kept))
  }
}
