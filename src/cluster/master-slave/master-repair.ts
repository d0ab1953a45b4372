import { Scope } from '../../base/scope.ts'
import { supportsReplicaCalls } from '../../replication/calls/replica-calls.ts'
import { type Epochs, lastWrittenEpoch } from '../../replication/epochs.ts'
import type { HaMaster } from '../../replication/master/ha-master.ts'
import { LogRepairer } from '../../replication/repair/log-repairer.ts'
import { RangeService } from '../../replication/repair/range-service.ts'
import { awaitedReplicasText } from '../../replication/segments/repair-parts.ts'
import type { SlaveHello } from '../../replication/stream/handshake.ts'
import { JoiningSlaves } from './joining-slaves.ts'
import type { ReplicationParts } from './replication-parts.ts'

const POLL_MS = 100

/** A running slave connects within this time, so it does not count as absent earlier. */
const CONNECT_MS_MAX = 6000

/** Lets a master repair its log from its slaves, and the slaves repair theirs from the master. */
export class MasterRepair {
  readonly joining: JoiningSlaves
  readonly #parts: ReplicationParts
  readonly #master: HaMaster
  readonly #service: RangeService
  readonly #repairer: LogRepairer
  readonly #scope: Scope

  constructor(parts: ReplicationParts, master: HaMaster) {
    const { config, host, store } = parts
    const { calls } = master
    this.#parts = parts
    this.#master = master
    this.joining = new JoiningSlaves(parts, master, (slave) => this.#repairer.segments.isRepairing(slave))
    this.#scope = new Scope(host.clock)
    this.#service = new RangeService({ store, calls, isMaster: true })
    this.#repairer = new LogRepairer({
      ...{ host, store, calls },
      isMaster: true,
      isCompacted: (topic) => parts.broker.policies.of(topic).isCompacted,
      othersThan: (answered) => this.#describeAbsentSlaves(answered),
      waitsForAbsent: () => config.waitForAbsentReplicas,
    })
  }

  /** Whether a slave is still fetching missing parts of the log or of segments. */
  isRepairing(slave: string): boolean {
    return this.#service.isRepairing(slave) || this.#repairer.segments.isRepairing(slave)
  }

  start(): void {
    this.#repairer.start()
  }

  stop(): void {
    this.#scope.close()
    this.#repairer.stop()
  }

  /**
   * Called before a slave's log is compared. If the master's log has lost its end, learns the length from the slave.
   */
  learnEnd(slave: SlaveHello, { list }: Epochs): void {
    const { store } = this.#parts
    if (!store.damage.isEndInDoubt || slave.end <= store.log.end || !supportsReplicaCalls(slave.release))
      return
    const written = lastWrittenEpoch(slave.epochs, slave.end)
    if (!written || written.id !== lastWrittenEpoch(list, slave.end)?.id) return
    store.damage.isEndOpen = true
    store.extendTo(slave.end)
  }

  /** Called when a slave is accepted. An empty or new one cannot confirm the master's log end, so all others must. */
  connected(slave: SlaveHello): void {
    const { note, store } = this.#parts
    const { damage, log } = store
    this.joining.connected(slave)
    const isNew =
      (slave.end === 0 && log.end > 0) || note.joining.some(({ address }) => address === slave.address)
    if (!damage.isEndUnchecked || !isNew) return
    damage.isEndOpen = true
    damage.tryToSave()
  }

  /** Calls back when this master's log is complete enough to accept messages, and at each poll until `stop`. */
  whenComplete(callback: (wasEndInDoubt: boolean) => void): void {
    const { config, host, store } = this.#parts
    const { damage } = store
    const wasEndInDoubt = damage.isEndInDoubt
    const absentFromMs = host.clock.monoMs() + CONNECT_MS_MAX
    this.#scope.every(POLL_MS, () => {
      if (this.#master.slaves.length > 0) damage.isEndUnchecked = false
      if (damage.blocksMasterRole) return
      const others =
        damage.isEndInDoubt && (config.waitForAbsentReplicas || host.clock.monoMs() < absentFromMs)
          ? this.#describeAbsentSlaves(this.#master.calls.peers())
          : undefined
      if (others !== undefined) {
        damage.obstacle = this.#waitReasonText(others)
        return
      }
      damage.isEndOpen = false
      damage.isEndUnchecked = false
      callback(wasEndInDoubt)
    })
  }

  #waitReasonText(others: string): string {
    const { config, note, store } = this.#parts
    const wait = store.damage.isEndOpen
      ? awaitedReplicasText(others)
      : 'no slave has been compared with it yet. Start a slave'
    const count = Math.min(1 + this.#master.slaves.length, note.replicaCount)
    return `${wait}. Only if the stores of the missing replicas are lost, run: ternmq broker set-replicas ${config.brokerName} ${count}`
  }

  /** Describes the slaves still to wait for. Connected RocketMQ and older slaves do not count: they cannot be asked. */
  #describeAbsentSlaves(answered: readonly string[]): string | undefined {
    // Count only connected slaves: one that left after answering may be back under another address.
    const addresses = this.#master.slaves
      .filter(
        ({ member }) => !member || !supportsReplicaCalls(member.release) || answered.includes(member.address),
      )
      .map(({ address, member }) => member?.address ?? address)
    const count = this.joining.countBesides(addresses)
    if (count <= 0) return undefined
    return count === 1 ? 'a slave that is not connected' : `${count} slaves that are not connected`
  }
}
