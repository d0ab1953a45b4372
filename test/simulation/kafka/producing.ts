import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { firstCodeOf, TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { Init, Transaction } from './kafka-ledger.ts'
import { KafkaLink } from './kafka-link.ts'
import { type KafkaStage, type Program, watched } from './kafka-stage.ts'

const { NONE } = ErrorCode

/** The errors that may end a transaction. */
const FAILURES: ReadonlySet<number | undefined> = new Set([
  ...[ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.INVALID_TXN_STATE],
  ...[ErrorCode.UNKNOWN_PRODUCER_ID, ErrorCode.INVALID_PRODUCER_ID_MAPPING],
  ...[ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION],
])

/** Whether the error reports a lost batch, and the settings allow this loss. */
function showsLoss({ hasLost }: KafkaStage, code: number | undefined): boolean {
  return code === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && hasLost()
}

/** A transactional producer, with the checks of its responses. */
export class Session {
  readonly producer: TestProducer
  /** Of the last request. */
  code: number | undefined
  readonly #stage: KafkaStage
  #init: Init | undefined
  /** Whether the epoch began after all faults. */
  #isCalm = false

  constructor(stage: KafkaStage, link: KafkaLink, id: string) {
    this.#stage = stage
    this.producer = new TestProducer(link.ask, id)
    this.producer.timeoutMs = stage.transactionTimeoutMs
  }

  /** Begins the next epoch: by naming the present one (KIP-360), or else as a new program does. */
  async renew(): Promise<void> {
    const { ledger, log, tally } = this.#stage
    const { producer } = this
    const { producerId: before, transactionalId: id } = producer
    const asked = ledger.next()
    const code = await producer.init()
    const { producerEpoch, producerId } = producer
    log.info({ id, code, producerId, producerEpoch }, 'INIT')
    if (code === NONE) {
      if (before >= 0) tally.add(producerId === before ? 'epoch renewed' : 'producer id renewed')
      ledger.gotId(producerId, id)
      this.#init = ledger.initialized(id, asked)
      this.#isCalm = this.#stage.isCalm
      return
    }
    assert(code === ErrorCode.PRODUCER_FENCED && before >= 0, `InitProducerId of ${id} got error ${code}`)
    producer.producerId = -1
    producer.producerEpoch = -1
    await this.renew()
  }

  /** Returns whether a request has succeeded. */
  async does(request: (producer: TestProducer) => Promise<number | undefined>): Promise<boolean> {
    const { ledger, log, tally, trail } = this.#stage
    const id = this.producer.transactionalId
    const isZombie = this.#init !== undefined && ledger.isZombie(id, this.#init)
    const code = await request(this.producer)
    this.code = code
    trail.count(code ?? -1)
    if (isZombie) tally.add('request of a zombie')
    assert(!isZombie || code !== NONE, `I20: a fenced producer of ${id} has succeeded`)
    if (code === NONE) return true
    log.info({ id, code }, 'REFUSED')
    assert(
      FAILURES.has(code) || (!this.#isCalm && showsLoss(this.#stage, code)),
      `a transaction of ${id} got error ${code}`,
    )
    assert(
      code !== ErrorCode.UNKNOWN_PRODUCER_ID || this.#stage.mayRetire(),
      `I29: the producer of ${id} is retired`,
    )
    tally.add(`transaction refused with error ${code}`)
    return false
  }
}

/** Sends batches without transactions. */
export function sendingIdempotently(stage: KafkaStage): Program {
  return watched(stage, async (machine) => {
    const link = new KafkaLink(stage, machine)
    const producer = new TestProducer(link.ask, '')
    const name = `p${stage.ledger.next()}`
    assert.equal(await producer.init(), NONE)
    stage.ledger.gotId(producer.producerId, name)
    for (let number = 0; !machine.isStopped; await link.pause(randomBelow(machine.random, 600))) {
      await link.whenSending()
      const values = Array.from({ length: 1 + randomBelow(machine.random, 4) }, () => `${name}/${number++}`)
      const partition = randomBelow(machine.random, stage.partitionCounts.in)
      const code = await producer.send('in', partition, values)
      stage.log.info({ values, code, partition, offset: producer.baseOffset }, 'SENT')
      stage.trail.count(producer.baseOffset)
      if (showsLoss(stage, code)) return
      assert.equal(code, NONE, `I18: the result of ${values}`)
      stage.ledger.acknowledged(values, partition, producer.baseOffset)
      stage.tally.add('idempotent batch')
    }
  })
}

/** Fills log files with records that expire at once. */
export function filling(stage: KafkaStage, topic: string): Program {
  return watched(stage, async (machine) => {
    const link = new KafkaLink(stage, machine)
    const request = produceOf(topic, [batchOf(['x'.repeat(50_000)])])
    for (; !machine.isStopped; await link.pause(randomBelow(machine.random, 600))) {
      await link.whenSending()
      await link.ask(PRODUCE, request, firstCodeOf)
    }
  })
}

/**
 * Commits and aborts transactions over several partitions. Another machine may use the same id.
 * @param idleMs how long each transaction stays open after its last record, until the faults end
 */
export function transacting(stage: KafkaStage, id: string, onCommit: () => void, idleMs = 0): Program {
  return watched(stage, async (machine) => {
    const link = new KafkaLink(stage, machine)
    const session = new Session(stage, link, id)
    await session.renew()
    for (; !machine.isStopped; await link.pause(randomBelow(machine.random, 400))) {
      await link.whenSending()
      const transaction = stage.ledger.begin()
      const isFilled = await fill(stage, { machine, link, session }, transaction)
      if (idleMs > 0 && !stage.isCalm) await link.pause(idleMs)
      const isEnded = isFilled && (await end(session, machine, transaction))
      stage.log.info({ id, ...transaction }, 'TRANSACTION')
      stage.tally.add(`transaction ${transaction.outcome}`)
      if (transaction.outcome === 'committed') onCommit()
      if (isEnded) continue
      // the other producer of the id gets its turn
      await link.pause(randomBelow(machine.random, 3000))
      await session.renew()
    }
  })
}

/** Sends the records of a transaction. @returns whether all were accepted */
export async function fill(
  stage: KafkaStage,
  { link, machine, session }: { link: KafkaLink; machine: ClientMachine; session: Session },
  transaction: Transaction,
): Promise<boolean> {
  const { random } = machine
  const added = new Set<number>()
  for (let left = 1 + randomBelow(random, 4); left > 0; left--) {
    const partition = randomBelow(random, stage.partitionCounts.out)
    if (!added.has(partition) && !(await session.does((producer) => producer.add('out', [partition]))))
      return false
    added.add(partition)
    const first = transaction.values.length
    const values = Array.from(
      { length: 1 + randomBelow(random, 3) },
      (_, index) => `${transaction.name}/${first + index}`,
    )
    transaction.values.push(...values)
    if (!(await session.does((producer) => producer.send('out', partition, values)))) return false
    stage.ledger.acknowledged(values, partition, session.producer.baseOffset)
    const isSlow = !stage.isCalm && machine.happens(0.01)
    await link.pause(isSlow ? stage.transactionTimeoutMs : randomBelow(random, 200))
  }
  return true
}

async function end(session: Session, machine: ClientMachine, transaction: Transaction): Promise<boolean> {
  if (machine.happens(0.25)) {
    transaction.outcome = 'aborted'
    return (await session.producer.end(false)) === NONE
  }
  transaction.outcome = 'unknown'
  if (await session.does((producer) => producer.end(true))) transaction.outcome = 'committed'
  // after this error, a program sends the records again
  else if (session.code === ErrorCode.UNKNOWN_PRODUCER_ID) transaction.outcome = 'aborted'
  return session.code === NONE
}
