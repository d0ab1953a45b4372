import type { JsonFields } from '../json/json-fields.ts'
import { type CataloguePosition, readPosition } from './entry.ts'

/** NameServer namespace of the clusters that have a catalogue. Key: cluster name; value: cluster id. */
export const CATALOGUE_NAMESPACE = 'TERNMQ_CATALOGUE'

/** Start of each error with which a broker refuses requests until it has caught up with the catalogue. */
export const WAITS_FOR_CATALOGUE = 'this broker waits for the catalogue'

/** Start of the problem text of a leader that can reach another group's leader only through a follower. */
export const CANNOT_REACH_TEXT = 'cannot reach'

export const NAMESRV_WAITING_TEXT = 'this NameServer waits for the users of the catalogue'

/** What one broker reports about itself, in or outside a catalogue. Unknown texts are empty. */
export type CatalogueStatus = {
  readonly clusterName: string
  readonly group: string
  readonly address: string
  readonly machine: string
  readonly zone: string
  readonly isLeader: boolean
  /** `host:port` of the leader of this broker's group. */
  readonly leader: string
  readonly isJoined: boolean
  /** Whether the broker may serve clients. */
  readonly isCleared: boolean
  /** The keeper group according to this broker's catalogue copy, or else its setting catalogueGroup. */
  readonly keeper: string
  readonly position: CataloguePosition
  readonly applied: number
  /** Why the broker waits for the catalogue, or does not follow it. */
  readonly problem: string
  /** Proves, with the cluster's secret, that `address` belongs to this broker group. */
  readonly proof?: string | undefined
}

export function readStatus(fields: JsonFields): CatalogueStatus {
  return {
    clusterName: fields.text('clusterName'),
    group: fields.text('group'),
    address: fields.text('address'),
    machine: fields.text('machine'),
    zone: fields.text('zone'),
    isLeader: fields.flag('isLeader'),
    leader: fields.text('leader'),
    isJoined: fields.flag('isJoined'),
    isCleared: fields.flag('isCleared'),
    keeper: fields.text('keeper'),
    position: readPosition(fields.object('position')),
    applied: fields.integer('applied'),
    problem: fields.text('problem'),
    proof: fields.optionalText('proof'),
  }
}
