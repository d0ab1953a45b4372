import type { Bucket } from '../../base/bucket.ts'
import {
  lastNumberIn,
  ObjectFault,
  orFault,
  readHistory,
  readManifest,
  readPublished,
} from '../format/manifest-log.ts'
import {
  type HistoryEntry,
  MANIFESTS,
  numberOf,
  OBJECTS,
  type TierManifest,
} from '../format/tier-manifest.ts'

/** What can be read of the manifests of a broker name. */
export interface Survey {
  /** The highest number in the bucket; 0 without manifests. */
  readonly number: number
  /** The newest intact one. */
  readonly manifest: TierManifest | undefined
  /** Of that manifest. Undefined if the list is lost. */
  readonly history: readonly HistoryEntry[] | undefined
  /** What is wrong with the last manifest or its list. */
  readonly fault?: string
}

/** Sizes of objects by key. */
export type Sizes = ReadonlyMap<string, number>

/**
 * @param known an earlier result, which saves requests
 * @throws BucketError; MqError storeTooNew
 */
export async function surveyOf(bucket: Bucket, known?: Survey): Promise<Survey> {
  const { fault, history, manifest } = known ?? {}
  const last = await orFault(
    readPublished(bucket, manifest && history && !fault ? { manifest, history } : undefined),
  )
  if (last instanceof ObjectFault)
    return { number: await lastNumberIn(bucket), ...(await newestIntact(bucket)), fault: last.finding }
  return { number: last?.manifest.number ?? 0, manifest: last?.manifest, history: last?.history }
}

async function newestIntact(bucket: Bucket): Promise<Pick<Survey, 'history' | 'manifest'>> {
  const numbers = (await bucket.list(MANIFESTS)).flatMap(({ key }) => numberOf(key) ?? [])
  for (const number of numbers.toReversed()) {
    const manifest = await orFault(readManifest(bucket, number))
    if (manifest instanceof ObjectFault) continue
    const history = await orFault(readHistory(bucket, manifest))
    return { manifest, history: history instanceof ObjectFault ? undefined : history }
  }
  return { manifest: undefined, history: undefined }
}

/** Call it after the manifest is read. Then it has all objects of that one. */
export async function sizesIn(bucket: Bucket): Promise<Sizes> {
  return new Map((await bucket.list(OBJECTS)).map(({ bytes, key }) => [key, bytes]))
}
