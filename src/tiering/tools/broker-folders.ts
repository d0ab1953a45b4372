import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { type ManifestSurvey, surveyManifests } from './survey.ts'

/** Opens a broker group's folder in the bucket, or the bucket's root for ''. The caller closes it. */
export type OpenFolder = (folder: string) => Bucket

export interface BrokerFolder {
  readonly name: string
  readonly bucket: Bucket
  readonly survey: ManifestSurvey
}

/**
 * Finds the bucket folders of brokers.
 * @param names broker names, or the base names of sharded brokers. Empty for all
 * @throws MqError notFound; BucketError
 */
export async function findFolders(open: OpenFolder, names: readonly string[]): Promise<BrokerFolder[]> {
  const top = open('')
  const all = (await top.folders()).sort()
  const found = new Map<string, BrokerFolder>()
  for (const wanted of names.length > 0 ? names : [undefined]) {
    const folders = await foldersOf(open, all, wanted)
    if (folders.length === 0)
      throw new MqError(
        'notFound',
        `${top.url} has no manifest of ${wanted ?? 'any broker'}. Its folders: ${firstFew(all).join(', ') || 'none'}. Check tieredStoreUrl and --broker-name`,
      )
    for (const folder of folders) found.set(folder.name, folder)
  }
  return [...found.values()]
}

async function foldersOf(
  open: OpenFolder,
  all: readonly string[],
  wanted: string | undefined,
): Promise<BrokerFolder[]> {
  const exact = all.filter((name) => name === (wanted ?? name))
  const found: BrokerFolder[] = []
  for (const name of exact.length > 0 ? exact : all.filter((each) => withoutShardSuffix(each) === wanted)) {
    const bucket = open(name)
    const folder = { name, bucket, survey: await surveyManifests(bucket) }
    if (folder.survey.number > 0 && (exact.length > 0 || isShard(folder))) found.push(folder)
  }
  return found
}

/** Whether the folders belong to one broker, or to the shards of one broker name. */
export function isOneMachine(folders: readonly BrokerFolder[]): boolean {
  return (
    folders.length === 1 ||
    (folders.every(isShard) && new Set(folders.map(({ name }) => withoutShardSuffix(name))).size === 1)
  )
}

/**
 * Returns the subfolder of a restore's target into which a store goes, such as `shard-1/replica-0`.
 * @param target may itself be the folder of a shard or member
 */
export function restoreSubdirFor(formerDir: string, target: string): string {
  const [was, is] = [parseStoreDir(formerDir), parseStoreDir(target)]
  if (is.isMember) return ''
  return [is.shard === undefined && was.shard, was.isMember && 'replica-0'].filter(Boolean).join('/')
}

function parseStoreDir(rootDir: string): { shard: string | undefined; isMember: boolean } {
  const [, shard, member] = /(?:[\\/](shard-\d+))?([\\/]replica-\d+)?[\\/]*$/.exec(`/${rootDir}`) ?? []
  return { shard, isMember: member !== undefined }
}

/** Whether a bucket folder belongs to a shard. True if it has no snapshot, so that a restore does not skip it. */
function isShard({ survey }: BrokerFolder): boolean {
  const snapshot = survey.manifest?.snapshot
  return !snapshot || parseStoreDir(snapshot.rootDir).shard !== undefined
}

function withoutShardSuffix(name: string): string {
  return name.replace(/-\d+$/, '')
}
