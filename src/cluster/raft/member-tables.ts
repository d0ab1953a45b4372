import type { UserReplication } from '../../auth/user-replication.ts'
import { MqError } from '../../base/errors.ts'
import type { Steps } from '../../base/steps.ts'
import type { Broker } from '../../broker/broker.ts'
import type { RaftTables } from '../../replication/raft/raft-tables.ts'
import type { CopiedChange, TableContents } from '../../replication/replica-tables.ts'
import type { ClusterConfig } from '../cluster-config.ts'
import { GroupTables, USERS_TABLE } from '../replicas/group-tables.ts'

/** Table name under which the settings that were changed at run time are replicated. */
const SETTINGS_TABLE = 'dynamicSettings'

/** What a Raft group replicates besides messages: the broker's tables, users and dynamic settings. */
export class MemberTables implements RaftTables {
  readonly #broker: Broker
  readonly #tables: RaftTables
  readonly #users: UserReplication | undefined
  readonly #config: ClusterConfig
  #unsubscribe: (() => void) | undefined

  constructor(broker: Broker, users: UserReplication | undefined, config: ClusterConfig) {
    this.#broker = broker
    this.#tables = new GroupTables(broker.tableCopies, users)
    this.#users = users
    this.#config = config
  }

  contents(): TableContents {
    return [...this.#tables.contents(), [SETTINGS_TABLE, this.#settings]]
  }

  follow(...[onLines, onTable]: Parameters<RaftTables['follow']>): () => void {
    const users = this.#users
    this.#unsubscribe = this.#tables.follow(onLines, onTable)
    this.#config.onStored = () => onTable(SETTINGS_TABLE, this.#settings)
    if (users) {
      Object.assign(users, { isCopy: false, isAtOnce: true })
      // Replicate the users now, because authentication or its secret may be new in this group.
      users.scheduleReplication()
    }
    return () => this.stop()
  }

  /** Stops replicating table changes. */
  stop(): void {
    this.#unsubscribe?.()
    this.#config.onStored = () => undefined
  }

  *prepare(name: string, content: Buffer): Steps<() => void> {
    if (name === SETTINGS_TABLE) return () => this.#config.replaceStored(JSON.parse(content.toString()))
    const take = yield* this.#tables.prepare(name, content)
    return name === USERS_TABLE ? () => this.#applyUsers(take) : take
  }

  #applyUsers(take: () => void): void {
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
    if ('lines' in change || change.table !== SETTINGS_TABLE) this.#tables.check(change)
  }

  apply(lines: string): void {
    this.#tables.apply(lines)
  }

  get #settings(): Buffer {
    return Buffer.from(JSON.stringify(this.#config.stored))
  }
}
