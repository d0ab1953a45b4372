import { MqError, messageOf } from '../../base/errors.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { DISPUTES } from '../../protocol/catalogue/disputes.ts'
import { CLOSED_GROUPS } from '../../protocol/catalogue/drains.ts'
import { GROUPS, type GroupEntry } from '../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { groupLock } from '../../protocol/catalogue/operations.ts'
import { planOf } from '../../protocol/catalogue/slot-plan.ts'
import { SLOTS } from '../../protocol/catalogue/slots.ts'
import { VHOSTS } from '../../protocol/catalogue/vhosts.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import { editMachine } from '../operations/assignments.ts'
import type { OperationType, Proposal, Step } from '../operations/operation-type.ts'
import { rankedGroups } from '../topics/placement.ts'
import { newTopicId, replaceShare } from '../topics/topic-entries.ts'
import { BATCH_COUNT, type DrainView, nextBatchEdit } from './drain-view.ts'
import { nextFirstGroup } from './first-group.ts'
import { countSentence, listSentence } from './sentences.ts'
import { Substitutes } from './substitutes.ts'

interface RemoveGroupPlan {
  readonly group: string
  readonly acceptsLoss: boolean
}

type Edit = (draft: CatalogueDraft) => void

/** Removes a broker group from the catalogue. It records no message deletion, so the group's store stays complete. */
export class RemoveGroup implements OperationType<RemoveGroupPlan> {
  readonly name = 'remove-group'
  readonly #view: DrainView

  constructor(view: DrainView) {
    this.#view = view
  }

  readPlan(fields: JsonFields): RemoveGroupPlan {
    return { group: fields.text('group'), acceptsLoss: fields.flag('acceptsLoss', false) }
  }

  async propose(options: JsonFields): Promise<Proposal<RemoveGroupPlan>> {
    const [view, group] = [this.#view, options.text('name')]
    const { state } = view.entryOf(group)
    const keeper = await view.nextKeeper(group)
    const first = nextFirstGroup(view.catalogue, group)
    const losses = await this.#lossesOf(group, state)
    const acceptsLoss = options.flag('acceptLoss', false)
    if (losses.length > 0 && !acceptsLoss)
      throw new MqError(
        'refused',
        `the removal of ${group} needs --accept-loss: ${losses.map((line, at) => `(${at + 1}) ${line}`).join('. ')}`,
      )
    return {
      title: `remove group ${group}`,
      plan: { group, acceptsLoss },
      changes: [groupLock(group)],
      steps: [
        ...(group === view.catalogue.group ? [`hand the catalogue to ${keeper}`] : []),
        `${group}: leave the catalogue`,
        ...this.#machinesOf(group).map((machine) => `${machine}: stop ${group}, and set its store aside`),
        ...(first ? [`${first}: serve the ${view.pinningClients} of ${group}, if their port is set`] : []),
      ],
      notes: [
        ...losses,
        `the consumed messages of ${group} cannot be read again. Stop its brokers if no supervisor runs them`,
      ],
    }
  }

  async step(plan: RemoveGroupPlan, isCancelled: boolean): Promise<Step<RemoveGroupPlan>> {
    const { group } = plan
    const isListed = this.#view.catalogue.get(GROUPS, group) !== undefined
    const progress = { doneCount: Number(!isListed), totalCount: 2, waitsFor: [] }
    if (isListed && isCancelled) return { progress, end: 'cancelled' }
    if (isListed) return { progress, edit: await this.#removalEdit(plan) }
    const substitutes = new Substitutes(this.#view, group)
    const edit =
      (await substitutes.addEdit()) ??
      substitutes.openEdit() ??
      substitutes.cleanupEdit() ??
      (await this.#replacementEdit(group))
    if (edit) return { progress, edit }
    // Delete the closed mark, because a new group can reuse the name.
    return { progress, end: 'done', edit: (draft) => draft.delete(CLOSED_GROUPS, group) }
  }

  /** Returns the edit that removes the group. Recounts the leftover messages, which may have changed since the plan. */
  async #removalEdit({ acceptsLoss, group }: RemoveGroupPlan): Promise<Edit> {
    const view = this.#view
    const losses = acceptsLoss ? [] : await this.#lossesOf(group, view.entryOf(group).state)
    if (losses.length > 0)
      throw new MqError('refused', `the removal waits, and can be cancelled: ${losses.join('. ')}`)
    const handOver = await view.handOver(group)
    return (draft) => {
      if (!acceptsLoss && draft.get(GROUPS, group)?.state !== 'drained')
        throw new MqError('refused', `the drain of ${group} was undone`)
      if (handOver) handOver(draft)
      else this.#deleteGroupEntry(draft, group)
    }
  }

  async #lossesOf(group: string, state: GroupEntry['state']): Promise<string[]> {
    const view = this.#view
    const remains = await view
      .remainsOf(group, 0)
      .catch((error) => [
        `its unconsumed messages, timers and transactions are unknown, because ${messageOf(error)}`,
      ])
    if (state === 'drained') return remains
    return [
      `${group} is not drained: see ternmq cluster drain-group`,
      ...listSentence(
        'topics that lose all messages',
        await view.topicsOn(group, ({ shares }) => shares.length === 1),
        'They get empty queues on another group',
      ),
      ...listSentence(
        'topics that lose the messages of some queues',
        await view.topicsOn(group, ({ shares }) => shares.length > 1),
        `Their other queues stay. Partitions that ${view.pinningClients} use begin empty on another group: restart those clients`,
      ),
      ...listSentence(
        'virtual hosts that lose their queues, exchanges and sessions',
        this.#vhostsOn(group),
        'They begin empty on another group',
      ),
      ...countSentence(
        'coordinator slots that lose their state',
        planOf(view.catalogue).countsOf(group)?.owned ?? 0,
        'Their consumers join again, their transactional producers must be restarted, and a transaction that they were committing can be partial',
      ),
      ...remains,
    ]
  }

  #deleteGroupEntry(draft: CatalogueDraft, group: string): void {
    const { catalogue } = this.#view
    const hasSlots = planOf(catalogue).countsOf(group) !== undefined
    draft.delete(GROUPS, group)
    // Reassign the slots, because a new group with this name must not own them in the same epoch.
    if (hasSlots) draft.set(SLOTS, '', planOf(catalogue, draft).map)
    draft.set(CLOSED_GROUPS, group, {})
    const first = nextFirstGroup(catalogue, group)
    for (const machine of this.#machinesOf(group, first))
      editMachine(draft, machine, ({ members }) => ({
        members: members
          .filter((each) => each.group !== group)
          .map((each) =>
            each.group === first ? { ...each, traits: { ...each.traits, isFirst: true } } : each,
          ),
      }))
  }

  /** Returns the edit for the next batch of catalogue entries that still refer to the removed group. */
  async #replacementEdit(group: string): Promise<Edit | undefined> {
    const view = this.#view
    const heirs = await view.replacementGroupsOf(group)
    const placeOf = (name: string): { group: string; id: string } => ({
      group: rankedGroups(name, heirs)[0] ?? group,
      id: newTopicId(view.host, name),
    })
    const disputes = [...view.catalogue.all(DISPUTES)].filter(([, { groups }]) => groups.includes(group))
    const edits = [
      ...disputes.map(
        ([key]): Edit =>
          (draft) => {
            const dispute = draft.get(DISPUTES, key)
            const groups = dispute?.groups.filter((each) => each !== group) ?? []
            if (groups.length > 0) draft.set(DISPUTES, key, { ...dispute, groups })
            else draft.delete(DISPUTES, key)
          },
      ),
      ...this.#vhostsOn(group).map(
        (name): Edit =>
          (draft) => {
            const entry = draft.get(VHOSTS, name)
            if (entry?.group === group)
              draft.set(VHOSTS, name, { id: entry.id, group: placeOf(name).group, settings: entry.settings })
          },
      ),
      ...(await view.topicsOn(group, () => true, BATCH_COUNT)).map(
        (name): Edit =>
          (draft) =>
            replaceShare(draft, name, group, placeOf(name)),
      ),
    ]
    return nextBatchEdit(edits, (draft, edit) => edit(draft))
  }

  #vhostsOn(group: string): string[] {
    return [...this.#view.catalogue.all(VHOSTS)].flatMap(([name, host]) => (host.group === group ? name : []))
  }

  #machinesOf(...groups: (string | undefined)[]): string[] {
    return [...this.#view.catalogue.all(MACHINES)].flatMap(([name, { members }]) =>
      members.some(({ group }) => groups.includes(group)) ? name : [],
    )
  }
}
