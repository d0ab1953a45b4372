import { setTimeout as pause } from 'node:timers/promises'
import type { Consumer, Handler, Producer } from '#ternmq/client/index.ts'
import { until } from '../../harness/eventually.ts'
import { type Shop, sendRange } from './shop.ts'
import { order } from './shop-messages.ts'

const topic = 'orders'
const QUEUE_COUNT = 8
const FIRST = 4000
const FIRST_UNBILLED = 4400
const WANTED = 4711
const FIRST_LIVE = 7400
const TICK_MS = 250

/**
 * Orders arrive all the time. `billing` has no members and a backlog, `shipping` keeps up, one member of
 * `analytics` is slow, and `fraud-check` takes only one tag.
 */
export async function addOrders(shop: Shop): Promise<void> {
  const producer = await shop.producer('checkout', { trace: true })
  await sendRange(producer, [FIRST, FIRST_UNBILLED], order)
  const shipping = { group: 'shipping', topic, trace: true }
  const analytics = { group: 'analytics', topic }
  const slowly: Handler = (_, { signal }) => pause(2000, undefined, { signal })
  const [shippers, analysts, fraudCheck] = await Promise.all([
    Promise.all([shop.member('shipping-1', shipping), shop.member('shipping-2', shipping)]),
    Promise.all([
      shop.member('analytics-1', analytics),
      shop.member('analytics-2', analytics),
      shop.member('analytics-3', { ...analytics, concurrency: 1 }, slowly),
    ]),
    shop.member('fraud-check-1', { group: 'fraud-check', topic, filter: 'flagged' }),
    shop.consumeAndLeave('billing', topic),
  ])
  // otherwise the fast members would take the backlog of the slow one
  await until(() => haveShared(shippers) && haveShared(analysts))
  await sendRange(producer, [FIRST_UNBILLED, WANTED], order)
  await producer.send(order(WANTED))
  await sendRange(producer, [WANTED + 1, FIRST_LIVE], order)
  void keepSending(producer, shop.signal)
  await shop.untilConsumed(topic, 'shipping', shippers)
  await shop.untilConsumed(topic, 'fraud-check', [fraudCheck])
  await Promise.all(analysts.map((member) => member.commit()))
}

function haveShared(members: readonly Consumer[]): boolean {
  const counts = members.map(({ queues }) => queues.filter((queue) => queue.topic === topic).length)
  const total = counts.reduce((sum, count) => sum + count)
  return total === QUEUE_COUNT && Math.max(...counts) - Math.min(...counts) <= 1
}

/** Sends about 50 orders per second, in waves. A test may make sends fail for some time. */
async function keepSending(producer: Producer, signal: AbortSignal): Promise<void> {
  for (let tick = 0, next = FIRST_LIVE; !signal.aborted; tick++) {
    const count = Math.round(12.5 + 4 * Math.sin(tick / 19) + 2 * Math.sin(tick / 3.7))
    const [sent] = await Promise.allSettled([
      sendRange(producer, [next, next + count], order),
      pause(TICK_MS),
    ])
    if (sent.status === 'rejected' && !signal.aborted) process.stderr.write(`scene: ${sent.reason}\n`)
    next += count
  }
}
