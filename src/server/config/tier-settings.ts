import { resolve, sep } from 'node:path'
import type { BucketSettings } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import { endpointUrlOf, parseBucketUrl } from '../../base/host/bucket-url.ts'
import { dynamic, flag, integer, type Setting, text, type ValuesOf, word } from '../../base/setting.ts'

/** Defines a URL setting. Its errors do not quote the value, which may contain a password. */
function urlSetting(about: string, check: (given: string, name: string) => unknown): Setting<string> {
  const parse = (name: string, given: string): string => {
    if (given !== '') check(given, name)
    return given.replace(/^\w+:/, (scheme) => scheme.toLowerCase())
  }
  return { ...text('', about), bounds: 'URL', parse }
}

export const tierSettings = {
  tieredStoreUrl: urlSetting(
    'bucket or shared folder for old messages: s3://bucket/prefix or file:///folder',
    parseBucketUrl,
  ),
  tieredStoreFileReservedTime: dynamic(
    integer(
      72,
      { min: 0, max: 1_000_000, unit: 'h' },
      'time for which the bucket keeps the messages of topics without a retention, at least fileReservedTime',
    ),
  ),
  tieredStoreEndpoint: urlSetting(
    'URL of an S3 server. Default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or AWS',
    endpointUrlOf,
  ),
  tieredStoreRegion: text('', 'region of the bucket. Default: AWS_REGION, AWS_DEFAULT_REGION, or us-east-1', {
    pattern: /^[\w-]*$/,
    expected: 'a name such as eu-west-1',
  }),
  tieredStoreAddressing: word(
    'auto',
    ['auto', 'path', 'host'],
    'where requests name the bucket. auto: in the path if an endpoint is set',
  ),
  tieredStoreEncryption: text('', 'server-side encryption of new objects. Default: that of the bucket', {
    pattern: /^(AES256|aws:kms(:dsse)?)?$/,
    expected: 'AES256, aws:kms or aws:kms:dsse',
  }),
  tieredStoreKmsKeyId: text('', 'KMS key for new objects. It makes aws:kms the default encryption', {
    pattern: /^[!-~]*$/,
    expected: 'the id, alias or ARN of a key',
  }),
  tieredStoreUploadIntervalMs: integer(
    10_000,
    { min: 100, max: 600_000, unit: 'ms' },
    'interval in which new messages and tables are uploaded',
  ),
  tieredStoreDeleteDelayMs: integer(
    3_600_000,
    { min: 1000, max: 6 * 3_600_000, unit: 'ms' },
    'time for which an object stays after its last use',
  ),
  tieredStoreIndexEntries: integer(
    100_000,
    { min: 0, max: 10_000_000 },
    'entries in memory, one per queue and segment, above which older ones move into indexes in the bucket',
  ),
  tieredStoreSingleWriter: flag(
    false,
    'accept a server that ignores conditional writes, because only one broker can ever write there',
  ),
}

/** @throws MqError badSetting */
export function checkTierSettings(
  values: ValuesOf<typeof tierSettings> & { readonly storePathRootDir: string },
): void {
  const { tieredStoreUrl, tieredStoreEncryption, tieredStoreKmsKeyId, storePathRootDir } = values
  if (tieredStoreKmsKeyId && tieredStoreEncryption === 'AES256')
    throw new MqError('badSetting', 'tieredStoreKmsKeyId requires tieredStoreEncryption=aws:kms, got AES256')
  const place = tieredStoreUrl ? parseBucketUrl(tieredStoreUrl, 'tieredStoreUrl') : undefined
  if (place?.scheme !== 'file') return
  if (tieredStoreEncryption || tieredStoreKmsKeyId)
    throw new MqError(
      'badSetting',
      'tieredStoreEncryption and tieredStoreKmsKeyId require an s3:// URL. TernMQ does not encrypt a folder',
    )
  if ((place.path + sep).startsWith(resolve(storePathRootDir) + sep))
    throw new MqError(
      'badSetting',
      `tieredStoreUrl is inside the store ${storePathRootDir}, and would be lost with it. Use a folder on another disk`,
    )
}

export function bucketSettingsOf(values: ValuesOf<typeof tierSettings>): BucketSettings {
  return {
    url: values.tieredStoreUrl,
    endpoint: values.tieredStoreEndpoint,
    region: values.tieredStoreRegion,
    addressing: values.tieredStoreAddressing,
    encryption: values.tieredStoreEncryption,
    kmsKeyId: values.tieredStoreKmsKeyId,
  }
}
