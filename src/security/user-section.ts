import type { UserDirectory } from '../auth/user-directory.ts'
import type { UserReplication } from '../auth/user-replication.ts'
import { UserView } from '../auth/user-view.ts'
import { messageOf } from '../base/errors.ts'
import type { Logger } from '../base/host.ts'
import type { Broker } from '../broker/broker.ts'
import type { CatalogueSection } from '../broker/tables/catalogue/section.ts'
import { USERS, type UserEntry } from '../protocol/catalogue/access-kinds.ts'

/** Syncs a broker's users with the catalogue. Leaders and followers each read them from their own catalogue copy. */
export class UserSection implements CatalogueSection<UserEntry> {
  readonly kind: typeof USERS = USERS
  readonly view: UserView
  readonly #catalogue: Broker['catalogue']
  readonly #log: Logger
  readonly #directory: UserDirectory
  readonly #copies: UserReplication | undefined

  constructor(
    { catalogue, host }: Pick<Broker, 'catalogue' | 'host'>,
    directory: UserDirectory,
    copies?: UserReplication,
  ) {
    this.view = new UserView(directory, host.log, catalogue.group)
    this.#catalogue = catalogue
    this.#log = host.log
    this.#directory = directory
    this.#copies = copies
    directory.catalogue = catalogue
    catalogue.add(this)
    catalogue.listen(() => this.#onCatalogueChanged())
    if (copies)
      copies.onApplied = () => {
        this.view.reset()
        this.#onCatalogueChanged()
      }
    if (directory.wasInCatalogue && !catalogue.isJoined) this.view.leaveCatalogue()
    this.#syncFromCatalogue()
  }

  keys(): string[] {
    return this.#directory.tables.users.listWithRoles().map(({ username }) => username)
  }

  isBlank(): boolean {
    return this.keys().every((username) => this.#directory.seeds.has(username))
  }

  local(username: string): UserEntry | undefined {
    return this.#directory.entries.get(username)
  }

  /**
   * Returns an entry with sorted arrays for comparison, as the order of policies, actions and permissions is
   * irrelevant.
   */
  compared(entry: UserEntry): object {
    return JSON.parse(JSON.stringify(entry), (_, value: unknown) =>
      Array.isArray(value)
        ? value.sort((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1))
        : value,
    )
  }

  apply(username: string, entry: UserEntry | undefined): void {
    if (this.#catalogue.isJoined) this.#syncFromCatalogue()
    else this.#directory.entries.put(username, entry, false)
  }

  /**
   * Applies the catalogue's users. Only logs an error, so that the catalogue update continues; at a leader, `apply`
   * throws it again.
   */
  #onCatalogueChanged(): void {
    try {
      this.#syncFromCatalogue()
    } catch (error) {
      this.#log.error({ error: messageOf(error) }, 'could not take the users of the catalogue')
    }
  }

  #syncFromCatalogue(): void {
    const { isJoined, table } = this.#catalogue
    if (!isJoined && this.view.clusterIds.length > 0) this.view.leaveCatalogue()
    if (this.#copies) this.#copies.isShared = isJoined
    if (isJoined) this.view.follow([table.log])
  }
}
