import { USERS_PER_COMMIT, type UserDirectory } from '../../auth/user-directory.ts'
import { messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import type { Draft } from '../../broker/tables/catalogue/section.ts'
import { USERS } from '../../protocol/catalogue/access-kinds.ts'
import { DISPUTES, disputeKey } from '../../protocol/catalogue/disputes.ts'
import type { Participant } from '../catalogue/participant.ts'

const RETRY_MS = 1000

/** Records the users of this leader's settings. A name that the catalogue has ever had stays as it is. */
export function recordSeeds(participant: Participant, scope: Scope): void {
  const { catalogue, host } = participant.broker
  const { directory } = participant.seat
  const isKnown = (name: string): boolean => catalogue.table.log.entry(USERS.name, name) !== undefined
  const record = (names: readonly string[]): void => {
    const unknown = names.filter((name) => !isKnown(name))
    void editEach(participant, scope, unknown, (draft, name) => recordSeed(directory, draft, name))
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

function recordSeed(directory: UserDirectory, draft: Draft, name: string): void {
  if (draft.revisionOf(USERS, name) > 0) return
  const edit = directory.seeds.get(name)
  const entry = directory.entries.get(name) ?? (edit && directory.edited(name, undefined, edit))
  if (entry) draft.set(USERS, name, entry)
  // it was deleted before this group joined
  else draft.delete(USERS, name)
}

/** After a change of the inner credentials, the keeper seals the secrets of its users with the new key. */
export function resealUsers(participant: Participant, scope: Scope): void {
  const { directory } = participant.seat
  const outdated = directory.tables.users
    .list()
    .filter(({ origin }) => origin && !directory.seal.isCurrent(origin))
  void editEach(
    participant,
    scope,
    outdated.map(({ username }) => username),
    (draft, name) => reseal(directory, draft, name),
  )
}

function reseal(directory: UserDirectory, draft: Draft, name: string): void {
  const entry = directory.edited(name, draft.get(USERS, name), () => undefined)
  if (entry) draft.set(USERS, name, entry)
}

/** Tries until the scope closes. Leaves out disputed users. */
async function editEach(
  { broker: { catalogue, host } }: Participant,
  scope: Scope,
  names: string[],
  edit: (draft: Draft, name: string) => void,
): Promise<void> {
  const editNext = (draft: Draft): void => {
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
