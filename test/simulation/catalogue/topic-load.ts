import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { shareOf, TOPICS } from '#ternmq/protocol/catalogue/topics.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { Caller, confirms } from './caller.ts'
import { brokerOf, type Group } from './joined-groups.ts'
import { deleteTopic, putTopic, send } from './requests.ts'
import { anyOf, note, type Stage } from './stage.ts'

/** It is changed, but not deleted. */
export const KEPT = 'Kept'

export const TOPIC_NAMES = [KEPT, 'ChurnA', 'ChurnB'] as const

interface Sent {
  readonly group: string
  isAcknowledged: boolean
  /** Whether neither a deletion nor a power loss may take it. */
  isSafe: boolean
  /** A broker that has applied this revision must not have it. */
  goneAt: number
}

interface Ledger {
  readonly name: string
  /** By body. */
  readonly sent: Map<string, Sent>
  /** Deletions that can still take effect. */
  openCount: number
  /** No confirmed deletion has a higher revision. */
  deletedAt: number
}

/** I52: creates, changes, fills and deletes topics at any broker. */
export class TopicLoad {
  readonly admin: Caller
  readonly producer: Caller
  readonly #stage: Stage
  readonly #ledgers = TOPIC_NAMES.map(
    (name): Ledger => ({ name, sent: new Map(), openCount: 0, deletedAt: 0 }),
  )
  #revision = 0

  constructor(stage: Stage) {
    this.#stage = stage
    this.admin = new Caller(stage.world, '10.0.1.2')
    this.producer = new Caller(stage.world, '10.0.1.3')
  }

  /** Must be called before each fault, which can end all brokers that have the last revision. */
  noteRevision(): void {
    for (const { catalogue } of this.#stage.site.brokers)
      this.#revision = Math.max(this.#revision, catalogue.applied)
  }

  async change(): Promise<void> {
    const { random, site } = this.#stage
    const ledger = anyOf(random, this.#ledgers)
    if (ledger.name !== KEPT && randomBelow(random, 3) === 0) await this.#delete(ledger)
    if (randomBelow(random, 4) === 0) return
    const command = putTopic(
      ledger.name,
      anyOf(random, ['spread', 'cluster', 'broker'] as const),
      1 + randomBelow(random, 3),
    )
    if (await this.admin.succeeds(anyOf(random, site.machines), command)) note(this.#stage, 'topic changed')
  }

  async send(): Promise<void> {
    const { random, site } = this.#stage
    const [ledger, group] = [anyOf(random, this.#ledgers), anyOf(random, site.groups)]
    const body = String(ledger.sent.size)
    const isDurable = site.isSyncFlush || group.shape !== 'single'
    const isSafe = isDurable && ledger.openCount === 0 && hasApplied(group, ledger.deletedAt)
    const sent = { group: group.name, isAcknowledged: false, isSafe, goneAt: Number.POSITIVE_INFINITY }
    ledger.sent.set(body, sent)
    sent.isAcknowledged = await this.producer.succeeds(anyOf(random, group.machines), send(ledger.name, body))
    if (sent.isAcknowledged) note(this.#stage, 'send acknowledged')
  }

  /** Holds at any time. */
  checkDeleted(broker: Broker): void {
    const { applied, group } = broker.catalogue
    for (const { name, sent } of this.#ledgers)
      for (const body of bodiesOf(broker, name))
        assert(
          applied < (sent.get(body)?.goneAt ?? 0),
          `I52: ${group} has message ${body} of the deleted ${name}`,
        )
  }

  /** Holds in a settled cluster. */
  check(broker: Broker): void {
    const { catalogue, topics } = broker
    const { group } = catalogue
    this.checkDeleted(broker)
    for (const { name, sent } of this.#ledgers) {
      const [own, share] = [topics.get(name)?.config, shareOf(catalogue.get(TOPICS, name), group)]
      assert(
        own?.readQueueNums === share?.read,
        `I50: ${group} has ${own?.readQueueNums} queues of ${name}, its copy ${share?.read}`,
      )
      const bodies = new Set(bodiesOf(broker, name))
      for (const [body, each] of sent)
        if (each.group === group && each.isAcknowledged && each.isSafe)
          assert(bodies.has(body), `I52: ${group} has lost message ${body} of ${name}`)
    }
  }

  async #delete(ledger: Ledger): Promise<void> {
    const { log, random, site } = this.#stage
    const doomed = [...ledger.sent.values()].filter(({ isAcknowledged }) => isAcknowledged)
    for (const sent of ledger.sent.values()) sent.isSafe = false
    ledger.openCount++
    const response = await this.admin.ask(anyOf(random, site.machines), deleteTopic(ledger.name))
    const isConfirmed = confirms(response)
    if (response?.code === ResponseCode.SUCCESS || response?.remark?.includes('Nothing was changed'))
      ledger.openCount--
    if (!isConfirmed) return
    this.noteRevision()
    ledger.deletedAt = this.#revision
    for (const sent of doomed) sent.goneAt = Math.min(sent.goneAt, this.#revision)
    log.info({ topic: ledger.name, revision: this.#revision }, 'DELETED')
    note(this.#stage, 'topic deleted')
  }
}

function hasApplied({ machines }: Group, revision: number): boolean {
  return machines.every((machine) => (brokerOf(machine)?.catalogue.applied ?? 0) >= revision)
}

function bodiesOf(broker: Broker, topic: string): string[] {
  return storedMessages(broker, topic).map(({ body }) => body.toString())
}
