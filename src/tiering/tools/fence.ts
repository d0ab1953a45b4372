import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk, Random } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import { TIER_IDENTITY_FILE } from '../../broker/tables/tier/tier-state.ts'
import { writeManifest } from '../format/manifest-log.ts'
import {
  epochOf,
  type HistoryEntry,
  type LoadedManifest,
  type TierManifest,
} from '../format/tier-manifest.ts'
import { SavedTierIdentity } from '../owner/saved-tier-identity.ts'
import { writeDocument } from '../upload/object-writer.ts'
import { type ManifestSurvey, objectSizesIn, surveyManifests } from './survey.ts'

const ATTEMPTS_MAX = 100

interface FenceParts {
  readonly bucket: Bucket
  readonly random: Random
}

/**
 * Fences off the old owner by giving the bucket to a new store id. The old owner can publish nothing afterwards.
 * @param continued returns the content that stays valid. It is called again if the owner writes first
 * @throws MqError busy; BucketError
 */
export async function fenceOwner(
  parts: FenceParts,
  known: ManifestSurvey,
  continued: (survey: ManifestSurvey) => LoadedManifest | Promise<LoadedManifest>,
): Promise<LoadedManifest> {
  const { bucket, random } = parts
  let survey = known
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    survey = await surveyManifests(bucket, survey)
    const { history, manifest: last } = await continued(survey)
    // Take the highest epoch from the object keys: a lost manifest may have had a later one than any still readable.
    const keys = last === survey.manifest && !survey.fault ? [] : [...(await objectSizesIn(bucket)).keys()]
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

/** Uploads a list of history segments, and returns a manifest that refers to it. The manifest is not written yet. */
export async function withHistory(
  { bucket, random }: FenceParts,
  manifest: TierManifest,
  history: readonly HistoryEntry[],
): Promise<TierManifest> {
  return {
    ...manifest,
    history: await writeDocument(bucket, random, manifest.epoch, history),
  }
}

/** Writes the permission to claim the bucket into a store's `TierIdentity` file. */
export function writeTierIdentity(
  disk: Disk,
  rootDir: string,
  ids: { storeId: string; grant: string },
): void {
  const { folderId } = new SavedTierIdentity(disk, rootDir)
  TIER_IDENTITY_FILE.in(disk, rootDir).replaceSync({ folderId, ...ids, wasSlave: false })
}
