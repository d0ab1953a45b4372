// The entry point of the tiered storage bundle, loaded only if tieredStoreUrl is set (scripts/bundle-parts.mjs).
import { realBuckets } from '../../base/host/real/buckets/open-bucket.ts'
import type { Host } from '../../base/host.ts'
import type { FeatureFactory } from '../../broker/broker.ts'
import { tierFeature } from '../../tiering/broker-tier.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { bucketSettingsOf } from '../config/tier-settings.ts'
import { fileCatalogueOf } from './catalogue.ts'

export function tierFeatureOf(host: Host, { modules, values }: LiveConfig): FeatureFactory {
  const open = host.openBucket ?? realBuckets(process.env)
  return tierFeature({
    open: (folder) => open(bucketSettingsOf(values), folder),
    catalogue: fileCatalogueOf(modules),
    settings: {
      intervalMs: values.tieredStoreUploadIntervalMs,
      deleteDelayMs: values.tieredStoreDeleteDelayMs,
      runsMax: values.tieredStoreIndexEntries,
      isSingleWriter: values.tieredStoreSingleWriter,
    },
  })
}
