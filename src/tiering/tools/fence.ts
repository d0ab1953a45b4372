import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk, Random } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import { SEAT_FILE } from '../../broker/tables/tier/tier-state.ts'
import { writeManifest } from '../format/manifest-log.ts'
import { epochOf, type HistoryEntry, type Published, type TierManifest } from '../format/tier-manifest.ts'
import { SavedSeat } from '../owner/seat.ts'
import { ObjectWriter } from '../upload/object-writer.ts'
import { type Survey, sizesIn, surveyOf } from './survey.ts'

const ATTEMPTS_MAX = 100

interface Parts {
  readonly bucket: Bucket
  readonly random: Random
}

/**
 * Gives the bucket to a new store id. The old owner can publish nothing afterwards.
 * @param continued returns what stays valid. It is called again if the owner writes first
 * @throws MqError busy; BucketError
 */
export async function fence(
  parts: Parts,
  known: Survey,
  continued: (survey: Survey) => Published | Promise<Published>,
): Promise<Published> {
  const { bucket, random } = parts
  let survey = known
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    survey = await surveyOf(bucket, survey)
    const { history, manifest: last } = await continued(survey)
    // a lost manifest may have had a later epoch, whose objects no sweep would delete
    const keys = last === survey.manifest && !survey.fault ? [] : [...(await sizesIn(bucket)).keys()]
    const next = {
      ...last,
      number: Math.max(last.number, survey.number) + 1,
      epoch: highestOf([last.epoch, ...keys.map((key) => epochOf(key) ?? 0)], 0) + 1,
      storeId: random.bytes(8).toString('hex'),
      formerIds: [...last.formerIds, last.storeId],
    }
    const manifest = history === survey.history ? next : await withHistory(parts, next, history)
    if (await writeManifest(bucket, manifest)) return { manifest, history }
  }
  throw new MqError(
    'busy',
    `a broker writes to ${bucket.url} without a pause: stop it, and run this command again`,
  )
}

/** Uploads another list for a manifest that is not written yet. */
export async function withHistory(
  { bucket, random }: Parts,
  manifest: TierManifest,
  history: readonly HistoryEntry[],
): Promise<TierManifest> {
  return { ...manifest, history: await new ObjectWriter(bucket, random, manifest.epoch).document(history) }
}

/** Lets the broker of a store claim the bucket. @param ids see `Seat` */
export function writeSeat(disk: Disk, rootDir: string, ids: { storeId: string; grant: string }): void {
  const { folderId } = new SavedSeat(disk, rootDir)
  SEAT_FILE.in(disk, rootDir).replaceSync({ folderId, ...ids, wasSlave: false })
}
