import { messageOf } from '#ternmq/base/errors.ts'
import type { CatalogueDraft } from '#ternmq/broker/tables/catalogue/section.ts'
import { GROUPS } from '#ternmq/protocol/catalogue/groups.ts'
import { leadingOf } from '../catalogue/joined-groups.ts'
import { anyOf, type Stage } from '../catalogue/stage.ts'

/**
 * Takes the slots from one active group, and returns their share to all others. It sets the states itself, because the
 * topics of Kafka clients block the operation that drains a group.
 */
export async function moveSlots({ log, random, site }: Stage): Promise<void> {
  const machine = site.keeper && leadingOf(site.keeper)
  const catalogue = machine?.system?.broker?.catalogue
  if (!catalogue) return
  const names = site.groups.map(({ name }) => name)
  const source = anyOf(
    random,
    names.filter((name) => catalogue.get(GROUPS, name)?.state === 'active'),
  )
  const edit = (draft: CatalogueDraft): void => {
    for (const name of names) {
      const [entry, state] = [draft.get(GROUPS, name), name === source ? 'draining' : 'active'] as const
      if (entry && entry.state !== state) draft.set(GROUPS, name, { ...entry, state })
    }
  }
  log.info({ source }, 'MOVE')
  try {
    await catalogue.change(edit, { reach: 'here' })
  } catch (error) {
    log.info({ error: messageOf(error) }, 'NO MOVE')
  }
}
