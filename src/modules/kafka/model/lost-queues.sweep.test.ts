import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ALL, COMPACT, lossesOf, putSome, restart, STOPS } from '../../../broker/test-kit/queue-losses.ts'
import { queueOf, TestRetention } from '../../../broker/test-kit/test-retention.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../../../protocol/model/names.ts'
import { kafkaState } from './kafka-state.ts'
import { NOTHING_OPEN } from './transaction-state.ts'

describe('Kafka transactions keep their state', () => {
  const state = { ...NOTHING_OPEN, id: 'tx', producerId: 1, heir: undefined, timeoutMs: 1000, beganMs: 0 }
  const place = { group: 'g', topic: 'T', queueId: 0 }

  async function commit({ broker, clock }: TestRetention, offset: number): Promise<void> {
    const { producerTransactions: transactions } = broker.feature(kafkaState)
    const next = { ...state, epoch: offset, offsets: [{ ...place, offset, metadata: '', sentAt: 0 }] }
    const change = transactions.exclusive('tx', () => transactions.change({ ...next, status: 'committed' }))
    await clock.advanceUntilSettled(change, 5000)
  }

  for (const [what, damage] of Object.entries({ ...ALL, ...lossesOf(PRODUCER_TRANSACTION_TOPIC) }))
    for (const stop of STOPS)
      for (const isExpired of [false, true])
        it(`without ${what} after a ${stop}${isExpired ? ', if its log files have expired' : ''}`, async () => {
          const first = new TestRetention({ features: [kafkaState] })
          first.topic('T', COMPACT)
          putSome(first, 5)
          await first.clock.settle()
          await commit(first, 2)
          const kept = await restart(first, 'stop')
          if (isExpired) await kept.expire()
          const next = await restart(kept, stop, damage)
          await next.clock.settle()
          assert.equal(next.broker.feature(kafkaState).producerTransactions.all.get('tx')?.epoch, 2)
          assert.equal(next.broker.feature(kafkaState).kafkaOffsets.committed('g', place)?.offset, 2)
          await commit(next, 3)
          assert.equal(queueOf(next.broker, PRODUCER_TRANSACTION_TOPIC).maxOffset, 2)
        })
})
