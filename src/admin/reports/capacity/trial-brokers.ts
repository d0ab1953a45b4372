import { MqError } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { SILENT_LOG } from '../../../base/silent-log.ts'
import { connectAs } from '../../../client/connect.ts'
import type { Client } from '../../../client/index.ts'
import { Cluster, isMaster } from '../../cluster/cluster.ts'
import type { TrialBrokers, TrialShape, Usage } from './machine.ts'

const LOOPBACK = '127.0.0.1'

/** How long to wait for the trial brokers to become usable, and how often to poll them. */
const READY_MS_MAX = 60_000
const POLL_MS = 50

/** Settings for all benchmark brokers. They tolerate a nearly full disk, as the command has checked the free space. */
const COMMON_SETTINGS: Settings = {
  listenPort: 0,
  grpcServerMode: 'disabled',
  autoCreateTopicEnable: true,
  diskMaxUsedSpaceRatio: 100,
  diskSpaceCleanForciblyRatio: 100,
  diskSpaceWarningLevelRatio: 100,
  // Leave room for the largest test body plus its properties.
  maxMessageSize: '5MiB',
}

export type Settings = Readonly<Record<string, string | number | boolean>>

/** A NameServer or broker process that the benchmark has started. */
export interface TrialServer {
  readonly started: Promise<unknown>
  /** Queries the server's state. `problem` is empty if clients can use the broker. */
  queryState(): Promise<{ readonly problem: string; readonly isLeader: boolean; readonly usage?: Usage }>
}

/** A temporary folder in which the benchmark starts its servers. */
export interface TrialSandbox {
  start(command: 'namesrv' | 'broker', settings: Settings): TrialServer
  freePort(address: string, planned: ReadonlySet<number>): Promise<number>
  /** Ends the servers, and deletes the folder. */
  remove(): Promise<void>
}

interface Trial {
  readonly site: TrialSandbox
  readonly shape: TrialShape
  readonly signal: AbortSignal
}

/** Starts a NameServer and the requested brokers, each in its own process. */
export async function startTrialBrokers(host: Host, { shape, signal, site }: Trial): Promise<TrialBrokers> {
  const clients: Client[] = []
  const stop = async (): Promise<void> => {
    await Promise.allSettled(clients.map((client) => client.close()))
    await site.remove()
  }
  try {
    const [namesrvPort = 0, ...peerPorts] = await freePorts(site, 1 + shape.replicas)
    const namesrv = `${LOOPBACK}:${namesrvPort}`
    await site.start('namesrv', { namesrvPort, storePathRootDir: 'namesrv' }).started
    const brokers = settingsOf(shape, peerPorts).map((own, index) => {
      const { flushDiskType } = shape
      const place = { namesrvAddr: namesrv, storePathRootDir: `broker-${index}`, brokerName: 'trial' }
      return site.start('broker', { ...COMMON_SETTINGS, ...place, flushDiskType, ...own })
    })
    await Promise.all(brokers.map(({ started }) => started))
    const connect = async (): Promise<Client> => {
      const client = await connectAs(undefined, { namesrv, log: SILENT_LOG })
      clients.push(client)
      return client
    }
    const leader = await whenUsable(host, { brokers, cluster: new Cluster(await connect()), signal })
    return { connect, stop, usage: () => usageOf(leader) }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Returns the settings that differ between the trial brokers, one entry per broker. */
function settingsOf({ replicas }: TrialShape, ports: readonly number[]): Settings[] {
  const [haListenPort = 0] = ports
  if (replicas === 1) return [{ haListenPort }]
  if (replicas === 2)
    return [
      { brokerRole: 'SYNC_MASTER', inSyncReplicas: 2, haListenPort },
      { brokerRole: 'SLAVE', brokerId: 1, haMasterAddress: `${LOOPBACK}:${haListenPort}` },
    ]
  const dLegerPeers = ports.map((port, index) => `n${index}-${LOOPBACK}:${port}`).join(';')
  const group = { enableDLegerCommitLog: true, dLegerGroup: 'trial', dLegerPeers, raftLingerMs: 0 }
  return ports.map((_, index) => ({ ...group, dLegerSelfId: `n${index}` }))
}

/** Waits until all brokers are ready and registered, and returns their master or leader. */
async function whenUsable(
  { clock }: Host,
  { brokers, cluster, signal }: { brokers: readonly TrialServer[]; cluster: Cluster; signal: AbortSignal },
): Promise<TrialServer> {
  const untilMs = clock.monoMs() + READY_MS_MAX
  for (;;) {
    signal.throwIfAborted()
    const states = await Promise.all(brokers.map((broker) => broker.queryState()))
    const leader = brokers[states.findIndex(({ isLeader }) => isLeader)]
    const problem = states.find((state) => state.problem !== '')?.problem
    const listed = await cluster.brokers()
    // Wait until a master is listed: a new leader can still be listed as a follower, and then no route leads to it.
    if (leader && !problem && listed.length === brokers.length && listed.some(isMaster)) return leader
    if (clock.monoMs() > untilMs)
      throw new MqError(
        'timeout',
        `the brokers were not ready after ${READY_MS_MAX / 1000} s: ${problem ?? 'no leader'}`,
      )
    await new Promise<void>((resolve) => clock.after(POLL_MS, resolve))
  }
}

async function usageOf(leader: TrialServer): Promise<Usage> {
  const { isLeader, usage } = await leader.queryState()
  if (isLeader && usage) return usage
  throw new MqError(
    'refused',
    'the Raft group has changed its leader. Run the command again when the machine is quiet',
  )
}

async function freePorts(site: TrialSandbox, count: number): Promise<number[]> {
  const ports = new Set<number>()
  while (ports.size < count) ports.add(await site.freePort(LOOPBACK, ports))
  return [...ports]
}
