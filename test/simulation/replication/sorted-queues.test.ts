import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PLAIN_RULES } from '#ternmq/broker/queues/model/queue-rules.ts'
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

    it('are complete at a replica that was away for too long', async () => {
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

    it.skip('drain a full disk with a prefetch of 1 and dead letters, and then take messages again [sweep]', async () => {
      const site = await Site.begin(shape, MIB / 2, 16 * MIB)
      const { clock } = site
      const broker = brokerOn(site.first)
      const { queues } = broker
      queues.owner = {
        rulesOf: () => ({ ...PLAIN_RULES, hasDeadLetters: true }),
        deadLetter: (_, message) => queues.publish(message.copy(), [queueAt(broker, 'dead')]),
      }
      let count = 0
      for (; queues.refusal === undefined; count++) {
        publishTo(broker, ['work'], 'x'.repeat(30_000))
        await clock.advance(10)
      }
      await clock.advance(11_000)
      assert.match(queues.refusal ?? '', /rmq_sys_QUEUES .* consumed or purged/)
      for (const name of ['work', 'dead']) {
        const receiver = new TestReceiver()
        receiver.subscription = queues.subscribe(queueAt(broker, name), receiver)
        for (let left = count; left > 0; left--) {
          receiver.grant(1)
          assert(
            await clock.advanceUntil(() => receiver.got.length > 0, 60_000),
            `${name} keeps ${left}: ${queues.refusal}`,
          )
          receiver.got.pop()?.delivery[name === 'work' ? 'reject' : 'ack']()
        }
      }
      await site.until(() => site.machines.every(({ disk }) => disk.space('/store').freeBytes > 12 * MIB))
      await site.takeOver()
    })
  })
