import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { type Survey, surveyOf } from './survey.ts'

/** Opens the folder of a broker name, or with an empty one the whole prefix. The caller closes all of them. */
export type OpenFolder = (folder: string) => Bucket

export interface BrokerFolder {
  readonly name: string
  readonly bucket: Bucket
  readonly survey: Survey
}

/**
 * @param names each is that of a broker, or else that of a machine with shards. Empty for all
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
  for (const name of exact.length > 0 ? exact : all.filter((each) => stemOf(each) === wanted)) {
    const bucket = open(name)
    const folder = { name, bucket, survey: await surveyOf(bucket) }
    if (folder.survey.number > 0 && (exact.length > 0 || isShard(folder))) found.push(folder)
  }
  return found
}

/** Whether these are one broker, or the shards of one broker name. */
export function isOneMachine(folders: readonly BrokerFolder[]): boolean {
  return (
    folders.length === 1 ||
    (folders.every(isShard) && new Set(folders.map(({ name }) => stemOf(name))).size === 1)
  )
}

/**
 * Where a store goes below the folder of a restore: see `SavedStore.dir`.
 * @param target may itself be the folder of a shard or member
 */
export function dirFor(formerDir: string, target: string): string {
  const [was, is] = [placeOf(formerDir), placeOf(target)]
  if (is.isMember) return ''
  return [is.shard === undefined && was.shard, was.isMember && 'replica-0'].filter(Boolean).join('/')
}

function placeOf(rootDir: string): { shard: string | undefined; isMember: boolean } {
  const [, shard, member] = /(?:[\\/](shard-\d+))?([\\/]replica-\d+)?[\\/]*$/.exec(`/${rootDir}`) ?? []
  return { shard, isMember: member !== undefined }
}

/** One without a snapshot counts, so that a restore does not leave it out in silence. */
function isShard({ survey }: BrokerFolder): boolean {
  const snapshot = survey.manifest?.snapshot
  return !snapshot || placeOf(snapshot.rootDir).shard !== undefined
}

function stemOf(name: string): string {
  return name.replace(/-\d+$/, '')
}
