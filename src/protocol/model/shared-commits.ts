/** JSON fragments that mark a prepared branch, or a coordinator whose commit is not settled. Strings escape them. */
const SHARED_COMMIT_MARKERS = ['"isPrepared":true', '"isSettled":false']

/** Whether a record in `PRODUCER_TRANSACTION_TOPIC` is a step of a commit that spans several broker groups. */
export function isSharedCommit(body: Buffer): boolean {
  return SHARED_COMMIT_MARKERS.some((sign) => body.includes(sign))
}
