import { newNameProblem, partsOfProblem } from './problem-text.ts'
import { adviceForLeader } from './raft-leader.ts'
import { refusedBrokers, statusAt, statusIfSupported, statusOfRefused } from './refused-brokers.ts'
import type { BrokerAddress, Servers } from './servers.ts'

interface CopyState {
  readonly isDiverged?: boolean | undefined
  readonly logEnd?: number | undefined
}

/** Finds the slave that has the most messages in its broker group. */
export async function mostCompleteSlave(
  cluster: Servers,
  slaves: readonly BrokerAddress[],
): Promise<BrokerAddress> {
  const [first] = slaves as readonly [BrokerAddress]
  if (slaves.length === 1) return first
  const copies = await Promise.all(
    slaves.map(async (slave) => ({ ...(await statusAt(cluster, slave.address))?.self, slave })),
  )
  return withMostMessages(copies)?.slave ?? first
}

/** Picks the replica with the most messages, the first on a tie. Diverged replicas rank last. */
export function withMostMessages<T extends CopyState>(copies: readonly T[]): T | undefined {
  const endOf = ({ isDiverged, logEnd = -1 }: T): number => (isDiverged ? -1 : logEnd)
  return copies.toSorted((one, other) => endOf(other) - endOf(one))[0]
}

/** Returns advice for the operator about a slave whose broker group has no master. */
export async function adviceForMaster(
  cluster: Servers,
  slave: Pick<BrokerAddress, 'address' | 'brokerName'>,
): Promise<string> {
  const { address } = slave
  const waiting = await adviceOfWaitingMaster(cluster, slave)
  if (waiting !== undefined) return waiting
  const status = await statusIfSupported(cluster, address)
  if (status === 'notSupported')
    return `start the master, or make its slave the master: set brokerRole=ASYNC_MASTER in the settings of ${address}, and restart it`
  if (status?.raft) return adviceForLeader(status.raft)
  // Do not advise promoting a renamed slave: it would be a second master with its former group's messages.
  const newName = status?.groupBefore && partsOfProblem(newNameProblem(status.groupBefore, address)).advice
  if (newName) return newName
  // An empty log suggests a new slave with a mistyped broker name.
  if (status?.self.logEnd === 0)
    return `start the master: ${address} has no messages. If its master is running, correct brokerName in the settings of ${address}, and restart it`
  const promote = `ternmq broker promote ${address}`
  return status?.self.isDiverged
    ? `start the master, which has messages that are missing at ${address}. Only if they are lost: ${promote} --force`
    : `start the master, or make its slave the master: ${promote}`
}

/** Fetches the advice of a master that has an empty log and refuses to serve, as this slave has the messages. */
async function adviceOfWaitingMaster(
  cluster: Servers,
  { address, brokerName }: Pick<BrokerAddress, 'address' | 'brokerName'>,
): Promise<string | undefined> {
  for (const namesrv of cluster.client.admin.namesrvAddresses)
    for (const [refused, name] of await refusedBrokers(cluster, namesrv)) {
      const status = name === brokerName ? await statusOfRefused(cluster, refused) : undefined
      if (status?.self.brokerId === 0 && status.masterAddress === address)
        return partsOfProblem(status.self.problem).advice
    }
  return undefined
}
