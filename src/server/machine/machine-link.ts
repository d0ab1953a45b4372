import type { CatalogueEdit } from '../../broker/tables/catalogue/section.ts'
import { CatalogueWatcher } from '../../cluster/catalogue/watcher.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { DirectAddresses } from '../../remoting/direct-addresses.ts'
import { RemotingClient } from '../../remoting/remoting-client.ts'
import { RequestDispatcher } from '../../remoting/request-dispatcher.ts'
import type { System } from '../system/system.ts'
import type { MachineCatalogue } from './machine-agent.ts'

/** A machine's connection to the catalogue. The keeper tracks its liveness, but changes do not wait for the machine. */
export class MachineLink implements MachineCatalogue {
  readonly #name: string
  readonly #clusterName: string
  readonly #onChange: () => void
  #watcher: CatalogueWatcher | undefined
  #client: RemotingClient | undefined

  constructor(name: string, clusterName: string, onChange: () => void) {
    this.#name = name
    this.#clusterName = clusterName
    this.#onChange = onChange
  }

  get log(): EntryLog | undefined {
    return this.#watcher?.isCaughtUp && this.#watcher.log.isConsistent ? this.#watcher.log : undefined
  }

  get problem(): string | undefined {
    return this.#watcher?.problem
  }

  /** Connects with the NameServers, credentials and certificates of a started system. */
  open(system: System): void {
    const { host, signer, timing, trust, turn } = system.clientParts
    const [dispatcher, direct] = [new RequestDispatcher(host.log), new DirectAddresses({})]
    const client = new RemotingClient({ ...host, turn, signer, dispatcher, direct })
    this.#client = client
    this.#watcher = new CatalogueWatcher({
      ...{ host, client, timing, trust, namesrvAddrs: system.namesrvAddrs(), clusterName: this.#clusterName },
      name: `machine:${this.#name}`,
      kinds: [CLUSTER.name, GROUPS.name, MACHINES.name],
      apply: this.#onChange,
    })
    void this.#watcher.caughtUp.then(this.#onChange)
    this.#watcher.start()
  }

  async change(edit: CatalogueEdit<void>): Promise<void> {
    await this.#watcher?.change(edit)
  }

  async close(): Promise<void> {
    this.#watcher?.stop()
    await this.#client?.close()
  }
}
