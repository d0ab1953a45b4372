import type { UserCopies } from '../auth/user-copies.ts'
import type { UserDirectory } from '../auth/user-directory.ts'
import { UserView } from '../auth/user-view.ts'
import { messageOf } from '../base/errors.ts'
import type { Logger } from '../base/host.ts'
import type { Broker } from '../broker/broker.ts'
import type { Section } from '../broker/tables/catalogue/section.ts'
import { USERS, type UserEntry } from '../protocol/catalogue/access-kinds.ts'

/** The users of a broker in any role. In a catalogue, each member of a group takes them from its own copy. */
export class UserSection implements Section<UserEntry> {
  readonly kind: typeof USERS = USERS
  readonly view: UserView
  readonly #catalogue: Broker['catalogue']
  readonly #log: Logger
  readonly #directory: UserDirectory
  readonly #copies: UserCopies | undefined

  constructor(
    { catalogue, host }: Pick<Broker, 'catalogue' | 'host'>,
    directory: UserDirectory,
    copies?: UserCopies,
  ) {
    this.view = new UserView(directory, host.log, catalogue.group)
    this.#catalogue = catalogue
    this.#log = host.log
    this.#directory = directory
    this.#copies = copies
    directory.catalogue = catalogue
    catalogue.add(this)
    catalogue.listen(() => this.#onMoved())
    if (copies)
      copies.onTaken = () => {
        this.view.reset()
        this.#onMoved()
      }
    if (directory.wasShared && !catalogue.isJoined) this.view.leave()
    this.#follow()
  }

  keys(): string[] {
    return this.#directory.tables.users.list().map(({ username }) => username)
  }

  isBlank(): boolean {
    return this.keys().every((username) => this.#directory.seeds.has(username))
  }

  local(username: string): UserEntry | undefined {
    return this.#directory.entries.get(username)
  }

  /** The order of policies, actions and permissions has no meaning. */
  compared(entry: UserEntry): object {
    return JSON.parse(JSON.stringify(entry), (_, value: unknown) =>
      Array.isArray(value)
        ? value.sort((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1))
        : value,
    )
  }

  apply(username: string, entry: UserEntry | undefined): void {
    if (this.#catalogue.isJoined) this.#follow()
    else this.#directory.entries.put(username, entry, false)
  }

  /** An error must not interrupt the change of the copy. At a leader, `apply` throws it again. */
  #onMoved(): void {
    try {
      this.#follow()
    } catch (error) {
      this.#log.error({ error: messageOf(error) }, 'could not take the users of the catalogue')
    }
  }

  #follow(): void {
    const { isJoined, table } = this.#catalogue
    if (!isJoined && this.view.clusterIds.length > 0) this.view.leave()
    if (this.#copies) this.#copies.isShared = isJoined
    if (isJoined) this.view.follow([table.log])
  }
}
