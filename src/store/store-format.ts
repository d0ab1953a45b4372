import { backupOf, readNewest, replaceFileSync } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Disk, Host } from '../base/host.ts'
import { FIRST_VERSIONS, programsSince, RELEASE } from '../base/release.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import { type GroupFeatures, readGroupFeatures, unsupportedBy } from '../protocol/model/group-features.ts'

/**
 * Has the format of a store, and the feature level of its group. TernMQ 0.2.0 reads `format` and `neededVersion`, and
 * never rewrites the file. So the other fields survive a rollback.
 */
export const FORMAT_FILE = 'ternmq/format.json'

/**
 * Reads the format file, and refuses a store that this program would misread.
 * @returns undefined without the file: RocketMQ and TernMQ 0.1.0 do not write it
 * @throws MqError storeTooNew, storeUnreadable
 */
export function checkStoreFormat(
  { disk, release = RELEASE }: Pick<Host, 'disk' | 'release'>,
  rootDir: string,
): GroupFeatures | undefined {
  const noted = readNewest(disk, `${rootDir}/${FORMAT_FILE}`, decode)?.value
  if (!noted) return undefined
  const { features, neededVersion } = noted
  if (features.format > release.level)
    throw new MqError(
      'storeTooNew',
      `the store in ${rootDir} has format ${features.format}, which needs ${programsSince(neededVersion)}`,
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
  const path = `${rootDir}/${FORMAT_FILE}`
  const { format, ...levels } = features
  const content = Buffer.from(
    `${JSON.stringify({ format, neededVersion: FIRST_VERSIONS[format], ...levels })}\n`,
  )
  replaceFileSync(disk, path, content)
  // an older program would open the store with the old backup file if the new file were damaged
  if (disk.statSync(backupOf(path))) replaceFileSync(disk, path, content)
}

function decode(content: Buffer): { features: GroupFeatures; neededVersion: string | undefined } {
  // an editor may have added a byte order mark
  const text = content.toString().trim()
  const { format, neededVersion } = Object(JSON.parse(text)) as Readonly<Record<string, unknown>>
  if (typeof format !== 'number' || !Number.isSafeInteger(format) || format < 1)
    throw new Error('format must be a whole number of at least 1')
  const features = readGroupFeatures(JsonFields.ofBody(Buffer.from(text), 'format of the store'))
  return { features, neededVersion: isVersion(neededVersion) ? neededVersion : undefined }
}

function isVersion(value: unknown): value is string {
  return typeof value === 'string' && /^\d{1,9}(\.\d{1,9}){2}(-[\w.]{1,40})?$/.test(value)
}
