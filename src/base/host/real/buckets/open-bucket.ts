import type { OpenBucket } from '../../../bucket.ts'
import { MqError } from '../../../errors.ts'
import type { Host } from '../../../host.ts'
import { hasDotSegment, parseBucketUrl } from '../../bucket-url.ts'
import { RealClock } from '../real-clock.ts'
import { RealRandom } from '../real-random.ts'
import { FolderBucket } from './folder-bucket.ts'
import { poolLanes } from './pool-lane.ts'
import { S3Account } from './s3-account.ts'
import { S3Bucket } from './s3-bucket.ts'
import type { EnvVariables } from './s3-packages.ts'

/**
 * Returns the factory of S3 and folder buckets.
 * @param variables the environment of the process
 * @param notify prints retry notices of a CLI command. If it is set, S3 requests are retried for minutes
 */
export function realBuckets(
  variables: EnvVariables,
  { clock, random }: Pick<Host, 'clock' | 'random'> = { clock: new RealClock(), random: new RealRandom() },
  notify?: (text: string) => void,
): OpenBucket {
  const lanes = poolLanes(clock, variables.UV_THREADPOOL_SIZE)
  const patience = notify && { notify }
  return (settings, folder = '') => {
    const place = parseBucketUrl(settings.url, 'the URL of the bucket')
    if (hasDotSegment(folder))
      throw new MqError('badSetting', `${folder} cannot be the name of a folder in a bucket`)
    if (place.scheme === 'file')
      return new FolderBucket({ root: place.path, folder, clock, random, ...lanes })
    const prefix = [place.prefix, ...folder.split('/')].map((name) => name && `${name}/`).join('')
    const account = new S3Account(settings, place.bucket, variables, clock)
    return new S3Bucket({ bucket: place.bucket, prefix, settings, account, clock, random, patience })
  }
}
