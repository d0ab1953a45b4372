/**
 * Remark of SYSTEM_ERROR from a Raft member that relayed the request and lost the leader. Clients retry a send after
 * this code, as they do when DLedger has no majority.
 */
export const LEADER_LOST = 'the connection to the leader was lost, so the result of this request is unknown'
