import assert from 'node:assert/strict'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import type { Notes } from '../schedule-kind.ts'
import { AmqpLink } from './amqp-link.ts'
import { Declarations } from './declarations.ts'
import { EngineSite } from './engine-site.ts'
import { QueueLedger } from './queue-ledger.ts'
import { declareTopology, type QueueStage, SESSIONS } from './sessions.ts'
import { repeat } from './stage.ts'
import { AMQP_PORT, FLOWING, QUEUES } from './topology.ts'

/** Simulates AMQP clients. */
export class QueueSchedule {
  readonly #site: EngineSite
  readonly #stage: QueueStage

  constructor(seed: number, notes: Notes) {
    this.#site = new EngineSite(seed, notes, {
      name: 'queues',
      settings: { amqpListenPort: String(AMQP_PORT) },
      programs: SESSIONS.map(
        (session) => (_, machine) =>
          repeat(machine, this.#stage, AmqpLink.use, (link) => session(link, machine, this.#stage)),
      ),
    })
    this.#stage = Object.assign(this.#site.stage, {
      ledger: new QueueLedger(() => this.#site.servers.hasLost),
      declarations: new Declarations(),
    })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const site = this.#site
    await site.start()
    await site.atLeader(AmqpLink.use, declareTopology)
    await site.runFaults()
    await this.#runCalmly()
    await site.killClients()
    await site.compareStates()
    await this.#audit()
    await site.close()
  }

  async #runCalmly(): Promise<void> {
    const [{ hasLost, shape }, stage, steps] = [this.#site.servers, this.#stage, this.#site.steps]
    const { declarations, ledger } = stage
    if (hasLost) declarations.excuse()
    // a single broker has synced what a quorum queue got
    for (const sent of hasLost ? ledger.sent : [])
      sent.isConfirmed &&= shape === 'single' && sent.routingKey === 'shared'
    await this.#site.becomeCalm()
    const { confirmedCount } = ledger
    await steps.until(() => ledger.confirmedCount > confirmedCount + 10, 'messages are confirmed again')
    stage.isSending = false
    await steps.advance(1000)
    await this.#untilEmpty(FLOWING)
  }

  async #audit(): Promise<void> {
    const { declarations, ledger, tally } = this.#stage
    tally.add('repeated delivery', ledger.repeatCount)
    declarations.check(this.#site.leader.feature(amqpModel).vhosts.get('/'))
    const drain = (queue: string): Promise<string[]> =>
      this.#site.atLeader(AmqpLink.use, (link) => link.drain(queue))
    ledger.check({ kept: await drain('kept'), moved: await drain('moved'), dead: await drain('dead') })
    await this.#untilEmpty(Object.keys(QUEUES))
  }

  async #untilEmpty(names: readonly string[]): Promise<void> {
    const { queues } = this.#site.leader
    for (const name of names) {
      const queue = queues.find('/', name) ?? assert.fail(`I42: ${name} is lost`)
      await this.#site.steps.until(() => queue.lists().every(({ count }) => count === 0), `${name} is empty`)
      const { ready, readyBytes, unacked, unackedBytes } = queues.statusOf(queue)
      assert.deepEqual(
        [ready, readyBytes, unacked, unackedBytes],
        [0, 0, 0, 0],
        `I13: ${name} counts messages`,
      )
    }
  }
}
