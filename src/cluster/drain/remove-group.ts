import { MqError, messageOf } from '../../base/errors.ts'
import type { Draft } from '../../broker/tables/catalogue/section.ts'
import { DISPUTES } from '../../protocol/catalogue/disputes.ts'
import { CLOSED_GROUPS } from '../../protocol/catalogue/drains.ts'
import { GROUPS, type GroupEntry } from '../../protocol/catalogue/groups.ts'
import { HOSTS } from '../../protocol/catalogue/hosts.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { groupLock } from '../../protocol/catalogue/operations.ts'
import { planOf } from '../../protocol/catalogue/slot-plan.ts'
import { SLOTS } from '../../protocol/catalogue/slots.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import { editMachine } from '../operations/assignments.ts'
import type { OperationType, Proposal, Step } from '../operations/operation-type.ts'
import { rankedGroups } from '../topics/placement.ts'
import { newTopicId, replaceShare } from '../topics/topic-entries.ts'
import { BATCH_COUNT, batchOf, type DrainView } from './drain-view.ts'
import { nextFirstGroup } from './first-group.ts'
import { counted, listed } from './sentences.ts'
import { Substitutes } from './substitutes.ts'

interface Plan {
  readonly group: string
  readonly acceptsLoss: boolean
}

type Edit = (draft: Draft) => void

/** Takes a group out of the catalogue. It records no deletion of messages, so the group's store stays complete. */
export class RemoveGroup implements OperationType<Plan> {
  readonly name = 'remove-group'
  readonly #view: DrainView

  constructor(view: DrainView) {
    this.#view = view
  }

  readPlan(fields: JsonFields): Plan {
    return { group: fields.text('group'), acceptsLoss: fields.flag('acceptsLoss', false) }
  }

  async propose(options: JsonFields): Promise<Proposal<Plan>> {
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

  async step(plan: Plan, isCancelled: boolean): Promise<Step<Plan>> {
    const { group } = plan
    const isListed = this.#view.catalogue.get(GROUPS, group) !== undefined
    const progress = { doneCount: Number(!isListed), totalCount: 2, waitsFor: [] }
    if (isListed && isCancelled) return { progress, end: 'cancelled' }
    if (isListed) return { progress, edit: await this.#leaving(plan) }
    const substitutes = new Substitutes(this.#view, group)
    const edit =
      (await substitutes.adding()) ??
      substitutes.opening() ??
      substitutes.forgetting() ??
      (await this.#replacing(group))
    if (edit) return { progress, edit }
    // a new group can get the name
    return { progress, end: 'done', edit: (draft) => draft.delete(CLOSED_GROUPS, group) }
  }

  /** Counts again: since the plan, messages may have arrived, or the drain may have been undone. */
  async #leaving({ acceptsLoss, group }: Plan): Promise<Edit> {
    const view = this.#view
    const losses = acceptsLoss ? [] : await this.#lossesOf(group, view.entryOf(group).state)
    if (losses.length > 0)
      throw new MqError('refused', `the removal waits, and can be cancelled: ${losses.join('. ')}`)
    const handOver = await view.handOver(group)
    return (draft) => {
      if (!acceptsLoss && draft.get(GROUPS, group)?.state !== 'drained')
        throw new MqError('refused', `the drain of ${group} was undone`)
      if (handOver) handOver(draft)
      else this.#leave(draft, group)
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
      ...listed(
        'topics that lose all messages',
        await view.topicsOn(group, ({ shares }) => shares.length === 1),
        'They get empty queues on another group',
      ),
      ...listed(
        'topics that lose the messages of some queues',
        await view.topicsOn(group, ({ shares }) => shares.length > 1),
        `Their other queues stay. Partitions that ${view.pinningClients} use begin empty on another group: restart those clients`,
      ),
      ...listed(
        'virtual hosts that lose their queues, exchanges and sessions',
        this.#hostsOn(group),
        'They begin empty on another group',
      ),
      ...counted(
        'coordinator slots that lose their state',
        planOf(view.catalogue).countsOf(group)?.owned ?? 0,
        'Their consumers join again, their transactional producers must be restarted, and a transaction that they were committing can be partial',
      ),
      ...remains,
    ]
  }

  #leave(draft: Draft, group: string): void {
    const { catalogue } = this.#view
    const hasSlots = planOf(catalogue).countsOf(group) !== undefined
    draft.delete(GROUPS, group)
    // a new group with this name must not own them in the same epoch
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

  /** Returns the edit for the next batch of entries that name the group. */
  async #replacing(group: string): Promise<Edit | undefined> {
    const view = this.#view
    const heirs = await view.heirsOf(group)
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
      ...this.#hostsOn(group).map(
        (name): Edit =>
          (draft) => {
            const entry = draft.get(HOSTS, name)
            if (entry?.group === group)
              draft.set(HOSTS, name, { id: entry.id, group: placeOf(name).group, settings: entry.settings })
          },
      ),
      ...(await view.topicsOn(group, () => true, BATCH_COUNT)).map(
        (name): Edit =>
          (draft) =>
            replaceShare(draft, name, group, placeOf(name)),
      ),
    ]
    return batchOf(edits, (draft, edit) => edit(draft))
  }

  #hostsOn(group: string): string[] {
    return [...this.#view.catalogue.all(HOSTS)].flatMap(([name, host]) => (host.group === group ? name : []))
  }

  #machinesOf(...groups: (string | undefined)[]): string[] {
    return [...this.#view.catalogue.all(MACHINES)].flatMap(([name, { members }]) =>
      members.some(({ group }) => groups.includes(group)) ? name : [],
    )
  }
}
