import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { QueuesFixture, TestReceiver, textOf } from '../test-kit/test-queues.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { Delivery } from './model/receiver.ts'

const SEEDS = 8

interface Item {
  readonly body: string
  readonly priority: number
  readonly color: number
  readonly group: number
  returns: number
  /** Undefined after a crash, which may flag it. */
  isRedelivered: boolean | undefined
  delivery: Delivery | undefined
}

type Client = TestReceiver & { colors: number; isExclusive: boolean; awaitsDry: boolean }

/** Checks each delivery when it happens, and after each round that none is missing. */
class Model {
  readonly #f = new QueuesFixture()
  readonly #random: SeededRandom
  readonly #items = new Map<string, Item>()
  readonly #owners = new Map<number, Set<Client>>()
  readonly #ignoresPriority: boolean
  #clients: Client[] = []
  #serial = 0

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#ignoresPriority = seed % 2 === 1
    this.#f.queue('q', {
      ignoresPriority: this.#ignoresPriority,
      levelOf: (priority) => priority,
      countsReturns: true,
      flagsOnlyReturns: true,
    })
  }

  async round(): Promise<void> {
    const f = this.#f
    for (let left = 1 + this.#below(4); left > 0; left--) this.#act()
    await f.pass(this.#below(8) === 0 ? 1100 : 1)
    for (const client of this.#clients.filter(({ credit }) => credit > 0))
      assert.deepEqual([this.#due(client), client.awaitsDry], [[], false])
    const { ready, readyBytes, unacked } = f.engine.statusOf(f.queue('q'))
    const bodies = this.#ready.map(({ body }) => body)
    assert.deepEqual(
      [ready, readyBytes, unacked],
      [bodies.length, bodies.join('').length, this.#items.size - bodies.length],
    )
    if (this.#below(10) === 0) await this.#browse(bodies)
    if (this.#below(60) === 0) await this.#restart(this.#below(3) === 0 ? 'kill' : 'stop')
  }

  get #ready(): Item[] {
    return this.#all.filter(({ delivery }) => !delivery)
  }

  get #all(): Item[] {
    return [...this.#items.values()].sort((one, other) =>
      this.#ignoresPriority ? 0 : other.priority - one.priority,
    )
  }

  get #exclusive(): Client | undefined {
    return this.#clients.find(({ isExclusive }) => isExclusive)
  }

  #below(end: number): number {
    return this.#random.u32() % end
  }

  #itemOf(message: QueueMessage): Item {
    return this.#items.get(textOf(message)) ?? assert.fail('a removed message was read')
  }

  #due(client: Client): Item[] {
    return this.#ready.filter(
      ({ color, group }) =>
        color & client.colors &&
        (this.#exclusive ??
          [...(this.#owners.get(Math.abs(group)) ?? [])].find(({ colors }) => color & colors) ??
          client) === client,
    )
  }

  #act(): void {
    const dice = this.#below(100)
    const client = this.#clients[this.#below(4)]
    if (dice < 25) for (let left = this.#below(10); left > 0; left--) this.#publish()
    else if (dice < 45) for (const item of this.#items.values()) this.#settle(item)
    else if (dice < 46) this.#purge()
    else if (!client) this.#subscribe()
    else if (dice < 54) this.#cancel(client)
    else if (dice < 64) this.#awaitDry(client)
    else client.grant(this.#below(12))
  }

  #publish(): void {
    const [body, priority] = [String(this.#serial++), Number(this.#below(5) === 0)]
    const group = this.#below(4) * (this.#below(5) === 0 ? -1 : 1)
    const color = 1 << this.#below(3)
    this.#items.set(body, {
      body,
      priority,
      color,
      group,
      returns: 0,
      isRedelivered: false,
      delivery: undefined,
    })
    this.#f.publish('q', [body], { priority })
    if (this.#below(3) === 0) this.#f.publish('other', 'x')
    for (const client of this.#clients) if (client.awaitsDry) this.#awaitDry(client)
  }

  #settle(item: Item): void {
    const [{ delivery }, dice] = [item, this.#below(8)]
    if (!delivery || dice > 4) return
    item.delivery = undefined
    if (dice === 0) Object.assign(item, { returns: item.returns + 1, isRedelivered: true })
    if (dice < 2) delivery.release(dice === 0)
    else if (this.#items.delete(item.body)) delivery.ack()
  }

  #purge(): void {
    assert.equal(this.#f.engine.purge(this.#f.queue('q')), this.#ready.length)
    for (const { body } of this.#ready) this.#items.delete(body)
  }

  #subscribe(): void {
    const colors = Math.min(1 + this.#below(12), 7)
    const client: Client = Object.assign(new TestReceiver(), {
      colors,
      awaitsDry: false,
      priority: Number(this.#below(4) === 0),
      isExclusive: this.#below(20) === 0,
      accepts:
        colors === 7 ? undefined : (message: QueueMessage) => (this.#itemOf(message).color & colors) > 0,
      groupOf: (message: QueueMessage) => this.#itemOf(message).group,
      deliver: (message: QueueMessage, delivery: Delivery) =>
        this.#delivered(client, this.#itemOf(message), delivery),
    })
    if (client.isExclusive) this.#owners.clear()
    this.#clients.push(client)
    client.subscription = this.#f.engine.subscribe(this.#f.queue('q'), client)
  }

  #delivered(client: Client, item: Item, delivery: Delivery): void {
    assert.ok(client.credit-- > 0 && this.#clients.includes(client))
    // a message of a higher priority may still wait for its commit
    assert.equal(
      item,
      this.#due(client).find(({ priority }) => this.#ignoresPriority || priority === item.priority),
    )
    assert.equal(delivery.returnCount, item.returns)
    assert.equal(delivery.isRedelivered, item.isRedelivered ?? delivery.isRedelivered)
    item.delivery = delivery
    if (item.group < 0) this.#owners.get(-item.group)?.delete(client)
    if (item.group > 0 && !this.#exclusive)
      this.#owners.set(item.group, new Set(this.#owners.get(item.group)).add(client))
  }

  #cancel(client: Client): void {
    client.subscription?.cancel()
    this.#clients = this.#clients.filter((each) => each !== client)
    for (const owners of this.#owners.values()) owners.delete(client)
  }

  #awaitDry(client: Client): void {
    client.awaitsDry = true
    client.subscription?.whenDrained?.(() => {
      assert.deepEqual([this.#due(client), client.awaitsDry], [[], true])
      client.awaitsDry = false
    })
  }

  async #browse(bodies: readonly string[]): Promise<void> {
    const browser = Object.assign(new TestReceiver(), { credit: 1e9 })
    const subscription = this.#f.engine.watch(this.#f.queue('q'), browser)
    assert.deepEqual(await this.#f.bodies('q'), bodies)
    assert.deepEqual(
      browser.got.map(({ body }) => body),
      this.#all.map(({ body }) => body),
    )
    for (const { delivery } of browser.got) delivery.ack()
    subscription.cancel()
  }

  async #restart(how: 'kill' | 'stop'): Promise<void> {
    if (how === 'kill') await this.#f.stored()
    await this.#f.restart(how)
    this.#clients = []
    this.#owners.clear()
    for (const item of this.#items.values()) {
      if (item.delivery) item.isRedelivered = true
      else if (how === 'kill') item.isRedelivered ||= undefined
      item.delivery = undefined
    }
  }
}

describe('a queue with selectors and groups', () => {
  for (let seed = 0; seed < SEEDS; seed++)
    it(`follows its model, seed ${seed}${seed > 1 ? ' [sweep]' : ''}`, async () => {
      const model = new Model(seed)
      for (let round = 0; round < 200; round++) await model.round()
    })
})
