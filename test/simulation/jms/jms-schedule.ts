import assert from 'node:assert/strict'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { EngineSite } from '../queues/engine-site.ts'
import type { Notes } from '../schedule-kind.ts'
import {
  DELAY_MS_MAX,
  OPENWIRE_PORT,
  type Place,
  queueNameOf,
  SOURCES,
  type Source,
  TOPIC,
} from './destinations.ts'
import { type JmsStage, PROCESSES } from './jms-clients.ts'
import { JmsLedger } from './jms-ledger.ts'
import { OpenWireLink, textOf } from './openwire-link.ts'

const PREFETCH_MAX = 32_767

/** Simulates JMS clients that speak OpenWire. */
export class JmsSchedule {
  readonly #site: EngineSite
  readonly #stage: JmsStage

  constructor(seed: number, notes: Notes) {
    this.#site = new EngineSite(seed, notes, {
      name: 'jms',
      settings: { openwireListenPort: String(OPENWIRE_PORT) },
      programs: PROCESSES.map((start) => (_, machine) => start(machine, this.#stage).run()),
    })
    this.#stage = Object.assign(this.#site.stage, {
      ledger: new JmsLedger(),
      crashLeader: (share: number) => this.#crashLeader(share),
    })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const site = this.#site
    await site.start()
    site.leader.topics.put(topicConfig(TOPIC, { readQueueNums: 1, writeQueueNums: 1 }))
    for (const source of Object.values(SOURCES)) await this.#read(source, 0)
    await site.runFaults()
    await site.passMovedDelays()
    await this.#runCalmly()
    await site.killClients()
    await site.compareStates()
    await this.#audit()
    await site.close()
  }

  #crashLeader(share: number): void {
    const { servers, steps } = this.#site
    if (!steps.isStriking || !servers.leading) return
    const { disk } = servers.leading
    disk.crashAt(disk.opCount, share)
    this.#stage.tally.add('crash at a request')
  }

  async #runCalmly(): Promise<void> {
    const [{ servers, steps }, stage] = [this.#site, this.#stage]
    const { ledger } = stage
    // a single broker has synced what it confirmed, whatever its flush mode is
    if (servers.hasLost && servers.shape !== 'single') ledger.excuse()
    await this.#site.becomeCalm()
    for (const what of ['send: ok', 'commit: ok']) {
      const count = stage.tally.of(what)
      await steps.until(() => stage.tally.of(what) > count + 5, `clients get "${what}" again`)
    }
    stage.isSending = false
    await steps.advance(DELAY_MS_MAX + 3000)
    await steps.until(
      () => this.#countIn(SOURCES.work) + this.#countIn(SOURCES.red) === 0,
      'all messages are forwarded',
    )
  }

  async #audit(): Promise<void> {
    const backlogs = new Map<Place, string[]>()
    for (const place of ['kept', 'moved', 'all'] as const)
      backlogs.set(place, await this.#read(SOURCES[place], this.#countIn(SOURCES[place])))
    backlogs.set(
      'topic',
      (await this.#site.bodiesOf(TOPIC)).map((body) => body.trimEnd()),
    )
    this.#stage.ledger.check(backlogs)
  }

  #countIn(source: Source): number {
    const { queues } = this.#site.leader
    const name = queueNameOf(source)
    const { ready, unacked } = queues.statusOf(queues.find('/', name) ?? assert.fail(`I63: ${name} is lost`))
    return ready + unacked
  }

  /** Creates the source if it is missing, and returns its first messages. */
  #read(source: Source, count: number): Promise<string[]> {
    const use = OpenWireLink.using(this.#stage.ledger.newName(), source.subscription)
    return this.#site.atLeader(use, async (link) => {
      const texts: string[] = []
      await link.consume(source, PREFETCH_MAX)
      while (texts.length < count) texts.push(...(await link.arrivals(1000)).map(textOf))
      return texts
    })
  }
}
