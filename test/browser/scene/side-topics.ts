// The topics of the shop besides the orders. Each has one problem.
import { Reject } from '#ternmq/client/index.ts'
import { type Shop, sendRange } from './shop.ts'
import { auditEntry, click, email, payment } from './shop-messages.ts'

const HOUR_MS = 3_600_000

/**
 * `ledger` has 25 dead letters, and its member is repaired. Two transactions are pending.
 * @returns the number of messages that the member has handled since then
 */
export async function addPayments(shop: Shop): Promise<() => number> {
  const topic = 'payments'
  await sendRange(await shop.producer('payment-gateway'), [9000, 9200], payment)
  let isRepaired = false
  let consumed = 0
  const ledger = await shop.member('ledger-1', { group: 'ledger', topic }, ({ properties }) => {
    if (isRepaired) consumed++
    else if (properties.get('currency') === 'CHF') throw new Reject('no exchange rate for CHF')
  })
  await shop.untilConsumed(topic, 'ledger', [ledger])
  isRepaired = true

  const client = await shop.connect('refunds-1')
  const refunds = client.transactionProducer({ group: 'refunds', timeoutMs: 30_000, check: () => 'unknown' })
  for (const number of [9200, 9201]) await refunds.send(payment(number), () => 'unknown')
  return () => consumed
}

/** `warehouse` has no members, and a backlog of 2,000. */
export async function addClicks(shop: Shop): Promise<void> {
  const producer = await shop.producer('storefront')
  await sendRange(producer, [0, 200], click)
  await shop.consumeAndLeave('warehouse', 'clicks')
  await sendRange(producer, [200, 2200], click)
}

/** The filters of the members of `mailer` contradict each other. Six delayed and six timer messages wait. */
export async function addEmails(shop: Shop): Promise<void> {
  const mailer = { group: 'mailer', topic: 'emails' }
  const producer = await shop.producer('notifier')
  await shop.member('mailer-1', { ...mailer, filter: 'receipt' })
  await shop.member('mailer-2', { ...mailer, filter: 'newsletter' })
  await sendRange(producer, [0, 200], email)
  for (let index = 0; index < 6; index++) {
    await producer.send({ ...email(200 + index, 'cart-reminder'), delayLevel: 17 + (index % 2) })
    await producer.send({ ...email(300 + index, 'review-request'), delayMs: (3 + 7 * index) * HOUR_MS })
  }
}

/** `archiver` has consumed all 500 messages, and has no members. */
export async function addAuditTrail(shop: Shop): Promise<void> {
  await sendRange(await shop.producer('back-office'), [0, 500], auditEntry)
  await shop.consumeAndLeave('archiver', 'audit-trail')
}
