// The response to TERN_GET_LEADER_CHANGES.

import { JsonFields } from '../json/json-fields.ts'

/** A new master, or a new leader of a Raft group. */
export interface LeaderChange {
  readonly atMs: number
  /** The Raft term. Only in a Raft group. */
  readonly term?: number | undefined
  /** The new leader: its dLegerSelfId in a Raft group, otherwise its address. */
  readonly leader: string
  /** `host:port` for clients. */
  readonly address: string
  /** The previous master, if it is known. */
  readonly before?: string | undefined
}

export function encodeLeaderChanges(changes: readonly LeaderChange[]): Buffer {
  return Buffer.from(JSON.stringify({ changes }))
}

/** @throws MqError badBody */
export function decodeLeaderChanges(body: Buffer): LeaderChange[] {
  return JsonFields.ofBody(body, 'changes of leader').objects('changes', readLeaderChange)
}

/** @throws MqError badBody */
export function readLeaderChange(fields: JsonFields): LeaderChange {
  return {
    atMs: fields.integer('atMs'),
    term: fields.optionalInteger('term'),
    leader: fields.text('leader'),
    address: fields.text('address'),
    before: fields.optionalText('before'),
  }
}
