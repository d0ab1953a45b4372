import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { IN_TRANSACTION } from '#ternmq/modules/amqp/openwire/test-kit/test-client.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { draw } from '../draw.ts'
import { LinkLost } from '../queues/link.ts'
import { repeat, type Stage, stays } from '../queues/stage.ts'
import { type Color, DELAY_MS_MAX, type Route, SOURCES, type Source } from './destinations.ts'
import type { JmsLedger, Sent, Unit } from './jms-ledger.ts'
import { type Message, OpenWireLink, textOf } from './openwire-link.ts'

export interface JmsStage extends Stage {
  readonly ledger: JmsLedger
  /** During the faults, the leader crashes at its next disk call, after this share of a write. */
  readonly crashLeader: (share: number) => void
}

const ROUTE_WEIGHTS = { kept: 3, work: 3, events: 2, composite: 1, crossing: 5 } as const

/** One process of a client. After a crash, the next one has a new name and repeats nothing. */
abstract class JmsProcess {
  protected readonly machine: ClientMachine
  protected readonly stage: JmsStage
  protected readonly name: string

  constructor(machine: ClientMachine, stage: JmsStage) {
    this.machine = machine
    this.stage = stage
    this.name = stage.ledger.newName()
  }

  run(clientId?: string): Promise<void> {
    return repeat(this.machine, this.stage, OpenWireLink.using(this.name, clientId), (link) =>
      this.work(link),
    )
  }

  protected abstract work(link: OpenWireLink): Promise<void>

  /** The large messages are consumed, and leave log files that are worth sorting. */
  protected addTo(unit: Unit, route: Route): Sent {
    const [{ clock, random }, { isCalm, ledger, tally }] = [this.machine, this.stage]
    const delayMs = this.machine.happens(0.1) ? 1 + randomBelow(random, DELAY_MS_MAX) : 0
    if (delayMs > 0) tally.add('delayed send')
    return ledger.add(unit, {
      ...{ producer: this.name, route, delayMs, color: draw(random, { red: 1, blue: 1 }) },
      bytes: randomBelow(random, route === 'work' ? 12_000 : 100),
      ...(isCalm && delayMs > 0 && { dueMs: clock.nowMs() + delayMs }),
    })
  }

  protected async endTransaction(link: OpenWireLink, unit: Unit): Promise<void> {
    const step = draw(this.machine.random, { commit: 6, rollBack: 1 })
    link.client.transact(step)
    if (step === 'rollBack') return this.stage.tally.add('rollback')
    unit.outcome = 'unknown'
    this.aimCrash(unit.sends.length > 3 ? 0.1 : 0.01)
    await this.settle(link, unit, 'commit')
  }

  /** Faults at random times seldom hit the write of a request. */
  protected aimCrash(chance: number): void {
    if (this.machine.happens(chance)) this.stage.crashLeader((1 + randomBelow(this.machine.random, 4)) / 4)
  }

  /** A missing resource can be a slave, and then the master has the messages. */
  protected async settle(link: OpenWireLink, unit: Unit, request: string): Promise<void> {
    const response = await link.response()
    const { isCalm, log, tally } = this.stage
    log.debug({ texts: unit.sends.map(({ text }) => text), response }, request)
    assert(response === 'ok' || !isCalm, `I14: a ${request} gets "${response}" after the faults`)
    tally.add(`${request}: ${response}`)
    if (response === 'ok') unit.outcome = 'stored'
    else if (response === 'rolled back') unit.outcome = 'absent'
  }
}

/** Repeats the sends without a response on its next connection. Several can be under way, as with a callback. */
class Sending extends JmsProcess {
  readonly #unanswered: Unit[] = []

  protected async work(link: OpenWireLink): Promise<void> {
    const [machine, stage, unanswered] = [this.machine, this.stage, this.#unanswered]
    stage.tally.add('repeated send', unanswered.length)
    for (; ; await link.arrivals(randomBelow(machine.random, 1200))) {
      if (stage.isSending && unanswered.length === 0) this.#addSome()
      for (const sent of unanswered.flatMap(({ sends }) => sends)) link.send(sent, { needsResponse: true })
      if (!stays(machine, stage)) return machine.pause(randomBelow(machine.random, 10))
      for (let unit = unanswered[0]; unit; unit = unanswered[0]) {
        await this.settle(link, unit, 'send')
        unanswered.shift()
      }
    }
  }

  #addSome(): void {
    const { random } = this.machine
    for (let left = 1 + randomBelow(random, 3); left > 0; left--) {
      const unit = this.stage.ledger.begin('unknown')
      this.addTo(unit, draw(random, ROUTE_WEIGHTS))
      this.#unanswered.push(unit)
    }
    this.aimCrash(0.02)
  }
}

/** Replays its open transaction on its next connection, but none whose commit it has sent. */
class Transacting extends JmsProcess {
  #open: Unit | undefined

  protected async work(link: OpenWireLink): Promise<void> {
    if (this.#open) {
      const { sends } = this.#open
      link.client.transact('begin')
      // ActiveMQ's client also repeats the send that was under way
      for (const sent of [...sends, ...sends.slice(-1)]) link.send(sent, IN_TRANSACTION)
      this.stage.tally.add('replayed transaction')
    }
    for (; stays(this.machine, this.stage); await link.arrivals(randomBelow(this.machine.random, 700)))
      if (this.#open || this.stage.isSending) await this.#continue(link)
  }

  async #continue(link: OpenWireLink): Promise<void> {
    const { random } = this.machine
    if (!this.#open) link.client.transact('begin')
    const unit = this.#open ?? this.stage.ledger.begin('absent')
    for (let left = 1 + randomBelow(random, 4); left > 0; left--)
      link.send(this.addTo(unit, draw(random, ROUTE_WEIGHTS)), IN_TRANSACTION)
    this.#open = this.machine.happens(0.4) ? unit : undefined
    if (!this.#open) await this.endTransaction(link, unit)
  }
}

/** Acknowledges messages, and sends one to `moved` for each, in one transaction. After a rollback it still has them. */
class Forwarding extends JmsProcess {
  readonly #place: 'work' | 'red'
  readonly #source: Source

  constructor(machine: ClientMachine, stage: JmsStage, place: 'work' | 'red', color: Color) {
    super(machine, stage)
    this.#place = place
    this.#source = { ...SOURCES[place], color }
  }

  override run(): Promise<void> {
    return super.run(this.#source.subscription)
  }

  protected async work(link: OpenWireLink): Promise<void> {
    const [machine, { ledger, log, tally, trail }] = [this.machine, this.stage]
    const check = ledger.reading(this.#place, this.#source)
    const held: Message[] = []
    await link.consume(this.#source, Number(draw(machine.random, { 8: 1, 50: 2 })))
    for (; stays(machine, this.stage); await machine.pause(randomBelow(machine.random, 1200))) {
      for (const message of await link.arrivals(held.length === 0 ? 1000 : 0)) {
        const [text, isRedelivered] = [textOf(message), Boolean(message.redeliveries)]
        log.debug({ place: this.#place, text, isRedelivered }, 'received')
        trail.note(text)
        tally.add('repeated delivery', Number(isRedelivered))
        check(text, isRedelivered, machine.clock.nowMs())
        held.push(message)
      }
      if (held.length > 0 && (await this.#forward(link, held))) held.length = 0
    }
  }

  /** @returns whether the transaction is committed */
  async #forward(link: OpenWireLink, messages: readonly Message[]): Promise<boolean> {
    const { ledger } = this.stage
    const unit = ledger.begin('absent')
    const draft = { producer: this.name, route: 'moved', color: 'red', bytes: 0, delayMs: 0 } as const
    link.client.transact('begin')
    link.client.ack(messages, IN_TRANSACTION)
    for (const text of messages.map(textOf))
      link.send(ledger.add(unit, { ...draft, input: { place: this.#place, text } }), IN_TRANSACTION)
    await this.endTransaction(link, unit)
    if (unit.outcome === 'unknown') throw new LinkLost('the commit is in doubt')
    return unit.outcome === 'stored'
  }
}

type Start = (machine: ClientMachine, stage: JmsStage) => JmsProcess

export const PROCESSES: readonly Start[] = [
  (machine, stage) => new Sending(machine, stage),
  (machine, stage) => new Sending(machine, stage),
  (machine, stage) => new Transacting(machine, stage),
  (machine, stage) => new Transacting(machine, stage),
  (machine, stage) => new Forwarding(machine, stage, 'work', 'red'),
  (machine, stage) => new Forwarding(machine, stage, 'work', 'blue'),
  (machine, stage) => new Forwarding(machine, stage, 'red', 'red'),
]
