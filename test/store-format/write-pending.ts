import assert from 'node:assert/strict'
import type { Message, MessageQueue } from '#ternmq/client/index.ts'
import { until } from '../harness/eventually.ts'
import { contentOf, type OpenTransaction } from './ledger.ts'
import { HOUR_MS, MINUTE_MS, type Writing } from './writing.ts'

const reminders: MessageQueue = { topic: 'reminders', brokerName: 'broker-a', queueId: 0 }

const later: readonly (readonly [Omit<Message, 'topic'>, delayMs: number])[] = [
  [{ body: 'level 14', delayLevel: 14, tag: 'later' }, 10 * MINUTE_MS],
  [{ body: 'level 16', delayLevel: 16, flag: 16 }, 30 * MINUTE_MS],
  [{ body: 'level 18', delayLevel: 18 }, 2 * HOUR_MS],
  [
    {
      body: 'in 20 minutes',
      delayMs: 20 * MINUTE_MS,
      keys: 'r1',
      properties: { TERN_DEDUP_KEY: 'reminder' },
    },
    20 * MINUTE_MS,
  ],
  [{ body: 'in 20 hours', delayMs: 20 * HOUR_MS }, 20 * HOUR_MS],
  // longer than timerRollWindowSlot, so the timer message is stored again before it is due
  [{ body: 'in 70 hours', delayMs: 70 * HOUR_MS, tag: 'later' }, 70 * HOUR_MS],
]

/**
 * Writes messages with a delay level or a delivery time. Two have been delivered, and one was
 * recalled.
 */
export async function writeDelayed(writing: Writing): Promise<void> {
  const { client, producer } = writing
  await writing.sendDelayed({ topic: 'reminders', body: 'level 1', delayLevel: 1 }, 1000)
  await writing.sendDelayed({ topic: 'reminders', body: 'in a second', delayMs: 1000 }, 1000)
  await until(async () => (await client.admin.maxOffset(reminders)) === 2)
  for (const [message, delayMs] of later)
    await writing.sendDelayed({ topic: 'reminders', ...message }, delayMs)
  const recalled = { topic: 'reminders', body: 'called back', delayMs: 30 * MINUTE_MS }
  const { recallHandle } = await producer.send(recalled)
  assert(recallHandle)
  await producer.recall('reminders', recallHandle)
}

/** Writes transactions that were committed, rolled back, given up by the broker, or left open. */
export async function writeTransactions(writing: Writing): Promise<OpenTransaction[]> {
  const { client, messages, program } = writing
  const producer = client.transactionProducer({ group: 'tills', check: () => 'unknown' })
  const payment = (body: string): Message => ({ topic: 'payments', body, keys: body.replaceAll(' ', '-') })
  const { messageId } = await producer.send(payment('paid'), () => 'commit')
  messages.push({ ...contentOf(payment('paid')), queueId: 0, queueOffset: 0, messageId })
  await producer.send(payment('refused'), () => 'rollback')

  await program.run('broker', 'set', 'transactionCheckMax', '1')
  await program.run('broker', 'set', 'transactionTimeOut', '1')
  await producer.send(payment('given up'), () => 'unknown')
  await until(async () => JSON.stringify(await program.run('transaction', 'parked')).includes('given up'))
  await program.run('broker', 'set', 'transactionCheckMax', '15')
  await program.run('broker', 'set', 'transactionTimeOut', '600000')

  await producer.send(payment('to be paid'), () => 'unknown')
  await producer.send(payment('to be refused'), () => 'unknown')
  return [
    { ...contentOf(payment('given up')), group: 'tills', state: 'parked', outcome: 'commit' },
    { ...contentOf(payment('to be paid')), group: 'tills', state: 'open', outcome: 'commit' },
    { ...contentOf(payment('to be refused')), group: 'tills', state: 'open', outcome: 'rollback' },
  ]
}
