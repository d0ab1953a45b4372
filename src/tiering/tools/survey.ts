import type { Bucket } from '../../base/bucket.ts'
import {
  lastManifestNumberIn,
  ObjectFault,
  orFault,
  readHistory,
  readLatestManifest,
  readManifest,
} from '../format/manifest-log.ts'
import {
  type HistoryEntry,
  MANIFESTS_PREFIX,
  manifestNumberOf,
  OBJECTS_PREFIX,
  type TierManifest,
} from '../format/tier-manifest.ts'

/** The readable state of a broker name's manifests in the bucket, some of which may be damaged. */
export interface ManifestSurvey {
  /** The highest manifest number in the bucket; 0 if there is no manifest. */
  readonly number: number
  /** The newest intact manifest. */
  readonly manifest: TierManifest | undefined
  /** The history list of `manifest`. Undefined if the list is lost. */
  readonly history: readonly HistoryEntry[] | undefined
  /** What is wrong with the newest manifest or its history list. */
  readonly fault?: string
}

/** Sizes of objects by key. */
export type ObjectSizes = ReadonlyMap<string, number>

/**
 * Reads the newest intact manifest.
 * @param known an earlier result, which saves requests
 * @throws BucketError; MqError storeTooNew
 */
export async function surveyManifests(bucket: Bucket, known?: ManifestSurvey): Promise<ManifestSurvey> {
  const { fault, history, manifest } = known ?? {}
  const last = await orFault(
    readLatestManifest(bucket, manifest && history && !fault ? { manifest, history } : undefined),
  )
  if (last instanceof ObjectFault)
    return {
      number: await lastManifestNumberIn(bucket),
      ...(await newestIntactManifest(bucket)),
      fault: last.finding,
    }
  return { number: last?.manifest.number ?? 0, manifest: last?.manifest, history: last?.history }
}

async function newestIntactManifest(bucket: Bucket): Promise<Pick<ManifestSurvey, 'history' | 'manifest'>> {
  const numbers = (await bucket.list(MANIFESTS_PREFIX)).flatMap(({ key }) => manifestNumberOf(key) ?? [])
  for (const number of numbers.toReversed()) {
    const manifest = await orFault(readManifest(bucket, number))
    if (manifest instanceof ObjectFault) continue
    const history = await orFault(readHistory(bucket, manifest))
    return { manifest, history: history instanceof ObjectFault ? undefined : history }
  }
  return { manifest: undefined, history: undefined }
}

/** Lists the sizes of all objects. Call it after reading a manifest, so that the list has all its objects. */
export async function objectSizesIn(bucket: Bucket): Promise<ObjectSizes> {
  return new Map((await bucket.list(OBJECTS_PREFIX)).map(({ bytes, key }) => [key, bytes]))
}
