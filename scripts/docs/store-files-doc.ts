import { STATE_DIRS } from '#ternmq/base/file-catalogue.ts'
import type {
  BackupPolicy,
  DamageDetection,
  LogRemoval,
  Protection,
  RepairSource,
  StoreFile,
} from '#ternmq/base/store-file.ts'
import { TABLE_PROTECTION } from '#ternmq/broker/tables/metadata/table-files.ts'
import { modules } from '#ternmq/server/modules.ts'
import { fileCatalogueOf } from '#ternmq/server/system/catalogue.ts'
import { declaredTables } from '#ternmq/server/test-kit/declared-tables.ts'

const IN_BACKUP: Record<BackupPolicy, string> = {
  copied: 'yes',
  restoredFirst: 'yes',
  log: 'yes',
  leftOut: 'no',
}
const REMOVED: Record<LogRemoval, string> = { truncation: 'truncation, reset', logReset: 'reset' }
const DETECTED: Record<DamageDetection, string> = {
  checksums: 'checksums',
  twin: 'its twin',
  log: 'the log',
  nothing: 'not checked',
}
const REPAIRED: Record<RepairSource, string> = {
  replica: 'a replica',
  log: 'the log',
  twin: 'its twin',
  scratch: 'created again',
  nowhere: 'not repaired',
}

/** The text of docs/reference/store-files.md. */
export function storeFilesDoc(): string {
  const tables = declaredTables().map(({ about, fileName, isOwn }) => {
    if (!about) throw new Error(`the table ${fileName} has no description: add \`about\``)
    return `| \`config/${fileName}\` | ${about} | ${cellsOf(TABLE_PROTECTION)} | ${isOwn ? 'no' : 'yes'} |`
  })
  return [
    '# Store files',
    '',
    'The files that TernMQ writes in `storePathRootDir`. [Storage formats](../protocol/storage.md) describes those that RocketMQ has too. `NAME.bak` is the previous version of a file, and shares its fate. `NAME.tmp` and `NAME.part` are being written, and are in no backup. Neither are `NAME.twin` and `NAME.rejected`: see [twins](../operations/reliability.md#damaged-tables-and-other-files). Generated from the declarations in `src/` by `npm run docs`.',
    '',
    '## Files and folders',
    '',
    'A replica whose log differs from that of its master removes the end of the log (truncation), or the whole log (reset). The last column is about copies of the files themselves: tables, users and settings reach replicas as changes.',
    '',
    '| path | content | damage is found by | repaired from | in backups | removed by | copied to Raft followers |',
    '|---|---|---|---|---|---|---|',
    ...fileCatalogueOf(modules).all.map(rowOf).sort(),
    '',
    `Unknown files in ${STATE_DIRS.map((dir) => `\`${dir}/\``).join(', ')} are in backups, and are neither removed nor copied. A file in a folder of the table shares the fate of that folder.`,
    '',
    '## Tables',
    '',
    'All tables are in backups. Some have no file before their first entry.',
    '',
    '| path | content | damage is found by | repaired from | replicated |',
    '|---|---|---|---|---|',
    ...tables.sort(),
    '',
  ].join('\n')
}

function cellsOf({ detectedBy, repairedFrom }: Protection): string {
  return `${DETECTED[detectedBy]} | ${REPAIRED[repairedFrom]}`
}

function rowOf({ pattern, rules }: StoreFile): string {
  const { about, backup = 'copied', removedBy, toFollowers } = rules
  const atReplicas =
    backup === 'log' ? ['reset', 'yes'] : [removedBy ? REMOVED[removedBy] : '', toFollowers ? 'yes' : '']
  return `| ${[`\`${pattern}\``, about, cellsOf(rules), IN_BACKUP[backup], ...atReplicas].join(' | ')} |`
}
