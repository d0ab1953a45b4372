import type { OpenBucket } from '../../../bucket.ts'
import { MqError } from '../../../errors.ts'

/** @param _variables the environment of the process */
export function realBuckets(_variables: Readonly<Record<string, string | undefined>>): OpenBucket {
  return ({ url }) => {
    throw new MqError('badSetting', `${url} has no supported scheme`)
  }
}
