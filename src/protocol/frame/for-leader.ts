import { RequestCode } from './request-code.ts'

/**
 * Field with which a broker that cannot reach a leader asks a Raft follower to relay a request. The follower adds no
 * rights: the leader checks the signature and the address of the sender. Releases before 0.13.0 ignore the field.
 */
export const FOR_LEADER = 'forLeader'

/** Requests that a Raft follower relays to its leader only if they have the field `FOR_LEADER`. Others need none. */
export const RELAYED_ON_DEMAND: ReadonlySet<number> = new Set([
  RequestCode.TERN_GET_CATALOGUE_STATUS,
  RequestCode.TERN_PROBE_CATALOGUE,
  RequestCode.TERN_CALL_GROUP,
  RequestCode.TERN_RELAY_CLIENT,
])
