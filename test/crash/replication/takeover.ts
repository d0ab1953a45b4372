import { execFile } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { Auditor, assertNothingLost, assertSound } from '../../faults/audit.ts'
import { until } from '../../harness/eventually.ts'
import { MAIN } from '../../harness/server-process.ts'
import { retryRequest } from '../retry-request.ts'
import type { Cluster } from './cluster.ts'
import type { LinkState } from './ha-link.ts'
import { assertCommitted } from './offsets.ts'
import type { Site } from './site.ts'

/** State of the connection in the last moments of the master. */
const LAST_STATES: readonly LinkState[] = ['open', 'log', 'reports', 'slow']
const LAST_MS_MAX = 2000

/** How long the group may take to receive all messages of the new master. */
const RECEIVED_MS_MAX = 60_000

/**
 * Destroys the master and its store under load. Its slave becomes the master, and must have all
 * messages with SEND_OK. Afterwards, `cluster.master` is that broker, without load and slave.
 * @returns figures
 */
export async function takeOver(cluster: Cluster, random: Random): Promise<string> {
  const { link, load, master, slave } = cluster
  const state = LAST_STATES[randomBelow(random, LAST_STATES.length)] as LinkState
  link.set(state)
  await pause(randomBelow(random, LAST_MS_MAX))
  await master.broker.kill()
  await cluster.reader.holdCommits()
  await load.stop()
  master.erase()
  const isPromoted = randomBelow(random, 2) === 0
  if (isPromoted) await promote(slave)
  else {
    await slave.broker.kill()
    await slave.start({ brokerRole: 'ASYNC_MASTER' })
  }
  cluster.master = slave
  cluster.slave = master
  const counts = await audit(cluster)
  return `connection ${state}, by ${isPromoted ? 'command' : 'restart'}, ${counts}; other outcomes of this cycle: ${load.failureText}`
}

async function promote({ broker }: Site): Promise<void> {
  const address = `127.0.0.1:${broker.ports.broker}`
  await promisify(execFile)(process.execPath, [MAIN, 'broker', 'promote', address, '-n', broker.namesrv])
}

/** Compares the store of the master with the acknowledged messages, and what its group receives. */
async function audit(cluster: Cluster): Promise<string> {
  const { client, history, load, reader } = cluster
  for (const topic of history.topics) await retryRequest(() => client.admin.route(topic), 'topicNotExist')
  const auditor = new Auditor(history)
  const report = await auditor.check(client, history.topics)
  assertNothingLost(report)
  assertSound(report)
  // the slave applies a commit before the messages that were sent after it
  await assertCommitted(cluster, reader.committedBefore(load.lastSentMs))
  reader.forgetCommits()
  reader.isCommitting = true
  const missing = new Map([...auditor.places].map(([sequence, place]) => [place, sequence]))
  const isReceived = (): boolean => {
    for (const [place, sequence] of missing)
      if (reader.received.get(place) === sequence) missing.delete(place)
    return missing.size === 0
  }
  await until(isReceived, { what: 'the group to receive all messages', withinMs: RECEIVED_MS_MAX }).catch(
    (error: Error) => {
      throw new Error(
        `${error.message}; missing: ${missing.size}, ${[...missing.keys()].slice(0, 5).join('; ')}`,
      )
    },
  )
  if (reader.faults.length > 0) throw new Error(reader.faults.slice(0, 5).join('; '))
  return `${history.acked.size} messages with SEND_OK, 0 lost, ${report.readCount} stored`
}
