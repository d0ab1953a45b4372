import { MqError } from '../../base/errors.ts'
import {
  CATALOGUE_FEATURE,
  FIRST_VERSIONS,
  type FormatFeature,
  programOf,
  programsSince,
  type Release,
  ROCKETMQ_RELEASE,
  SHARE_GROUPS,
} from '../../base/release.ts'
import type { JsonFields } from '../json/json-fields.ts'

/** The format features that a broker group may store, and has stored. `format <= levelMin <= level`. */
export interface GroupFeatures {
  /** The feature level: the group may use the features up to it. */
  readonly level: number
  /** The higher feature level that applies to `TABLE_FEATURES`, if only RocketMQ slaves keep `level` low. */
  readonly tableLevel?: number
  /** The level that each replica must support. `ternmq cluster upgrade` and the first use of a feature raise it. */
  readonly levelMin: number
  /** The store's format version: the highest level among the used features, not counting `TABLE_FEATURES`. */
  readonly format: number
  /** The names of the used features, sorted. */
  readonly used: readonly string[]
}

/** The features of a broker group of RocketMQ, or of TernMQ before 0.12.0. */
export const FIRST_LEVEL: GroupFeatures = { level: 1, levelMin: 1, format: 1, used: [] }

/**
 * Features whose data is only in tables that RocketMQ slaves do not copy. Using them raises no feature level, so such
 * slaves can stay. An older TernMQ replica that does not know the feature is refused.
 */
export const TABLE_FEATURES: readonly FormatFeature[] = [CATALOGUE_FEATURE, SHARE_GROUPS]

export function isTableFeature(name: string): boolean {
  return TABLE_FEATURES.some((feature) => feature.name === name)
}

/** From this feature level on, `cleanFileForciblyEnable=auto` deletes no unexpired message to free disk space. */
export const NO_FORCED_CLEAN_LEVEL = 12

/** Whether a broker group keeps unexpired messages on a full disk by default. RocketMQ slaves do not affect this. */
export function keepsMessagesWhenFull({
  level,
  tableLevel = level,
}: Pick<GroupFeatures, 'level' | 'tableLevel'>): boolean {
  return tableLevel >= NO_FORCED_CLEAN_LEVEL
}

export function isRocketmq(release: Release | undefined): boolean {
  return release?.version === ROCKETMQ_RELEASE.version
}

/** Why a release is too old for a broker group's features, and what to do; undefined if it is not. */
export function unsupportedBy(release: Release, { levelMin, used }: GroupFeatures): string | undefined {
  if (release.level < levelMin)
    return `${programOf(release)} does not support feature level ${levelMin} of this group. Replace it with ${programsSince(FIRST_VERSIONS[levelMin])}`
  const missing = used.filter(
    (name) => !release.features.includes(name) && !(isRocketmq(release) && isTableFeature(name)),
  )
  if (missing.length === 0) return undefined
  return `${programOf(release)} does not support ${missing.join(', ')}, which this group uses. Replace it with a newer TernMQ`
}

/**
 * Reads the field `features` of a message between brokers.
 * @throws MqError badBody
 */
export function featuresIn(message: JsonFields): GroupFeatures | undefined {
  const fields = message.optionalObject('features')
  return fields && readGroupFeatures(fields)
}

/** @throws MqError badBody */
export function readGroupFeatures(fields: JsonFields): GroupFeatures {
  const format = fields.integer('format')
  const levelMin = fields.integer('levelMin', format)
  const level = fields.integer('level', levelMin)
  if (!(format >= 1 && format <= levelMin && levelMin <= level))
    throw new MqError(
      'badBody',
      `1 <= format <= levelMin <= level must hold, got ${format}, ${levelMin} and ${level}`,
    )
  const tableLevel = fields.integer('tableLevel', level)
  return { level, levelMin, format, used: fields.texts('used'), ...(tableLevel > level && { tableLevel }) }
}

/**
 * Reads the field `release` of a message between brokers.
 * @throws MqError badBody
 */
export function releaseIn(message: JsonFields): Release | undefined {
  const fields = message.optionalObject('release')
  if (!fields) return undefined
  return {
    version: fields.text('version'),
    level: fields.integer('level'),
    features: fields.texts('features'),
  }
}
