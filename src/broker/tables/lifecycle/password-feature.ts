import type { KeyedTable } from '../metadata/keyed-table.ts'
import type { BrokerFeature } from './broker-feature.ts'

/** A table with password hashes by name. Backups and buckets encrypt the hashes with a key of the store. */
export interface PasswordTable extends KeyedTable<string> {
  /** Called after each change, also at a replica. */
  onRevision: () => void
  /** The names that have a hash. */
  names(): Iterable<string>
  /** Sets or deletes an entry, at any feature level. */
  apply(name: string, value: { readonly text: string } | undefined): void
  /** Returns an empty table with the same format, whose changes do not affect the broker. */
  detached(): KeyedTable<string>
}

export type ListedRight = { readonly resource: string; readonly actions: string[]; readonly decision: string }

/** A feature with logins of its own. */
export interface PasswordFeature extends BrokerFeature {
  readonly passwords?: PasswordTable
  /** Lists what the feature's own rules give a broker user, in the words of policies. */
  rightsOf?(username: string): readonly ListedRight[]
  /** Removes what those rules allow a broker user. Denials stay. */
  revoke?(username: string, isDeleted: boolean): unknown
}

export function passwordTablesOf(features: readonly PasswordFeature[]): PasswordTable[] {
  return features.flatMap(({ passwords }) => passwords ?? [])
}

/** Removes what the rules of features allow a user. Call it first, so that a retry still finds the user's rights. */
export async function revokeFeatureRules(
  features: readonly PasswordFeature[],
  username: string,
  isDeleted: boolean,
): Promise<void> {
  for (const feature of features) await feature.revoke?.(username, isDeleted)
}
