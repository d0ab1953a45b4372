import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Timing } from '../../replication/raft/timing.ts'
import type { Cluster } from '../cluster.ts'

/** Time for the next leader to register, and longest time that a former one keeps its entry without one. */
const SUCCESSOR_MS = 500
const KEPT_MS_MAX = 4000

/**
 * Registers a member with the NameServers in its present role. A former leader keeps its entry until the next
 * one has replaced it: clients that read a route without a master in between would fail to send, although this
 * member passes their requests on.
 */
export class MemberRegistration {
  readonly #host: Host
  readonly #timing: Timing
  /** The connections of closed brokers. A NameServer drops an entry when its connection closes. */
  #former: Cluster[] = []
  #present: Cluster | undefined
  /** When this member may stop being registered as the master; undefined if it is not. */
  #keptUntilMs: number | undefined
  #isAnnounced = false
  #isLeaving = false
  #announcing: Promise<void> = Promise.resolve()

  constructor(host: Host, timing: Timing) {
    this.#timing = timing
    this.#host = host
  }

  /** Resolves when the NameServers have responded, or have had their time. */
  get settled(): Promise<void> {
    const announcing = this.#announcing
    return announcing.then(() => (announcing === this.#announcing ? undefined : this.settled))
  }

  opened(cluster: Cluster): void {
    this.#present = cluster
    this.#isAnnounced = false
    this.tick()
  }

  /** Called when the broker of this member begins to lead. */
  leads(): void {
    this.#keptUntilMs = undefined
    this.#announce()
  }

  /** Called when this member has entered a group, or its group has got or lost the name. */
  groupChanged(): void {
    if (this.#present && this.#isAnnounced && !this.#isLeaving) this.#announce()
  }

  /** Called when the broker is about to be closed. */
  closes(wasLeader: boolean): void {
    if (wasLeader) this.#keptUntilMs = this.#host.clock.monoMs() + this.#timing.ms(KEPT_MS_MAX)
    this.#present?.registration.pause()
    if (this.#present && this.#isAnnounced) this.#former.push(this.#present)
    else if (this.#present) void this.#close([this.#present])
    this.#present = undefined
  }

  /** Called when another member has begun to lead. */
  successorServes(): void {
    if (this.#keptUntilMs !== undefined)
      this.#keptUntilMs = Math.min(
        this.#keptUntilMs,
        this.#host.clock.monoMs() + this.#timing.ms(SUCCESSOR_MS),
      )
  }

  tick(): void {
    if (this.#host.clock.monoMs() < (this.#keptUntilMs ?? 0)) return
    this.#keptUntilMs = undefined
    if (this.#present && !this.#isAnnounced && !this.#isLeaving) this.#announce()
    else if (this.#former.length > 0 && (this.#isLeaving || !this.#present))
      void this.#close(this.#former.splice(0))
  }

  /** Called at a stop: this member registers no more, unless it becomes the leader. */
  leave(): void {
    this.#isLeaving = true
  }

  /** Unregisters. */
  async stop(): Promise<void> {
    await this.#present?.registration.unregister()
    await this.#close(this.#former.splice(0))
  }

  #announce(): void {
    const former = this.#former.splice(0)
    this.#isAnnounced = true
    this.#announcing = Promise.resolve(this.#present?.registration.announce())
      .catch((error) =>
        this.#host.log.error({ error: messageOf(error) }, 'could not register with the NameServers'),
      )
      .then(() => this.#close(former))
  }

  async #close(clusters: readonly Cluster[]): Promise<void> {
    await Promise.all(clusters.map((cluster) => cluster.close()))
  }
}
