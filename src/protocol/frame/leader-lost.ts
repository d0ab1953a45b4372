/**
 * Remark of SYSTEM_ERROR from a member of a Raft group that had passed the request on. Clients repeat a send
 * after this code, as they do when DLedger has no majority.
 */
export const LEADER_LOST = 'the connection to the leader was lost, so the result of this request is unknown'
