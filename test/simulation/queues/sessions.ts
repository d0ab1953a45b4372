import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Method } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { draw } from '../draw.ts'
import type { AmqpLink, Arrival } from './amqp-link.ts'
import { type Declarations, STEP_COUNT } from './declarations.ts'
import type { QueueLedger, Reading, Sent } from './queue-ledger.ts'
import { type Stage, stays } from './stage.ts'
import { BINDINGS, EXCHANGE, HALVES, QUEUES } from './topology.ts'

export interface QueueStage extends Stage {
  readonly ledger: QueueLedger
  readonly declarations: Declarations
}

/** The work of a client on one connection. */
type Session = (link: AmqpLink, machine: ClientMachine, stage: QueueStage) => Promise<void>

export const SESSIONS: readonly Session[] = [
  publishing,
  publishing,
  consuming,
  consuming,
  moving,
  moving,
  declaring,
]

export async function declareTopology(link: AmqpLink): Promise<void> {
  await link.call('exchange.declare', { exchange: EXCHANGE, type: 'direct', durable: true })
  for (const [queue, table] of Object.entries(QUEUES))
    await link.call('queue.declare', { queue, durable: true, arguments: table })
  for (const binding of BINDINGS) await link.call('queue.bind', { ...binding, exchange: EXCHANGE })
}

/** The large messages leave log files that are worth sorting. */
async function publishing(link: AmqpLink, machine: ClientMachine, stage: QueueStage): Promise<void> {
  const { isCalm, ledger, tally } = stage
  const { random } = machine
  const channel = ledger.tick()
  const unconfirmed = new Map<number, Sent>()
  await link.call('confirm.select')
  for (let lastTag = 0; stage.isSending; await machine.pause(randomBelow(random, 700))) {
    for (let left = 1 + randomBelow(random, machine.happens(0.04) ? 80 : 4); left > 0; left--) {
      const sent = ledger.add(channel, draw(random, { shared: 1, plain: 1 }))
      const { priority, routingKey, text } = sent
      const bytes = randomBelow(random, { plain: 5000, shared: 100 }[routingKey])
      unconfirmed.set(++lastTag, sent)
      link.publish({ exchange: EXCHANGE, routingKey, mandatory: true }, text, { bytes, priority })
      if (machine.happens(0.2)) await machine.pause(randomBelow(random, 10))
    }
    while (unconfirmed.size > 0) {
      const method = await link.response()
      assert('multiple' in method && unconfirmed.has(method.deliveryTag), `I12: a surplus ${method.name}`)
      assert(method.name === 'basic.ack' || !isCalm, 'I14: a message is refused after the faults')
      tally.add(method.name)
      settle(unconfirmed, method)
    }
  }
}

function settle(
  unconfirmed: Map<number, Sent>,
  { deliveryTag, multiple, name }: Method<'basic.ack' | 'basic.nack'>,
): void {
  for (const [tag, sent] of unconfirmed) {
    if (multiple ? tag > deliveryTag : tag !== deliveryTag) continue
    sent.isConfirmed = name === 'basic.ack'
    unconfirmed.delete(tag)
  }
}

/** Settles messages in any order, and keeps some for a while. */
async function consuming(link: AmqpLink, machine: ClientMachine, stage: QueueStage): Promise<void> {
  const isPolling = !stage.isCalm && machine.happens(0.25)
  await watch(link, 'plain', stage)
  if (!isPolling) await subscribe(link, 'plain', machine)
  for (
    let held: Arrival[] = [];
    stays(machine, stage);
    await machine.pause(randomBelow(machine.random, 150))
  ) {
    if (isPolling) stage.tally.add((await link.call('basic.get', { queue: 'plain' })).name)
    held = [...held, ...(await link.arrivals(500))].filter(({ deliveryTag }) => {
      const verdict = draw(machine.random, { 'basic.ack': 7, 'basic.nack': 1, hold: stage.isCalm ? 0 : 2 })
      if (verdict !== 'hold') link.send(verdict, { deliveryTag, requeue: true })
      return verdict === 'hold'
    })
  }
}

async function moving(link: AmqpLink, machine: ClientMachine, stage: QueueStage): Promise<void> {
  const reading = await watch(link, 'work', stage)
  await link.call('tx.select')
  await subscribe(link, 'work', machine)
  for (
    let held: Arrival[] = [];
    stays(machine, stage);
    await machine.pause(randomBelow(machine.random, 300))
  ) {
    if (held.length === 0) held = await link.arrivals(1000)
    if (held.length === 0) continue
    const acked = held.filter(({ deliveryTag, text }) => {
      const verdict = draw(machine.random, { 'basic.ack': 3, 'basic.reject': 1 })
      link.send(verdict, { deliveryTag, requeue: machine.happens(0.5) })
      if (verdict === 'basic.ack')
        for (const half of HALVES) link.publish({ routingKey: 'moved' }, text + half)
      return verdict === 'basic.ack'
    })
    const { name } = await link.call(draw(machine.random, { 'tx.commit': 6, 'tx.rollback': 1 }))
    stage.tally.add(name)
    if (name !== 'tx.commit-ok') continue
    for (const { text } of acked) reading.removed(text)
    held = []
  }
}

async function declaring(link: AmqpLink, machine: ClientMachine, stage: QueueStage): Promise<void> {
  await link.call('tx.select')
  for (; stage.isSending; await machine.pause(randomBelow(machine.random, 2000)))
    await stage.declarations.add(link, 1 + randomBelow(machine.random, STEP_COUNT))
}

async function watch(
  link: AmqpLink,
  queue: 'plain' | 'work',
  { ledger, log, trail }: QueueStage,
): Promise<Reading> {
  const reading = ledger.reading(queue)
  link.onArrival = ({ redelivered, text }) => {
    log.debug({ queue, text, redelivered }, 'received')
    trail.note(text)
    reading.received(text, redelivered)
  }
  await link.call('queue.declare', { exclusive: true })
  return reading
}

async function subscribe(link: AmqpLink, queue: string, { random }: ClientMachine): Promise<void> {
  await link.call('basic.qos', { prefetchCount: Number(draw(random, { 0: 1, 3: 1, 20: 2 })) })
  await link.call('basic.consume', { queue })
}
