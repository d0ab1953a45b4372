import { messageOf } from '../../base/errors.ts'
import { endpointText } from '../../base/written/address.ts'
import type { ServingClearance } from '../../cluster/clearance.ts'
import type { UserWatchers } from '../../cluster/users/user-watchers.ts'
import type { KvConfig } from '../../nameserver/kv-config.ts'
import { CATALOGUE_NAMESPACE } from '../../protocol/catalogue/status.ts'
import { Timing } from '../../replication/raft/timing.ts'
import { advertisedHost } from '../config/addresses.ts'
import type { SharedParts } from './shared-parts.ts'

/** Blocks NameServer and dashboard logins until users are current, as some may have been revoked during downtime. */
export class UserGate {
  readonly #parts: SharedParts
  readonly #clearance: ServingClearance | undefined
  #expectsCatalogue: boolean
  #watchers: UserWatchers | undefined
  #isOpen = false
  #isClosed = false

  /**
   * @param clearance the broker's permission to serve; undefined without a broker
   * @param joins whether the machine is joining a cluster with a catalogue
   */
  constructor(parts: SharedParts, clearance: ServingClearance | undefined, joins = false) {
    this.#parts = parts
    this.#clearance = clearance
    this.#expectsCatalogue =
      joins || parts.auth.directory.wasInCatalogue || parts.config.values.catalogueGroup !== ''
  }

  get isWaiting(): boolean {
    const { auth, config } = this.#parts
    if (this.#isOpen || !auth.accounts || config.values.startWithoutCatalogue) return false
    const clearance = this.#clearance?.isChecked ? this.#clearance : undefined
    this.#isOpen = (clearance?.isCleared ?? this.#watchers?.isCaughtUp) === true
    return !this.#isOpen && (this.#expectsCatalogue || clearance !== undefined)
  }

  /** Makes a NameServer without a broker load users from each catalogue listed in its key-value store, now or later. */
  follow(kv: KvConfig, port: number, namesrvAddrs: readonly string[]): void {
    const { auth, config, host } = this.#parts
    if (this.#clearance || !auth.accounts) return
    const clusterNames = (): string[] => [...(kv.list(CATALOGUE_NAMESPACE)?.keys() ?? [])]
    const update = async (): Promise<void> => {
      const { UserWatchers } = await import('../../cluster/catalogue-code.ts')
      if (this.#isClosed) return
      const own = advertisedHost(config.values)
      const address = endpointText({ host: own, port })
      const name = `NameServer ${endpointText({ host: config.values.machineName || own, port })}`
      const { directory, signer } = auth
      const timing = new Timing(config.values.raftElectionTimeoutMs)
      this.#watchers ??= new UserWatchers({
        ...this.#parts,
        address,
        directory,
        name,
        namesrvAddrs,
        signer,
        timing,
      })
      this.#watchers.follow(clusterNames())
      auth.view = this.#watchers.view
      if (clusterNames().length === 0) this.#expectsCatalogue = false
    }
    kv.onChange = (namespace) => {
      if (namespace === CATALOGUE_NAMESPACE)
        update().catch((error) =>
          host.log.error({ error: messageOf(error) }, 'the NameServer cannot follow the catalogue'),
        )
    }
    // Stop only if the namespace is missing. An empty one had a catalogue, whose entry an operator or restore deleted.
    if (!kv.list(CATALOGUE_NAMESPACE)) return
    this.#expectsCatalogue = true
    kv.onChange(CATALOGUE_NAMESPACE)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#watchers?.close()
  }
}
