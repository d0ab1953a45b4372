import { USERS_PER_COMMIT, type UserDirectory } from '../../auth/user-directory.ts'
import { messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { USERS } from '../../protocol/catalogue/access-kinds.ts'
import { DISPUTES, disputeKey } from '../../protocol/catalogue/disputes.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'

const RETRY_MS = 1000

/** Adds the users from this leader's settings to the catalogue, except names that the catalogue has ever had. */
export function recordConfiguredUsers(participant: CatalogueParticipant, scope: Scope): void {
  const { catalogue, host } = participant.broker
  const { directory } = participant.membership
  const isKnown = (name: string): boolean => catalogue.table.log.entry(USERS.name, name) !== undefined
  const record = (names: readonly string[]): void => {
    const unknown = names.filter((name) => !isKnown(name))
    void editEach(participant, scope, unknown, (draft, name) => recordConfiguredUser(directory, draft, name))
  }
  directory.onSeed = (names) => {
    const user = names.find(isKnown)
    if (user !== undefined)
      host.log.info(
        { user },
        'a start does not change users that the cluster has or had. Use ternmq definitions import for that',
      )
    record(names)
  }
  record([...directory.seeds.keys()])
}

function recordConfiguredUser(directory: UserDirectory, draft: CatalogueDraft, name: string): void {
  if (draft.revisionOf(USERS, name) > 0) return
  const edit = directory.seeds.get(name)
  const entry = directory.entries.get(name) ?? (edit && directory.entryAfterEdit(name, undefined, edit))
  if (entry) draft.set(USERS, name, entry)
  // Record a tombstone, because the user was deleted before this group joined.
  else draft.delete(USERS, name)
}

/** Re-encrypts the users' secrets at the catalogue keeper, after the inner credentials have changed. */
export function reencryptUsers(participant: CatalogueParticipant, scope: Scope): void {
  const { directory } = participant.membership
  const outdated = directory.tables.users
    .list()
    .filter(({ origin }) => origin && !directory.seal.usesCurrentKey(origin))
  void editEach(
    participant,
    scope,
    outdated.map(({ username }) => username),
    (draft, name) => reencryptSecret(directory, draft, name),
  )
}

function reencryptSecret(directory: UserDirectory, draft: CatalogueDraft, name: string): void {
  const entry = directory.entryAfterEdit(name, draft.get(USERS, name), () => undefined)
  if (entry) draft.set(USERS, name, entry)
}

/** Applies a catalogue edit to each user, retrying until the scope closes. Skips users in conflict. */
async function editEach(
  { broker: { catalogue, host } }: CatalogueParticipant,
  scope: Scope,
  names: string[],
  edit: (draft: CatalogueDraft, name: string) => void,
): Promise<void> {
  const editNext = (draft: CatalogueDraft): void => {
    for (const name of names.slice(0, USERS_PER_COMMIT))
      if (!draft.get(DISPUTES, disputeKey(USERS.name, name))) edit(draft, name)
  }
  for (let failures = 0; names.length > 0 && !scope.isClosed; )
    try {
      await catalogue.change(editNext, { reach: 'here' })
      names.splice(0, USERS_PER_COMMIT)
    } catch (error) {
      if (failures++ === 0)
        host.log.warn(
          { user: names[0], error: messageOf(error) },
          'could not write users to the catalogue; retrying',
        )
      await scope.sleep(RETRY_MS)
    }
}
