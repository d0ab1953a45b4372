import { backupPathOf } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Disk, Host } from '../base/host.ts'
import { FIRST_VERSIONS, programsSince, RELEASE } from '../base/release.ts'
import { jsonLine } from '../base/saved-state.ts'
import { StateFile } from '../base/store-file.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import {
  type GroupFeatures,
  readGroupFeatures,
  TABLE_FEATURES,
  unsupportedBy,
} from '../protocol/model/group-features.ts'

/**
 * The format of a store, and the feature level of its group. TernMQ 0.2.0 reads `format` and `neededVersion`, and
 * never rewrites the file. So the other fields survive a rollback. If a table feature raises `format` above that of the
 * group, these fields are in the object `group`: older programs require levels of at least `format`.
 */
interface Format {
  readonly format: number
  readonly features: GroupFeatures
  readonly neededVersion: string | undefined
}

export const FORMAT_FILE = new StateFile<Format>('ternmq/format.json', {
  about:
    'format of the store, the version that it requires, and the [feature level](../decisions/0027-feature-levels.md) of its group',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'restoredFirst',
  codec: { encode, decode },
})

/**
 * Reads the format file, and refuses a store that this program would misread.
 * @returns undefined without the file: RocketMQ and TernMQ 0.1.0 do not write it
 * @throws MqError storeTooNew, storeUnreadable
 */
export function checkStoreFormat(
  { disk, release = RELEASE }: Pick<Host, 'disk' | 'release'>,
  rootDir: string,
): GroupFeatures | undefined {
  const noted = FORMAT_FILE.in(disk, rootDir).read()
  if (!noted) return undefined
  const { features, format, neededVersion } = noted
  if (format > release.level)
    throw new MqError(
      'storeTooNew',
      `the store in ${rootDir} has format ${format}, which needs ${programsSince(neededVersion)}`,
    )
  const reason = unsupportedBy(release, features)
  if (reason !== undefined) throw new MqError('storeTooNew', `cannot open the store in ${rootDir}: ${reason}`)
  return features
}

/**
 * Writes the format file durably.
 * @throws the disk's error
 */
export function writeStoreFormat(disk: Disk, rootDir: string, features: GroupFeatures): void {
  const file = FORMAT_FILE.in(disk, rootDir)
  const format = TABLE_FEATURES.filter(({ name }) => features.used.includes(name)).reduce(
    (highest, { level }) => Math.max(highest, level),
    features.format,
  )
  const content = { format, features, neededVersion: FIRST_VERSIONS[Math.max(format, features.levelMin)] }
  file.replaceSync(content)
  // Replace the backup too, or an older release could fall back to it and open a store that it cannot read.
  if (disk.statSync(backupPathOf(file.path))) file.replaceSync(content, true)
}

function encode({ features, format, neededVersion }: Format): Buffer {
  return jsonLine({ format, neededVersion, ...(format > features.format ? { group: features } : features) })
}

function decode(content: Buffer): Format {
  // Trim the text, because an editor may have added a byte order mark.
  const text = content.toString().trim()
  const { format, neededVersion } = Object(JSON.parse(text)) as Readonly<Record<string, unknown>>
  if (typeof format !== 'number' || !Number.isSafeInteger(format) || format < 1)
    throw new Error('format must be a whole number of at least 1')
  const fields = JsonFields.ofBody(Buffer.from(text), 'format of the store')
  const features = readGroupFeatures(fields.optionalObject('group') ?? fields)
  return { format, features, neededVersion: isVersion(neededVersion) ? neededVersion : undefined }
}

function isVersion(value: unknown): value is string {
  return typeof value === 'string' && /^\d{1,9}(\.\d{1,9}){2}(-[\w.]{1,40})?$/.test(value)
}
