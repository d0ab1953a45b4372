import { MqError } from '../../base/errors.ts'
import { RELEASE } from '../../base/release.ts'
import type { Kind, Page } from './entry.ts'
import { valueIn } from './entry-log.ts'

export type ClusterEntry = {
  readonly id: string
  /** The group whose leader decides changes. Writing another name hands the catalogue over. */
  readonly keeper: string
  /** The feature level that a program needs to follow the entries. A group with RocketMQ slaves has a lower one. */
  readonly level: number
  /** The group whose clients keep their cluster when a protocol begins to span the groups. Default: the keeper. */
  readonly first?: string | undefined
}

/** From this `ClusterEntry.level`, all groups serve the protocols that only the first had. */
export const SPANNING_LEVEL = 8

/** Has one entry, with the empty key. */
export const CLUSTER: Kind<ClusterEntry> = {
  name: 'cluster',
  read: (fields) => ({
    id: fields.text('id'),
    keeper: fields.text('keeper'),
    level: fields.integer('level'),
    ...(fields.has('first') && { first: fields.text('first') }),
  }),
}

/** @throws MqError notSupported if the page names a level above that of this program */
export function checkLevel({ entries }: Pick<Page, 'entries'>): void {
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
