import type { Refusal } from '../../jms/model/refusal.ts'

/** A delivery that the client has sent to the broker. */
export interface IncomingDelivery {
  readonly link: { settle(first: IncomingDelivery, lastId: number, refusal: Refusal | undefined): void }
  readonly id: number
  isSettled: boolean
  transactionId: number | undefined
}

/** A pending reply: a delivery to settle, or a callback that runs after all earlier replies. */
export type ReplyToken = IncomingDelivery | ((refusal: Refusal | undefined) => void)

/** Sends the pending replies. Consecutive deliveries of a link share one disposition. */
export function answerAll(tokens: readonly ReplyToken[], refusal: Refusal | undefined): void {
  for (let at = 0; at < tokens.length; ) {
    const first = tokens[at++] as ReplyToken
    if (typeof first === 'function') first(refusal)
    else {
      let lastId = first.id
      for (; at < tokens.length && isNextInRange(tokens[at] as ReplyToken, first, lastId); at++) lastId++
      first.link.settle(first, lastId, refusal)
    }
  }
}

function isNextInRange(
  token: ReplyToken,
  { isSettled, link, transactionId }: IncomingDelivery,
  lastId: number,
): boolean {
  return (
    typeof token === 'object' &&
    token.id === lastId + 1 &&
    token.link === link &&
    token.isSettled === isSettled &&
    token.transactionId === transactionId
  )
}
