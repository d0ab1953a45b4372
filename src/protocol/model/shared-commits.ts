/** Of a branch that has voted, and of a coordinator whose branches may lack its commit. JSON escapes them in a text. */
const SIGNS = ['"isPrepared":true', '"isSettled":false']

/** Whether the body of a record in `PRODUCER_TRANSACTION_TOPIC` is a step of a commit that other groups take part in. */
export function isSharedCommit(body: Buffer): boolean {
  return SIGNS.some((sign) => body.includes(sign))
}
