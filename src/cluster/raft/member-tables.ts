import type { UserCopies } from '../../auth/user-copies.ts'
import { MqError } from '../../base/errors.ts'
import type { Steps } from '../../base/steps.ts'
import type { Broker } from '../../broker/broker.ts'
import type { RaftTables } from '../../replication/raft/raft-tables.ts'
import type { CopiedChange, TableContents } from '../../replication/replica-tables.ts'
import type { ClusterConfig } from '../cluster-config.ts'
import { GroupTables, USERS } from '../replicas/group-tables.ts'

/** Name of the settings that were changed at run time among the tables. */
const SETTINGS = 'dynamicSettings'

/** All that a Raft group has besides its messages: the tables of the broker, users, and dynamic settings. */
export class MemberTables implements RaftTables {
  readonly #broker: Broker
  readonly #tables: RaftTables
  readonly #users: UserCopies | undefined
  readonly #config: ClusterConfig
  #stop: (() => void) | undefined

  constructor(broker: Broker, users: UserCopies | undefined, config: ClusterConfig) {
    this.#broker = broker
    this.#tables = new GroupTables(broker.tableCopies, users)
    this.#users = users
    this.#config = config
  }

  contents(): TableContents {
    return [...this.#tables.contents(), [SETTINGS, this.#settings]]
  }

  follow(...[onLines, onTable]: Parameters<RaftTables['follow']>): () => void {
    const users = this.#users
    this.#stop = this.#tables.follow(onLines, onTable)
    this.#config.onStored = () => onTable(SETTINGS, this.#settings)
    if (users) {
      Object.assign(users, { isCopy: false, isAtOnce: true })
      // authentication may be new in this group, or its secret
      users.changed()
    }
    return () => this.stop()
  }

  /** Passes on no more changes. */
  stop(): void {
    this.#stop?.()
    this.#config.onStored = () => undefined
  }

  *prepare(name: string, content: Buffer): Steps<() => void> {
    if (name === SETTINGS) return () => this.#config.take(JSON.parse(content.toString()))
    const take = yield* this.#tables.prepare(name, content)
    return name === USERS ? () => this.#takeUsers(take) : take
  }

  #takeUsers(take: () => void): void {
    try {
      take()
    } catch (error) {
      if (!(error instanceof MqError) || error.kind !== 'badBody') throw error
      this.#broker.host.log.warn(
        {},
        'the users in the Raft log were encrypted with another haSecret; keeping those of this store',
      )
    }
  }

  check(change: CopiedChange): void {
    if ('lines' in change || change.table !== SETTINGS) this.#tables.check(change)
  }

  apply(lines: string): void {
    this.#tables.apply(lines)
  }

  get #settings(): Buffer {
    return Buffer.from(JSON.stringify(this.#config.stored))
  }
}
