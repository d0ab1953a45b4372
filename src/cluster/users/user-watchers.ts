import type { UserDirectory } from '../../auth/user-directory.ts'
import { USER_KINDS, UserView } from '../../auth/user-view.ts'
import type { Host } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import type { Entry } from '../../protocol/catalogue/entry.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import type { RequestSigner } from '../../protocol/frame/signature.ts'
import { DirectAddresses } from '../../remoting/direct-addresses.ts'
import { RemotingClient } from '../../remoting/remoting-client.ts'
import { RequestDispatcher } from '../../remoting/request-dispatcher.ts'
import type { Timing } from '../../replication/raft/timing.ts'
import { CatalogueWatcher } from '../catalogue/watcher.ts'

interface UserWatchersParts {
  readonly host: Host
  readonly turn: Turn
  readonly signer: RequestSigner | undefined
  readonly timing: Timing
  readonly directory: UserDirectory
  readonly namesrvAddrs: readonly string[]
  /** This server's name as a catalogue watcher, unique in the cluster. */
  readonly name: string
  readonly address: string
}

/** Keeps the users of a standalone NameServer in sync with the catalogues of its clusters. */
export class UserWatchers {
  readonly view: UserView
  readonly #parts: UserWatchersParts
  readonly #client: RemotingClient
  /** The catalogue watchers, by cluster name. */
  readonly #watchers = new Map<string, CatalogueWatcher>()

  constructor(parts: UserWatchersParts) {
    const { directory, host, signer, turn } = parts
    const [dispatcher, direct] = [new RequestDispatcher(host.log), new DirectAddresses({})]
    this.view = new UserView(directory, host.log)
    this.#parts = parts
    this.#client = new RemotingClient({ ...host, turn, signer, dispatcher, direct })
  }

  /** Whether any cluster's catalogue is caught up. Other clusters' users are removed until theirs catch up too. */
  get isCaughtUp(): boolean {
    return this.view.clusterIds.length > 0
  }

  follow(clusterNames: readonly string[]): void {
    for (const [clusterName, watcher] of this.#watchers) {
      if (clusterNames.includes(clusterName)) continue
      watcher.stop()
      this.#watchers.delete(clusterName)
      this.view.leaveCatalogue()
      this.#update()
    }
    for (const clusterName of clusterNames.filter((name) => !this.#watchers.has(name))) {
      const apply = (entries: Entry[], log: EntryLog): void => {
        // The watcher has started over, so compare all users again.
        if (entries[0] === log.pageAfter(0, USER_KINDS).entries[0]) this.view.reset()
        this.#update(log)
      }
      const watcher = new CatalogueWatcher({
        ...this.#parts,
        client: this.#client,
        clusterName,
        kinds: USER_KINDS,
        apply,
      })
      this.#watchers.set(clusterName, watcher)
      watcher.start()
    }
  }

  async close(): Promise<void> {
    for (const watcher of this.#watchers.values()) watcher.stop()
    await this.#client.close()
  }

  #update(current?: EntryLog): void {
    this.view.follow(
      [...this.#watchers.values()].flatMap(({ isCaughtUp, log }) =>
        isCaughtUp || log === current ? log : [],
      ),
    )
  }
}
