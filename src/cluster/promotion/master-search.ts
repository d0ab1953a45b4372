import type { Timer } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { RemotingClient } from '../../remoting/remoting-client.ts'
import { RequestDispatcher } from '../../remoting/request-dispatcher.ts'
import { type Epoch, Epochs } from '../../replication/epochs.ts'
import { AbortFile } from '../../store/recovery/abort-file.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import {
  type Competitor,
  type Found,
  findCompetitor,
  leaveMaster,
  ownHistory,
  slaveAhead,
} from '../master-slave/competitor.ts'
import type { GroupNote } from '../master-slave/group-note.ts'
import type { ProcessParts } from '../process-parts.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import { commitsAtSlaves } from './slave-commits.ts'
import { takeQueueEnds } from './slave-queue-ends.ts'

/**
 * After a failure of all machines, a master waits this long for a former slave: that one may have
 * replaced it, and may start a little later.
 */
const REUNION_MS_MAX = 15_000
const REUNION_POLL_MS = 500

interface Parts extends Pick<ProcessParts, 'direct' | 'host' | 'namesrvAddrs' | 'signer' | 'turn'> {
  readonly config: ClusterSettings
  readonly note: GroupNote
  /** See `Restart.isEndSettled`. */
  readonly isEndSettled: boolean
}

/** The search of a master for others of its name, before it opens its store and its ports. */
export class MasterSearch {
  /** Whether only the process of this master has ended. That loses nothing, so a log that is too short is damaged. */
  readonly wasKilled: boolean
  /** Whether this master has ended unexpectedly, and has not waited for its slaves since. */
  readonly #hasCrashed: boolean
  readonly #parts: Parts
  readonly #client: RemotingClient
  readonly #epochs: readonly Epoch[]
  /** The running slaves, if there is no competitor. */
  #slaves: Found['slaves'] = []
  #timer: Timer | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    const { config, direct, host, signer, turn } = parts
    const { clock, disk, log, net } = host
    const dispatcher = new RequestDispatcher(log)
    this.#client = new RemotingClient({ clock, net, log, turn, dispatcher, signer, direct })
    const abort = new AbortFile(disk, config.storePathRootDir, host)
    this.wasKilled = abort.isThere && !abort.mayBeTorn && !parts.note.wasSlave
    this.#hasCrashed = abort.isThere && !parts.isEndSettled
    this.#epochs = new Epochs(disk, config.storePathRootDir).list
  }

  /**
   * Searches for a broker because of which this one must not accept messages. If there is none, and
   * this one was a slave, the other slaves leave the former master, as with `ternmq broker promote`.
   */
  async run(own: {
    readonly ownAddress: string
    readonly isEmpty: boolean
  }): Promise<Competitor | undefined> {
    const { config, host, namesrvAddrs, note } = this.#parts
    const { brokerName, haSecret } = config
    const { log } = host
    const { registered: otherSlaves, replacedBy, slaves } = note
    const client = this.#client
    const search = (): Promise<Found> =>
      findCompetitor({
        ...{ ...own, client, log, brokerName, namesrvAddrs, slaves, otherSlaves, replacedBy },
        epochs: this.#epochs.map(({ id }) => id),
      })
    const found = await this.#reunited(await search(), search)
    const requests = new GroupRequests({ brokerName, client, log })
    const how = { master: '', secret: haSecret }
    let { competitor } = found
    if (!competitor && note.wasSlave)
      await Promise.all(
        found.slaves.map(async ({ address, status }) => {
          // it has followed this broker while that was held
          if (status?.masterAddress === own.ownAddress) return
          if ((await leaveMaster(requests, address, how)) === 'master') competitor = { address, has: 'name' }
        }),
      )
    if (competitor?.has === 'name' && slaves.includes(competitor.address)) note.replaced(competitor.address)
    if (!competitor) this.#slaves = found.slaves
    return competitor
  }

  /**
   * `host:port` of the TernMQ slaves with messages that have responded. Leaves out those that copy another master:
   * this store may be a restored backup of that one.
   */
  runningSlaves(ownAddress: string): readonly string[] {
    return this.#slaves
      .filter(({ status }) => status && (!status.self.isInSync || status.masterAddress === ownAddress))
      .map(({ address }) => address)
  }

  /**
   * Returns a slave with messages that this broker must have as the master, and does not have.
   * @param end end of the own log
   */
  ahead(end: number): Competitor | undefined {
    const { note } = this.#parts
    // an ASYNC_MASTER may lose its newest messages
    const isPromised = note.wasSlave || this.#isSync
    return slaveAhead(this.#slaves, { ...ownHistory(this.#epochs, end, note), end, isPromised })
  }

  get #isSync(): boolean {
    const { brokerRole, inSyncReplicas } = this.#parts.config
    return brokerRole === 'SYNC_MASTER' && inSyncReplicas > 1
  }

  /** With strictReplication, the slaves that must connect before this master trusts the end of its log. */
  get awaitedSlaves(): 'one' | 'all' | undefined {
    const { config, isEndSettled, note } = this.#parts
    if (!config.strictReplication || !config.waitForAbsentReplicas || isEndSettled) return undefined
    const isPromised = note.wasSlave || (this.#isSync && note.slaves.length > 0)
    if (!isPromised || !note.hasCopies) return undefined
    const compared = this.#compared
    if (compared.length >= note.replicaCount - 1) return undefined
    if (!note.wasSlave && !this.#hasCrashed) return compared.length > 0 ? undefined : 'one'
    const hasCurrentSlave = compared.some(({ hasCaughtUp, self }) => hasCaughtUp && !self.isDiverged)
    // a kill of the master alone loses nothing, and must not stop a group that has enough slaves for its sends
    return this.wasKilled && hasCurrentSlave ? undefined : 'all'
  }

  /** Reports of the slaves whose last messages have a place in this log. A refused master reports no epochs. */
  get #compared(): readonly ReplicationStatus[] {
    const { joining } = this.#parts.note
    return this.#slaves.flatMap(({ address, status }) => {
      if (!status || joining.some((each) => each.address === address)) return []
      const last = status.lastWritten ?? status.epochs?.at(-1)
      return this.#epochs.some(({ id }) => id === last) ? status : []
    })
  }

  /** With strictReplication, a former slave has not caught up since its start. */
  doubtCatchUp({ history }: Broker): void {
    const { config, note } = this.#parts
    if (config.strictReplication && note.wasSlave) history.caughtUp.forget()
  }

  /** See `takeQueueEnds`. */
  takeQueueEnds({ store }: Broker): Promise<void> {
    const { config, host } = this.#parts
    const { log } = host
    const requests = new GroupRequests({ brokerName: config.brokerName, client: this.#client, log })
    return takeQueueEnds({ requests, store, log }, this.#slaves)
  }

  /** Takes over the offsets that consumers have committed at the slaves. */
  async takeCommits({ store, tableCopies }: Broker): Promise<void> {
    const { config, host } = this.#parts
    const { log } = host
    const requests = new GroupRequests({ brokerName: config.brokerName, client: this.#client, log })
    tableCopies.takeCommits(await commitsAtSlaves({ requests, store, log }, this.#slaves))
  }

  /** Closes the connections. If the search waits for other brokers, `run` does not return. */
  async stop(): Promise<void> {
    this.#timer?.cancel()
    await this.#client.close()
  }

  /** Repeats a search until another broker of the group responds, if this one ended unexpectedly. */
  async #reunited(first: Found, search: () => Promise<Found>): Promise<Found> {
    const { clock, log } = this.#parts.host
    if (!first.isAlone || first.competitor || !this.#hasCrashed) return first
    log.warn(
      {},
      'this master ended unexpectedly, and none of its former slaves responds. One of them may have replaced it, ' +
        `so this start waits for them for up to ${REUNION_MS_MAX / 1000} s`,
    )
    const untilMs = clock.monoMs() + REUNION_MS_MAX
    let found = first
    while (found.isAlone && clock.monoMs() < untilMs) {
      await new Promise<void>((resolve) => {
        this.#timer = clock.after(REUNION_POLL_MS, resolve)
      })
      found = await search()
    }
    return found
  }
}
