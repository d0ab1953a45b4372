import { MqError } from '../../base/errors.ts'
import { RELEASE } from '../../base/release.ts'
import type { CataloguePage, EntryKind } from './entry.ts'
import { valueIn } from './entry-log.ts'

export type ClusterEntry = {
  readonly id: string
  /** The broker group whose leader decides catalogue changes. Writing another name hands that role over. */
  readonly keeper: string
  /** The feature level that a program needs to follow the catalogue. A group with RocketMQ slaves has a lower one. */
  readonly level: number
  /** The broker group whose clients keep their cluster when a protocol expands to all groups. Default: `keeper`. */
  readonly first?: string | undefined
}

/** From this catalogue level, all broker groups serve the protocols that only the first group served before. */
export const SPANNING_LEVEL = 8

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

/** @throws MqError notSupported if the page names a level above that of this program */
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
