import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Timing } from '../../replication/raft/timing.ts'
import type { Cluster } from '../cluster.ts'

/** Time for the next leader to register, and the longest time that a former leader keeps its entry without one. */
const SUCCESSOR_MS = 500
const LEADER_ENTRY_KEPT_MS = 4000

/**
 * Registers a Raft member with the NameServers in its current role. A former leader keeps its entry until the next one
 * replaces it: it still forwards requests, but clients cannot send by a route without a master.
 */
export class MemberRegistration {
  readonly #host: Host
  readonly #timing: Timing
  /** The connections of closed brokers, kept open because a NameServer drops an entry when its connection closes. */
  #formerClusters: Cluster[] = []
  #currentCluster: Cluster | undefined
  /** Until when this former leader stays registered as the master. Undefined if it is not. */
  #keptUntilMs: number | undefined
  #isAnnounced = false
  #isLeaving = false
  #announcing: Promise<void> = Promise.resolve()

  constructor(host: Host, timing: Timing) {
    this.#timing = timing
    this.#host = host
  }

  /** Resolves when the NameServers have responded or timed out. */
  get settled(): Promise<void> {
    const announcing = this.#announcing
    return announcing.then(() => (announcing === this.#announcing ? undefined : this.settled))
  }

  opened(cluster: Cluster): void {
    this.#currentCluster = cluster
    this.#isAnnounced = false
    this.tick()
  }

  /** Called when the broker of this member begins to lead. */
  leads(): void {
    this.#keptUntilMs = undefined
    this.#announce()
  }

  /** Called when this member has entered a Raft group, or its group has gained or lost the brokerName. */
  groupChanged(): void {
    if (this.#currentCluster && this.#isAnnounced && !this.#isLeaving) this.#announce()
  }

  /** Called when the broker is about to be closed. */
  onBrokerClosing(wasLeader: boolean): void {
    if (wasLeader) this.#keptUntilMs = this.#host.clock.monoMs() + this.#timing.ms(LEADER_ENTRY_KEPT_MS)
    this.#currentCluster?.registration.pause()
    if (this.#currentCluster && this.#isAnnounced) this.#formerClusters.push(this.#currentCluster)
    else if (this.#currentCluster) void this.#close([this.#currentCluster])
    this.#currentCluster = undefined
  }

  /** Called when another member has begun to lead. */
  onSuccessorLeading(): void {
    if (this.#keptUntilMs !== undefined)
      this.#keptUntilMs = Math.min(
        this.#keptUntilMs,
        this.#host.clock.monoMs() + this.#timing.ms(SUCCESSOR_MS),
      )
  }

  tick(): void {
    if (this.#host.clock.monoMs() < (this.#keptUntilMs ?? 0)) return
    this.#keptUntilMs = undefined
    if (this.#currentCluster && !this.#isAnnounced && !this.#isLeaving) this.#announce()
    else if (this.#formerClusters.length > 0 && (this.#isLeaving || !this.#currentCluster))
      void this.#close(this.#formerClusters.splice(0))
  }

  /** Called at a stop: this member registers no more, unless it becomes the leader. */
  leave(): void {
    this.#isLeaving = true
  }

  /** Unregisters from the NameServers and closes the former brokers' connections. */
  async stop(): Promise<void> {
    await this.#currentCluster?.registration.unregister()
    await this.#close(this.#formerClusters.splice(0))
  }

  #announce(): void {
    const former = this.#formerClusters.splice(0)
    this.#isAnnounced = true
    this.#announcing = Promise.resolve(this.#currentCluster?.registration.announce())
      .catch((error) =>
        this.#host.log.error({ error: messageOf(error) }, 'could not register with the NameServers'),
      )
      .then(() => this.#close(former))
  }

  async #close(clusters: readonly Cluster[]): Promise<void> {
    await Promise.all(clusters.map((cluster) => cluster.close()))
  }
}
