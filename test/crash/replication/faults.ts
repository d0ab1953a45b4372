import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { ClientError } from '#ternmq/client/index.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { monotonicMs } from '../../faults/history.ts'
import { until } from '../../harness/eventually.ts'
import type { Cluster } from './cluster.ts'
import type { LinkState } from './ha-link.ts'
import { assertCommitted } from './offsets.ts'

/** How long a process is suspended: longer than any timeout of clients and brokers. */
const SUSPENDED_MS = 20_000

/** Free space of a disk that is about to be full. */
const LEFT_BYTES = 2 * 1024 * 1024
const FULL_MS_MAX = 60_000
const STILL_FULL_MS = 1000

/** How long a connection is disturbed. */
const LINK_MS = 2500

/** Longest time between a kill and the next start. */
const DOWN_MS_MAX = 1500

type Role = 'master' | 'slave'

export interface Fault {
  readonly title: string
  /** Causes the fault and ends it. */
  readonly run: () => Promise<void>
}

/** The faults of a cycle, in random order. Every second cycle has the same ones for the other role. */
export function faultsOf(cluster: Cluster, random: Random, cycle: number): Fault[] {
  const [one, other]: readonly Role[] = cycle % 2 === 0 ? ['master', 'slave'] : ['slave', 'master']
  const faults: Fault[] = [
    { title: 'kill -9 of the master', run: () => killed(cluster, 'master', random) },
    { title: 'kill -9 of the slave', run: () => killed(cluster, 'slave', random) },
    { title: `SIGSTOP of the ${one}`, run: () => suspended(cluster, one as Role) },
    ...(['closed', 'log', 'reports', 'slow'] as const).map((state) => ({
      title: `the connection is disturbed (${state})`,
      run: () => disturbed(cluster, state),
    })),
  ]
  if (cluster.master.disk)
    faults.push({ title: `full disk of the ${other}`, run: () => full(cluster, other as Role) })
  return shuffled(faults, random)
}

async function killed(cluster: Cluster, role: Role, random: Random): Promise<void> {
  const { reader } = cluster
  const site = cluster[role]
  // without held commits, the group continues at the slave, and commits there
  const isChecked = role === 'master' && randomBelow(random, 2) === 0
  if (isChecked) await reader.holdCommits()
  try {
    const committed = reader.committedBefore(monotonicMs())
    await site.broker.kill()
    await pause(randomBelow(random, DOWN_MS_MAX))
    await site.start()
    if (isChecked) await assertCommitted(cluster, committed)
  } finally {
    reader.isCommitting = true
  }
}

async function suspended(cluster: Cluster, role: Role): Promise<void> {
  const { broker } = cluster[role]
  broker.process.signal('SIGSTOP')
  await pause(SUSPENDED_MS)
  broker.process.signal('SIGCONT')
}

async function disturbed({ link }: Cluster, state: LinkState): Promise<void> {
  link.set(state)
  await pause(LINK_MS)
  link.set('open')
}

async function full(cluster: Cluster, role: Role): Promise<void> {
  const { history, load } = cluster
  const { disk } = cluster[role]
  if (!disk) throw new Error('the broker has no disk of its own')
  const { unsureCount } = history
  disk.fill(LEFT_BYTES)
  if (role === 'master') await load.waitForRefusal(isFull, FULL_MS_MAX)
  else
    await until(() => history.unsureCount > unsureCount, {
      what: 'a message without a copy',
      withinMs: FULL_MS_MAX,
    })
  await pause(STILL_FULL_MS)
  disk.dropBallast()
}

function isFull({ responseCode }: ClientError): boolean {
  return responseCode === ResponseCode.SERVICE_NOT_AVAILABLE
}

export function shuffled<Each>(faults: readonly Each[], random: Random): Each[] {
  const left = [...faults]
  return faults.flatMap(() => left.splice(randomBelow(random, left.length), 1))
}
