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
 * Opens the segments, except those that depend on a truncated part of the log. A replica that cannot tell which are
 * valid moves all aside, and copies them again.
 * @returns whether the manifest must be rebuilt after the recovery (`salvagingSegments`)
 * @throws MqError storeUnreadable without replicas; the disk's error
 */
export function* openingSegments(
  host: Host,
  { damage, features, segments, settings }: Store,
): Steps<boolean> {
  const { disk, log } = host
  const cutAt = settings.endsAt
  // A pending truncation also means a replica, because a store opened only for that is not told of its replicas.
  const isReplica = damage.hasReplicas() || (cutAt !== undefined && !settings.isRebuild)
  try {
    yield* segments.opening()
    if (!isReplica) refuseMissing(segments)
  } catch (error) {
    if (!(error instanceof MqError && error.kind === 'storeUnreadable')) throw error
    if (!isReplica && settings.acceptsHole) return true
    if (!isReplica) throw error
    const { rootDir } = settings
    const aside = REPLACED_FOLDER.pathIn(rootDir)
    log.error(
      { error: error.message, aside },
      'the list of segments is lost; copying them from other replicas',
    )
    damage.load()
    damage.sorted.isIncomplete = true
    damage.save()
    setSegmentsAside(disk, settings, REPLACED_FOLDER)
    yield* segments.opening()
  }
  if (cutAt === undefined || (segments.isEmpty && segments.expiredEnd === undefined)) return false
  // Load the feature level first, because a segment commit checks it.
  features.open(checkStoreFormat(host, settings.rootDir), cutAt)
  segments.commitSync({ cutAt })
  return false
}

/** Throws if a segment is missing: its disk may only be unmounted, and consumers would skip its messages for good. */
function refuseMissing(segments: Segments): void {
  const [missing] = segments.missingPaths()
  if (missing)
    throw new MqError(
      'storeUnreadable',
      `${missing} is missing; restore it, or start without it with --accept-hole`,
    )
}
