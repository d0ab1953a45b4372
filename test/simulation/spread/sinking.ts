import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Transaction } from '../kafka/kafka-ledger.ts'
import { KafkaLink } from '../kafka/kafka-link.ts'
import { type KafkaStage, type Program, watched } from '../kafka/kafka-stage.ts'
import { fill, Session } from '../kafka/producing.ts'

/** Longer than any run. */
const TIMEOUT_MS = 900_000

/** A transaction whose records are all acknowledged. It survives a crash of the program. */
interface Checkpoint {
  readonly transaction: Transaction
  readonly producerId: number
  readonly producerEpoch: number
}

/**
 * A two-phase sink, as Flink's: a transaction stays open until a checkpoint is complete. Another producer then commits it
 * without InitProducerId, and again after a crash. A refused commit loses the records.
 */
export function sinking(stage: KafkaStage, id: string): Program {
  let checkpoint: Checkpoint | undefined
  return watched(stage, async (machine) => {
    const link = new KafkaLink(stage, machine)
    while (!machine.isStopped) {
      if (checkpoint) await commit(stage, new Session(stage, link, id), checkpoint)
      if (checkpoint && machine.happens(0.2)) continue
      checkpoint = undefined
      const session = new Session(stage, link, id)
      session.producer.timeoutMs = TIMEOUT_MS
      // an InitProducerId that arrives after its repetition would fence the sink, also in Kafka
      link.mayBeLate = false
      await session.renew()
      link.mayBeLate = true
      await link.whenSending()
      const transaction = stage.ledger.begin()
      if (!(await fill(stage, { link, machine, session }, transaction))) continue
      const { producerEpoch, producerId } = session.producer
      checkpoint = { transaction, producerId, producerEpoch }
      await link.pause(randomBelow(machine.random, stage.isCalm ? 100 : 3000))
      link.close()
    }
  })
}

async function commit(
  stage: KafkaStage,
  session: Session,
  { transaction, ...epoch }: Checkpoint,
): Promise<void> {
  const { transactionalId: id } = Object.assign(session.producer, epoch)
  if (transaction.outcome === 'open') transaction.outcome = 'unknown'
  const isCommitted = await session.does((producer) => producer.end(true))
  stage.log.info({ id, name: transaction.name, ...epoch, code: session.code }, 'RESUMED')
  assert(
    isCommitted || stage.mayRetire(),
    `I56: the resumed commit of ${transaction.name} got error ${session.code}`,
  )
  if (isCommitted) transaction.outcome = 'committed'
  stage.tally.add(isCommitted ? 'resumed commit' : 'resumed commit refused')
}
