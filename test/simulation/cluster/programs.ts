import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Clock, Logger } from '#ternmq/base/host.ts'
import {
  type Client,
  ClientError,
  type Message,
  type Producer,
  type ReceivedMessage,
  Retry,
  type SendStatus,
  type TransactionOutcome,
} from '#ternmq/client/index.ts'
import type { Tally } from '../tally.ts'
import type { Trail } from '../trail.ts'
import type { ClientMachine } from './client-machine.ts'
import type { ClusterLedger, SendRequest, Sent } from './cluster-ledger.ts'
import type { Histories } from './histories.ts'

/** Errors after which it is unknown whether a request was executed. */
export const UNKNOWN = new Set(['timeout', 'connectionLost', 'closed', 'internal'])

/** Number of retries of a message whose handlers always fail. */
export const RETRIES_MAX = 2

/** State shared by all programs. */
export interface Stage {
  readonly ledger: ClusterLedger
  readonly histories: Histories
  readonly clock: Clock
  readonly tally: Tally
  readonly trail: Trail
  readonly log: Logger
  /** Whether messages are being sent. */
  isSending: boolean
  /** Whether settings are changed and queues locked while no messages are sent. */
  isOperating: boolean
  /** Whether the last fault was long ago. */
  isCalm: boolean
  /** Whether the broker's disk may be full. */
  isDiskFull: boolean
  /** Whether a send can be refused after an attempt whose result is unknown. */
  readonly hasUnknownAttempts?: boolean
  /** The first error of a program. It ends the schedule. */
  failure: unknown
}

/** Sends messages of all kinds, partly in parallel. */
export function producing(stage: Stage) {
  return async (client: Client, machine: ClientMachine): Promise<void> => {
    const producer = client.producer({ group: 'senders', timeoutMs: 3000 })
    while (!machine.isStopped) {
      if (!stage.isSending) {
        await machine.pause(500)
        continue
      }
      const kind =
        (['send', 'send', 'send', 'batch', 'oneway', 'delay', 'ordered'] as const)[
          randomBelow(machine.random, 7)
        ] ?? 'send'
      const sending = sendOne(stage, machine, { producer, kind })
      if (kind === 'ordered' || machine.happens(0.5)) await sending
      await machine.pause(randomBelow(machine.random, 400))
    }
  }
}

async function sendOne(
  stage: Stage,
  machine: ClientMachine,
  { producer, kind }: { producer: Producer; kind: SendRequest['kind'] },
): Promise<void> {
  const { isCalm } = stage
  const count = kind === 'batch' ? 3 : 1
  const isPoison = kind === 'send' && machine.happens(0.05)
  const delayMs = kind === 'delay' ? ([1000, 2000, 3500][randomBelow(machine.random, 3)] ?? 0) : 0
  const topic = kind === 'ordered' ? 'Order' : 'Plain'
  const sent = Array.from({ length: count }, () =>
    stage.ledger.send(
      { id: stage.ledger.nextId(), topic, kind, delayMs, isPoison, isCalm },
      stage.clock.monoMs(),
    ),
  )
  const messages = sent.map(
    ({ id }): Message => ({
      topic,
      body: stage.ledger.bodyOf(id, randomBelow(machine.random, 600)),
      keys: id,
      // 1 s is level 1, 2 s is level 3
      ...(delayMs === 3500 ? { delayMs } : delayMs > 0 && { delayLevel: delayMs === 1000 ? 1 : 3 }),
    }),
  )
  const [first] = messages
  if (!first) return
  await recorded(stage, sent, async () => {
    if (kind === 'batch') return (await producer.sendBatch(messages)).status
    if (kind !== 'oneway')
      return (await producer.send(first, kind === 'ordered' ? { hashKey: machine.address } : {})).status
    await producer.sendOneway(first)
    return undefined
  })
}

/** Sends messages and records the result. */
async function recorded(
  stage: Stage,
  sent: readonly Sent[],
  send: () => Promise<SendStatus | undefined>,
): Promise<void> {
  let outcome: Sent['outcome']
  try {
    const status = await send()
    outcome = status === 'SEND_OK' ? 'ok' : status === undefined ? 'unknown' : 'unsynced'
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    const wasRepeated = stage.hasUnknownAttempts && sent[0]?.kind !== 'transaction'
    outcome = UNKNOWN.has(error.code) || wasRepeated ? 'unknown' : 'refused'
    stage.trail.note(error.code)
    stage.tally.add(`error ${error.code}`)
  }
  for (const message of sent) {
    message.outcome = outcome
    message.respondedMs = stage.clock.monoMs()
    stage.tally.add(`${message.kind} ${outcome}`)
    stage.trail.note(`${message.id} ${outcome}`)
    stage.log.info({ id: message.id, kind: message.kind, outcome }, 'SENT')
    stage.trail.count(message.respondedMs * 10)
  }
}

/**
 * Sends transactional messages. The program may crash before it has sent the result of a
 * transaction.
 */
export function transacting(stage: Stage) {
  return async (client: Client, machine: ClientMachine): Promise<void> => {
    const producer = client.transactionProducer({
      group: 'deciders',
      retries: 0, // a message that is sent twice is two transactions
      check: (message) => {
        const [id = ''] = message.text.split(' ')
        stage.tally.add('transaction checked')
        return note(stage, () => stage.ledger.check(id)) ?? 'unknown'
      },
    })
    while (!machine.isStopped) {
      // keeps the producer open for checks by the broker
      if (!stage.isSending) {
        await machine.pause(500)
        continue
      }
      const id = stage.ledger.nextId()
      const order: SendRequest = {
        id,
        topic: 'Plain',
        kind: 'transaction',
        delayMs: 0,
        isPoison: false,
        isCalm: stage.isCalm,
      }
      const sent = stage.ledger.send(order, stage.clock.monoMs())
      await recorded(stage, [sent], async () => {
        const { status } = await producer.send(
          { topic: order.topic, body: stage.ledger.bodyOf(id, 50), keys: id },
          () => decide(sent, machine),
        )
        if (status !== 'SEND_OK') sent.decision = 'rollback'
        return status
      })
      // the local transaction was not executed
      if (sent.outcome !== 'ok') sent.decision ??= 'rollback'
      await machine.pause(randomBelow(machine.random, 1500))
    }
  }
}

/**
 * Decides the result of a transaction.
 * @returns the result to send; for `unknown` the broker checks the transaction later
 */
function decide(sent: Sent, machine: ClientMachine): TransactionOutcome {
  // this transaction never gets a result
  if (!sent.isCalm && machine.happens(0.05)) return 'unknown'
  sent.decision = machine.happens(0.7) ? 'commit' : 'rollback'
  return machine.happens(0.2) ? 'unknown' : sent.decision
}

/** Consumes with a group that distributes the queues among its members. */
export function consuming(stage: Stage, { isOrdered }: { isOrdered: boolean }) {
  return (client: Client, machine: ClientMachine): Promise<void> => {
    const group = isOrdered ? 'ordered' : 'pushed'
    const consumer = client.consumer({
      group,
      topic: isOrdered ? 'Order' : 'Plain',
      from: 'earliest',
      ordered: isOrdered,
      pullSuspendMs: 5000,
      ...(!isOrdered && { retriesMax: RETRIES_MAX }),
    })
    const { process } = machine
    return consumer.run(async (message) => {
      const { brokerName, queueId } = message.queue
      const queue = `${brokerName}/${queueId}`
      if (isOrdered) note(stage, () => stage.ledger.deliverInOrder(queue, message.queueOffset))
      const done = isOrdered
        ? note(stage, () => stage.ledger.work(queue, process, stage.clock.monoMs()))
        : undefined
      try {
        await handle(stage, machine, { group, message })
      } finally {
        done?.()
      }
    })
  }
}

/** Consumes by pop. */
export function popping(stage: Stage) {
  return (client: Client, machine: ClientMachine): Promise<void> => {
    const consumer = client.pop({
      group: 'popped',
      topic: 'Plain',
      invisibleMs: 10_000,
      retriesMax: RETRIES_MAX,
    })
    return consumer.run((message) => handle(stage, machine, { group: 'popped', message }))
  }
}

/** Handles a message: takes some time, and sometimes fails. */
async function handle(
  stage: Stage,
  machine: ClientMachine,
  { group, message }: { group: string; message: ReceivedMessage },
): Promise<void> {
  const sent = note(stage, () => stage.ledger.deliver(group, message, stage.clock.monoMs()))
  if (!sent) return
  stage.tally.add(`${group} received ${sent.kind}`)
  stage.trail.note(`${group} ${sent.id} ${message.reconsumeTimes}`)
  stage.log.info({ group, id: sent.id, reconsumeTimes: message.reconsumeTimes }, 'DELIVERED')
  if (machine.happens(0.3)) await machine.pause(randomBelow(machine.random, 300))
  const fails = message.reconsumeTimes < RETRIES_MAX - 1 && machine.happens(0.08)
  if (sent.isPoison || fails) stage.ledger.fail(group, sent)
  if (sent.isPoison) throw new Error('the handler of this message always fails')
  // the last retry succeeds, so that only messages that always fail are dead letters
  if (fails) throw new Retry({ level: 1 })
  sent.handledBy.add(group)
}

/** Runs a check and records its error, which ends the schedule. */
function note<Result>(stage: Stage, check: () => Result): Result | undefined {
  try {
    return check()
  } catch (error) {
    stage.failure ??= error
    return undefined
  }
}
