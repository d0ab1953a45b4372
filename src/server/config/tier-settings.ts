import type { BucketSettings } from '../../base/bucket.ts'
import { dynamic, flag, integer, text, type ValuesOf, word } from '../../base/setting.ts'

export const tierSettings = {
  tieredStoreUrl: text('', 'bucket or shared folder for old messages: s3://bucket/prefix or file:///folder'),
  tieredStoreFileReservedTime: dynamic(
    integer(
      72,
      { min: 0, max: 1_000_000, unit: 'h' },
      'time for which the bucket keeps the messages of topics without a retention, at least fileReservedTime',
    ),
  ),
  tieredStoreEndpoint: text(
    '',
    'URL of an S3 server. Default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or AWS',
  ),
  tieredStoreRegion: text('', 'region of the bucket. Default: AWS_REGION, AWS_DEFAULT_REGION, or us-east-1'),
  tieredStoreAddressing: word(
    'auto',
    ['auto', 'path', 'host'],
    'where requests name the bucket. auto: in the path if an endpoint is set',
  ),
  tieredStoreEncryption: text('', 'server-side encryption of new objects. Default: that of the bucket', {
    pattern: /^(AES256|aws:kms(:dsse)?)?$/,
    expected: 'AES256, aws:kms or aws:kms:dsse',
  }),
  tieredStoreKmsKeyId: text('', 'key for the encryption aws:kms'),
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
