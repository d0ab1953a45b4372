import type { Refusal } from '../../jms/model/refusal.ts'

/** A delivery of the client. */
export interface Receipt {
  readonly link: { settle(first: Receipt, lastId: number, refusal: Refusal | undefined): void }
  readonly id: number
  isSettled: boolean
  transactionId: number | undefined
}

/** A function sends any other reply. All replies keep their order, so a client can reuse a handle at once. */
export type Token = Receipt | ((refusal: Refusal | undefined) => void)

/** Consecutive deliveries of a link get one disposition. */
export function answerAll(tokens: readonly Token[], refusal: Refusal | undefined): void {
  for (let at = 0; at < tokens.length; ) {
    const first = tokens[at++] as Token
    if (typeof first === 'function') first(refusal)
    else {
      let lastId = first.id
      for (; at < tokens.length && follows(tokens[at] as Token, first, lastId); at++) lastId++
      first.link.settle(first, lastId, refusal)
    }
  }
}

function follows(token: Token, { isSettled, link, transactionId }: Receipt, lastId: number): boolean {
  return (
    typeof token === 'object' &&
    token.id === lastId + 1 &&
    token.link === link &&
    token.isSettled === isSettled &&
    token.transactionId === transactionId
  )
}
