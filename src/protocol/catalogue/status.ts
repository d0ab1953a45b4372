import type { JsonFields } from '../json/json-fields.ts'
import { type Position, readPosition } from './entry.ts'

/** NameServer namespace of the clusters that have a catalogue. Key: cluster name; value: cluster id. */
export const CATALOGUE_NAMESPACE = 'TERNMQ_CATALOGUE'

/** Begins each refusal of a broker that has not caught up. */
export const WAITS_FOR_CATALOGUE = 'this broker waits for the catalogue'

/** Begins the problem of a leader whose calls to another one go through a follower. */
export const NO_LINK = 'cannot reach'

export const NAMESRV_WAITS = 'this NameServer waits for the users of the catalogue'

/** What one broker reports about itself, in or outside a catalogue. Unknown texts are empty. */
export type CatalogueStatus = {
  readonly clusterName: string
  readonly group: string
  readonly address: string
  readonly machine: string
  readonly zone: string
  readonly isLeader: boolean
  /** `host:port` of its group's leader. */
  readonly leader: string
  readonly isJoined: boolean
  /** Whether it serves clients. */
  readonly isCleared: boolean
  /** According to its copy. Without one, its setting catalogueGroup. */
  readonly keeper: string
  readonly position: Position
  readonly applied: number
  /** Why it waits, or does not follow. */
  readonly problem: string
  /** See `PeerTrust.proofFor`. */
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
