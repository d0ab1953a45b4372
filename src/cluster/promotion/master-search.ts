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
  type CompetitorSearchResult,
  findCompetitor,
  leaveMaster,
  ownHistory,
  slaveAhead,
} from '../master-slave/competitor.ts'
import type { ReplicaGroupFile } from '../master-slave/replica-group-file.ts'
import type { ProcessParts } from '../process-parts.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import { commitsAtSlaves } from './slave-commits.ts'
import { takeQueueEnds } from './slave-queue-ends.ts'

/** How long a crashed master waits for a former slave, which may have replaced it and may start a little later. */
const FORMER_SLAVE_WAIT_MS_MAX = 15_000
const FORMER_SLAVE_POLL_MS = 500

interface MasterSearchParts
  extends Pick<ProcessParts, 'direct' | 'host' | 'namesrvAddrs' | 'signer' | 'turn'> {
  readonly config: ClusterSettings
  readonly note: ReplicaGroupFile
  /** Whether slaves or an operator have just confirmed the end of this master's log. */
  readonly isEndSettled: boolean
}

/** A starting master's search for other brokers of its group, before it opens its store and ports. */
export class MasterSearch {
  /** Whether only the master's process died, not its machine. That loses no data, so a short log means damage. */
  readonly wasKilled: boolean
  /** Whether this master has ended unexpectedly, and has not waited for its slaves since. */
  readonly #hasCrashed: boolean
  readonly #parts: MasterSearchParts
  readonly #client: RemotingClient
  readonly #epochs: readonly Epoch[]
  /** The running slaves, if there is no competitor. */
  #slaves: CompetitorSearchResult['slaves'] = []
  #timer: Timer | undefined

  constructor(parts: MasterSearchParts) {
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
   * Searches for a broker that keeps this one from accepting messages. If there is none and this one was a slave, the
   * other slaves leave the former master, as with `ternmq broker promote`.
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
    const search = (): Promise<CompetitorSearchResult> =>
      findCompetitor({
        ...{ ...own, client, log, brokerName, namesrvAddrs, slaves, otherSlaves, replacedBy },
        epochs: this.#epochs.map(({ id }) => id),
      })
    const found = await this.#waitForFormerSlaves(await search(), search)
    const requests = new GroupRequests({ brokerName, client, log })
    const how = { master: '', secret: haSecret }
    let { competitor } = found
    if (!competitor && note.wasSlave)
      await Promise.all(
        found.slaves.map(async ({ address, status }) => {
          // Skip a slave that already follows this broker, as it does if the broker first waited for a log repair.
          if (status?.masterAddress === own.ownAddress) return
          if ((await leaveMaster(requests, address, how)) === 'master') competitor = { address, has: 'name' }
        }),
      )
    if (competitor?.has === 'name' && slaves.includes(competitor.address))
      note.recordReplacedBy(competitor.address)
    if (!competitor) this.#slaves = found.slaves
    return competitor
  }

  /**
   * Returns `host:port` of the responding TernMQ slaves with messages. Omits those that replicate another master, as
   * this store may be a restored backup of that one.
   */
  runningSlaves(ownAddress: string): readonly string[] {
    return this.#slaves
      .filter(({ status }) => status && (!status.self.isInSync || status.masterAddress === ownAddress))
      .map(({ address }) => address)
  }

  /**
   * Returns a slave with messages that this broker lacks and must have as the master.
   * @param end the end of this broker's log
   */
  slaveAhead(end: number): Competitor | undefined {
    const { note } = this.#parts
    // An ASYNC_MASTER is allowed to lose its newest messages.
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
    const compared = this.#comparableSlaves
    if (compared.length >= note.replicaCount - 1) return undefined
    if (!note.wasSlave && !this.#hasCrashed) return compared.length > 0 ? undefined : 'one'
    const hasCurrentSlave = compared.some(({ hasCaughtUp, self }) => hasCaughtUp && !self.isDiverged)
    // If only the master's process was killed, nothing is lost, so a group with enough slaves need not wait for all.
    return this.wasKilled && hasCurrentSlave ? undefined : 'all'
  }

  /** Statuses of the slaves whose last epoch is in this log. A refused master reports no epochs. */
  get #comparableSlaves(): readonly ReplicationStatus[] {
    const { joining } = this.#parts.note
    return this.#slaves.flatMap(({ address, status }) => {
      if (!status || joining.some((each) => each.address === address)) return []
      const last = status.lastWritten ?? status.epochs?.at(-1)
      return this.#epochs.some(({ id }) => id === last) ? status : []
    })
  }

  /** With strictReplication, marks a former slave as not caught up, because it has restarted. */
  doubtCatchUp({ history }: Broker): void {
    const { config, note } = this.#parts
    if (config.strictReplication && note.wasSlave) history.caughtUp.forget()
  }

  /** Takes over the queue end offsets from the running slaves. */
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

  /** Closes the connections. If the search is waiting for other brokers, `run` never returns. */
  async stop(): Promise<void> {
    this.#timer?.cancel()
    await this.#client.close()
  }

  /** After a crash, repeats the search until another broker of the group responds, or the wait times out. */
  async #waitForFormerSlaves(
    first: CompetitorSearchResult,
    search: () => Promise<CompetitorSearchResult>,
  ): Promise<CompetitorSearchResult> {
    const { clock, log } = this.#parts.host
    if (!first.isAlone || first.competitor || !this.#hasCrashed) return first
    log.warn(
      {},
      'this master ended unexpectedly, and none of its former slaves responds. One of them may have replaced it, ' +
        `so this start waits for them for up to ${FORMER_SLAVE_WAIT_MS_MAX / 1000} s`,
    )
    const untilMs = clock.monoMs() + FORMER_SLAVE_WAIT_MS_MAX
    let found = first
    while (found.isAlone && clock.monoMs() < untilMs) {
      await new Promise<void>((resolve) => {
        this.#timer = clock.after(FORMER_SLAVE_POLL_MS, resolve)
      })
      found = await search()
    }
    return found
  }
}
