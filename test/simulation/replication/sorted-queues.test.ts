import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Broker } from '#ternmq/broker/broker.ts'
import { DEFAULT_QUEUE_RULES } from '#ternmq/broker/queues/model/queue-rules.ts'
import { publishTo, queueAt, TestBacklog } from '#ternmq/broker/test-kit/test-backlog.ts'
import { TestReceiver } from '#ternmq/broker/test-kit/test-queues.ts'
import type { Shape } from '../matrix/replicas.ts'
import { brokerOn, SortedReplicas } from '../raft/sorted-replicas.ts'

const MIB = 1024 * 1024

class Site extends SortedReplicas {
  readonly backlog = new TestBacklog()

  static async begin(shape: Shape, fileBytes = 65_536, capacityBytes = 256 * MIB): Promise<Site> {
    const site = new Site(shape)
    for (const machine of site.machines) {
      machine.disk.capacityBytes = capacityBytes
      machine.configure({
        mappedFileSizeCommitLog: String(fileBytes),
        mappedFileSizeConsumeQueue: '81920',
        ...{ cleanFileForciblyEnable: 'true', diskSpaceWarningLevelRatio: '90' },
      })
    }
    await site.start(site.machines)
    return site
  }

  /** @returns the new start of the log */
  async addSorted(machines = this.machines): Promise<number> {
    await this.backlog.add(brokerOn(this.first), this.clock, 100)
    return this.sort(machines)
  }

  /** A leader with a full disk can hand over at any time. */
  async serving(): Promise<Broker> {
    const find = () => this.machines.find(({ system }) => system?.broker?.queues.isServing)
    await this.until(() => find() !== undefined)
    return brokerOn(find() ?? assert.fail())
  }

  async countOf(name: string): Promise<number> {
    const broker = await this.serving()
    const { ready, unacked } = broker.queues.statusOf(queueAt(broker, name))
    return ready + unacked
  }

  /** @returns the number of messages in the queue `work` */
  async fillDisks(bodyBytes: number): Promise<number> {
    for (let broker = await this.serving(); !broker.queues.refusal; broker = await this.serving()) {
      while (!broker.queues.refusal) {
        for (let bytes = 0; bytes < 30_000; bytes += bodyBytes)
          publishTo(broker, ['work'], 'x'.repeat(bodyBytes))
        await this.clock.advance(10)
      }
      await this.clock.advance(11_000)
    }
    return this.countOf('work')
  }

  /** Consumes with a prefetch of 1. */
  async drain(name: string, outcome: 'ack' | 'reject'): Promise<void> {
    const endMs = this.clock.monoMs() + 300_000
    for (let left = await this.countOf(name); left > 0; left = await this.countOf(name)) {
      const broker = await this.serving()
      const { queues } = broker
      assert(this.clock.monoMs() < endMs, `${name} keeps ${left} messages: ${queues.refusal}`)
      queues.owner = {
        rulesOf: () => ({ ...DEFAULT_QUEUE_RULES, hasDeadLetters: true }),
        deadLetter: (_, message) => queues.publish(message.copy(), [queueAt(broker, 'dead')]),
      }
      queues.refreshRules()
      const receiver = Object.assign(new TestReceiver(), { credit: 1 })
      receiver.subscription = queues.subscribe(queueAt(broker, name), receiver)
      for (; await this.clock.advanceUntil(() => receiver.got.length > 0, 2000); receiver.grant(1))
        receiver.got.pop()?.delivery[outcome]()
      receiver.subscription.cancel()
    }
  }

  /** Lets the second machine take over, which must have the backlog, and continue it. */
  async takeOver(): Promise<void> {
    const { backlog, clock, machines, second } = this
    await clock.advance(3000)
    await this.untilInSync(machines)
    if (!brokerOn(second).queues.isServing) {
      const { error, exitCode } = await this.changeRole(second, 'promote --force')
      assert.equal(exitCode, 0, error)
    }
    await this.until(() => second.system?.broker?.queues.isServing === true)
    await backlog.add(brokerOn(second), clock, 1)
    await this.untilInSync(machines)
    await clock.advance(1000)
    for (const machine of machines) await backlog.check(brokerOn(machine), clock)
  }
}

for (const shape of ['pair', 'group'] as const)
  describe(`queues in a ${shape}`, () => {
    it('are sorted at each replica, and complete at a new one', async () => {
      const site = await Site.begin(shape)
      await site.addSorted()
      for (const { store } of site.machines.map(brokerOn))
        assert(store.log.end - store.log.minOffset + store.segments.bytes < store.log.end / 3)
      site.second.loseDisk()
      await site.takeOver()
    })

    it('are complete at a replica that was away for too long [sweep]', async () => {
      const site = await Site.begin(shape)
      const others = site.machines.filter((machine) => machine !== site.second)
      await site.addSorted()
      const { end } = brokerOn(site.second).store.log
      site.second.retire()
      await site.addSorted(others)
      await site.outwait()
      assert((await site.sort(others)) > end)
      site.second.start()
      await site.takeOver()
    })

    it('get damaged messages and journal entries from a replica', async () => {
      const site = await Site.begin(shape)
      await site.backlog.add(brokerOn(site.first), site.clock, 20)
      await site.sort()
      await site.backlog.add(brokerOn(site.first), site.clock, 2)
      await site.clock.advance(11_000)
      site.second.crash('kill')
      for (const text of ['kept 10.', 'idle']) site.damage(site.second, 'commitlog/segments', text)
      site.damage(site.second, 'commitlog', 'kept 20.')
      await site.takeOver()
    })

    it('take the largest record through replication, sorting and recovery [sweep]', async () => {
      const site = await Site.begin(shape, 16 * MIB)
      const bytes = 15 * MIB + 200 * 1024
      await site.backlog.add(brokerOn(site.first), site.clock, 1, { kept: bytes, dropped: bytes })
      await site.clock.advance(3000)
      assert((await site.sort()) > 0)
      site.second.loseDisk()
      await site.takeOver()
    })

    it('drain a full disk, and then take messages again [sweep]', async () => {
      const site = await Site.begin(shape, MIB / 4, 16 * MIB)
      const count = await site.fillDisks(30_000)
      assert.match((await site.serving()).queues.refusal ?? '', /queue work .*\(ternmq queue purge work\)/)
      // a slave must get the acks: without dead letters, the master's log does not leave it behind
      await site.drain('work', shape === 'group' ? 'reject' : 'ack')
      assert.equal(await site.countOf('dead'), shape === 'group' ? count : 0)
      await site.drain('dead', 'ack')
      await site.until(() => site.machines.every(({ disk }) => disk.space('/store').freeBytes > 12 * MIB))
      await site.takeOver()
    })
  })
