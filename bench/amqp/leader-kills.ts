// Kills the leader of a Raft group that has both a million queues and a backlog of ten million, while a client publishes.
import assert from 'node:assert/strict'
import { truncateSync } from 'node:fs'
import { join } from 'node:path'
import type { ConfirmChannel } from 'amqplib'
import type { BrokerProcess } from '../../test/harness/broker-process.ts'
import { startCluster } from '../../test/harness/cluster.ts'
import { freePorts } from '../../test/harness/free-ports.ts'
import { testFolder } from '../../test/harness/test-end.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { pause, poll } from '../peer/interruption.ts'
import { backlogCount, fillBacklog, runLoad, withChannel } from './amqp-load.ts'
import { MILLION } from './large-states.ts'
import { type Server, serverAt } from './servers.ts'

const QUEUE = 'numbers'
const LOAD_MS = 500

export function measureLeaderKills({ note, runs, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const { spare } = await freePorts({ brokerCount: 3 })
    const portOf = (index: number): number => spare + 10 * index
    const dir = testFolder(t, storeParent)
    const logOf = (index: number): string => join(dir, `n${index}.log`)
    const cluster = await startCluster({
      t,
      shape: 'raft',
      each: (index) => ({
        dir: join(dir, `n${index}`),
        logPath: logOf(index),
        settings: { amqpListenPort: portOf(index) },
      }),
    })
    const at = (broker: BrokerProcess): Server => serverAt(broker, portOf(cluster.brokers.indexOf(broker)))
    const [count, numbers] = [scaled(MILLION), new Numbers()]
    let leader = await cluster.leader()
    await withChannel(at(leader), (channel) => channel.assertQueue(QUEUE))
    await runLoad(at(leader), { load: 'spread', count, coalesces: true })
    // the log has an audit line for each queue, and the harness would read it during the first kill
    truncateSync(logOf(cluster.brokers.indexOf(leader)))
    note('ternmq', 'Raft group: msgs/s into the backlog', (await fillBacklog(at(leader), 10 * count)).perS)
    for (let kill = 0; kill < 2 * runs; kill++) {
      const publishing = assert.rejects(
        withChannel(at(leader), (channel) => numbers.publish(channel, Number.POSITIVE_INFINITY)),
      )
      await pause(LOAD_MS)
      const [killedMs, killed] = [performance.now(), leader.kill()]
      const other = at(cluster.broker(leader === cluster.broker(0) ? 1 : 0))
      await publishing
      await poll(() => withChannel(other, (channel) => numbers.publish(channel, 1)), {
        what: 'a confirm',
        everyMs: 20,
        isFinal: () => false,
      })
      note(
        'ternmq',
        'Raft group: leader killed until the next confirm, s',
        (performance.now() - killedMs) / 1000,
        'at most 2',
      )
      await killed
      await leader.start()
      leader = await cluster.settled()
    }
    const kept =
      (await runLoad(at(leader), { load: 'count', count, coalesces: true })).count +
      (await backlogCount(at(leader)))
    const lost = 11 * count - kept + (await withChannel(at(leader), (channel) => numbers.countLost(channel)))
    note('ternmq', 'Raft group: confirmed messages lost', lost, '0')
  })
}

/** Numbered messages, of which it remembers the confirmed ones. */
class Numbers {
  readonly #confirmed = new Set<string>()
  #next = 0

  async publish(channel: ConfirmChannel, count: number): Promise<void> {
    for (let sent = 0; sent < count; sent++) {
      const body = String(this.#next++)
      channel.sendToQueue(QUEUE, Buffer.from(body), { persistent: true })
      await channel.waitForConfirms()
      this.#confirmed.add(body)
    }
  }

  async countLost(channel: ConfirmChannel): Promise<number> {
    for (let message = await channel.get(QUEUE); message; message = await channel.get(QUEUE))
      this.#confirmed.delete(String(message.content))
    return this.#confirmed.size
  }
}
