import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { FeatureLevel } from '../feature-level.ts'
import type { Segments } from '../segments/segments.ts'
import { checkStoreFormat } from '../store-format.ts'
import type { StoreSettings } from '../store-settings.ts'
import { REPLACED_FOLDER, setSegmentsAside } from './replaced-files.ts'

interface Store {
  readonly settings: StoreSettings
  readonly features: FeatureLevel
  readonly damage: LogDamage
  readonly segments: Segments
}

/**
 * Opens the segments, without those that depend on a part of the log that is cut off.
 * A replica that cannot tell which of them are valid sets all aside, and copies them again.
 * @throws MqError storeUnreadable without replicas; the disk's error
 */
export function* openingSegments(host: Host, { damage, features, segments, settings }: Store): Steps {
  const { disk, log } = host
  try {
    yield* segments.opening()
  } catch (error) {
    if (!(error instanceof MqError && error.kind === 'storeUnreadable' && damage.hasReplicas())) throw error
    const { rootDir } = settings
    const aside = REPLACED_FOLDER.pathIn(rootDir)
    log.error(
      { error: error.message, aside },
      'the list of segments is lost; copying them from other replicas',
    )
    damage.load()
    damage.lacksSorted = true
    damage.save()
    setSegmentsAside(disk, settings, REPLACED_FOLDER)
    yield* segments.opening()
  }
  const cutAt = settings.endsAt
  if (cutAt === undefined || (segments.isEmpty && segments.expiredEnd === undefined)) return
  // a commit checks the feature level
  features.open(checkStoreFormat(host, settings.rootDir), cutAt)
  segments.commitSync({ cutAt })
}
