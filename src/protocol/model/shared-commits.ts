/** JSON fragments that show an unfinished commit across broker groups. They cannot occur unescaped in a string. */
const SHARED_COMMIT_MARKERS = ['"isPrepared":true', '"isSettled":false']

/** Whether a record in `PRODUCER_TRANSACTION_TOPIC` is a step of a commit that spans several broker groups. */
export function isSharedCommit(body: Buffer): boolean {
  return SHARED_COMMIT_MARKERS.some((sign) => body.includes(sign))
}
