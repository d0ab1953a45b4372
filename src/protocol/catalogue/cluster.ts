import { MqError } from '../../base/errors.ts'
import { RELEASE } from '../../base/release.ts'
import type { CataloguePage, EntryKind } from './entry.ts'
import { valueIn } from './entry-log.ts'

export type ClusterEntry = {
  readonly id: string
  /** The broker group whose leader decides catalogue changes. Writing another name hands that role over. */
  readonly keeper: string
  /** The feature level that a broker needs to follow the catalogue. A group with RocketMQ slaves has a lower level. */
  readonly level: number
  /** The broker group that served Kafka and similar protocols before all groups did. Default: `keeper`. */
  readonly first?: string | undefined
}

/** From this feature level of the catalogue, all broker groups serve every protocol. Below it, only one serves some. */
export const SPANNING_LEVEL = 8

/** From this feature level of the catalogue, its users can have roles, and policies for queues and MQTT. */
export const ROLES_LEVEL = 12

/** Returns the catalogue's level for groups of a level. Levels that do not change it must not exclude older versions. */
export function catalogueLevelFor(groupLevel: number): number {
  return groupLevel >= ROLES_LEVEL ? ROLES_LEVEL : Math.min(groupLevel, SPANNING_LEVEL)
}

/** Cluster-wide data of the catalogue. Has one entry, with the empty key. */
export const CLUSTER: EntryKind<ClusterEntry> = {
  name: 'cluster',
  read: (fields) => ({
    id: fields.text('id'),
    keeper: fields.text('keeper'),
    level: fields.integer('level'),
    ...(fields.has('first') && { first: fields.text('first') }),
  }),
}

/** @throws MqError notSupported if the catalogue page needs a higher feature level than this release has */
export function checkLevel({ entries }: Pick<CataloguePage, 'entries'>): void {
  const level =
    valueIn(
      CLUSTER,
      entries.findLast(({ kind }) => kind === CLUSTER.name),
    )?.level ?? 0
  if (level > RELEASE.level)
    throw new MqError(
      'notSupported',
      `the catalogue has feature level ${level}, and this program supports ${RELEASE.level}. Install a newer TernMQ`,
    )
}
