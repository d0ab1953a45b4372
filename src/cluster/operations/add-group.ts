import { MqError } from '../../base/errors.ts'
import { BROKER_NAME_RULE } from '../../broker/broker-name.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { rosterMemberOf } from '../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { freeSlot, MACHINES, peerAddressOf, withMember } from '../../protocol/catalogue/machines.ts'
import { groupLock, machineLock } from '../../protocol/catalogue/operations.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import {
  activeMachine,
  type MemberLocation,
  reassign,
  safeguardProblem,
  startProblem,
} from './assignments.ts'
import { type ClusterView, placedGroupsOf, targetsOf } from './cluster-view.ts'
import type { OperationType, Proposal, Step } from './operation-type.ts'
import { MemberPlanner } from './planner/member-planner.ts'

const GROUP_MEMBERS_MAX = 9

interface AddGroupPlan {
  readonly group: string
  /** One machine per member. Several members form a Raft group. */
  readonly machines: readonly string[]
}

/** Starts a single broker or a Raft group, and waits until it has joined the catalogue. */
export function addGroup(view: ClusterView): OperationType<AddGroupPlan> {
  return {
    name: 'add-group',
    readPlan: (fields) => ({ group: fields.text('group'), machines: fields.texts('machines') }),
    propose: (options) => propose(view, options),
    step: (plan, isCancelled) => (isCancelled ? undo(view, plan) : awaitMembersStep(view, plan)),
  }
}

async function propose(view: ClusterView, options: JsonFields): Promise<Proposal<AddGroupPlan>> {
  const plan = { group: nameOf(view, options), machines: await machinesOf(view, options) }
  const { group, machines } = plan
  const wanted = { safeguards: view.safeguards() }
  for (const machine of machines) {
    const problem = safeguardProblem(view.catalogue, { group: view.catalogue.group, machine }, wanted)
    if (problem) throw new MqError('refused', problem)
  }
  return {
    title: `add group ${group}`,
    plan,
    steps: memberLocationsOf(plan).map(
      ({ machine, name }) => `${group}: start ${name || 'a single broker'} on ${machine}`,
    ),
    notes: [
      'new topics will use the group. Existing topics keep their queues, so that no key moves',
      ...(new Set(machines).size < machines.length
        ? ['members share a machine, so they can fail together']
        : []),
    ],
    changes: [groupLock(group)],
    needs: [...new Set(machines)].map(machineLock),
    edit: (draft) => assignMembers(view, draft, plan),
  }
}

/**
 * Returns the new group's name. The default continues the shard names: `broker-a-1` follows `broker-a` and
 * `broker-a-0`.
 */
function nameOf(view: ClusterView, options: JsonFields): string {
  // Also avoid the names registered at the NameServers, which the CLI sends: some may be outside the catalogue.
  const taken = new Set([...options.texts('registered'), ...placedGroupsOf(view).map(({ name }) => name)])
  const stem = view.catalogue.group.replace(/-\d+$/, '')
  let number = 1
  while (taken.has(`${stem}-${number}`) || view.wasGroup(`${stem}-${number}`)) number++
  const name = options.text('name', `${stem}-${number}`)
  if (!BROKER_NAME_RULE.pattern.test(name))
    throw new MqError(
      'invalidParameter',
      `the name of a group must have ${BROKER_NAME_RULE.expected}, got "${name}"`,
    )
  if (taken.has(name))
    throw new MqError('refused', `the cluster has a group ${name} already. Choose another name`)
  return name
}

async function machinesOf(view: ClusterView, options: JsonFields): Promise<string[]> {
  const named = options.texts('machines')
  const usual = view.catalogue.get(GROUPS, view.catalogue.group)?.isRaft ? 3 : 1
  const count = options.integer('replicas', named.length || usual)
  if (count < 1 || count > GROUP_MEMBERS_MAX || count !== (named.length || count))
    throw new MqError(
      'invalidParameter',
      `a group needs 1 to ${GROUP_MEMBERS_MAX} replicas, and a machine for each, got ${count} and ${named.length}`,
    )
  const machineCount = [...view.catalogue.all(MACHINES)].length
  const isLone = machineCount === 1
  const targets = targetsOf(view, await view.live(), count > 1 && !isLone)
  if (machineCount === 0)
    throw new MqError(
      'refused',
      'no machine of this cluster has a supervisor that could start brokers. Run ternmq start --join on one, or start a broker with a new brokerName and an empty store, which joins by itself',
    )
  const usable = `Machines that can take one: ${targets.map(({ name }) => name).join(', ') || 'none'}`
  const unusable = named.find((machine) => !targets.some(({ name }) => name === machine))
  if (unusable !== undefined)
    throw new MqError('refused', `machine ${unusable} cannot take a broker. ${usable}`)
  if (named.length > 0) return named
  if (isLone && targets[0]) return Array<string>(count).fill(targets[0].name)
  if (targets.length < count)
    throw new MqError(
      'refused',
      `each broker needs its own running machine, and the group needs ${count}. ${usable}`,
    )
  return new MemberPlanner(targets, placedGroupsOf(view)).place(count).map(({ name }) => name)
}

function assignMembers({ traits }: ClusterView, draft: CatalogueDraft, plan: AddGroupPlan): void {
  const places = memberLocationsOf(plan)
  const peers = places.map(({ group, machine, name }) => {
    const before = activeMachine(draft, machine)
    draft.set(
      MACHINES,
      machine,
      withMember(before, { group, name, peers: '', copyBytesPerSecond: 0, traits }),
    )
    return `${name}-${peerAddressOf(before, freeSlot(before))}`
  })
  if (places.length > 1) for (const place of places) reassign(draft, place, { peers: peers.join(';') })
}

async function awaitMembersStep(view: ClusterView, plan: AddGroupPlan): Promise<Step<AddGroupPlan>> {
  const [places, live] = [memberLocationsOf(plan), await view.live()]
  const recorded = live.groups.has(plan.group) ? view.catalogue.get(GROUPS, plan.group) : undefined
  const report = recorded?.isRaft ? await view.reportOf(plan.group) : undefined
  const isReady = ({ name }: MemberLocation): boolean | undefined =>
    report
      ? rosterMemberOf(report, name)?.isInSync && recorded?.members.some((each) => each.name === name)
      : recorded !== undefined
  const waitsFor = places
    .filter((place) => !isReady(place))
    .map(
      (place) => startProblem(view, live, place) || `${place.name || place.group} starts on ${place.machine}`,
    )
  const progress = { doneCount: places.length - waitsFor.length, totalCount: places.length, waitsFor }
  return { progress, end: waitsFor.length === 0 ? 'done' : undefined }
}

/** Cancels adding a group, unless it has joined. It may then have messages, so only a drain removes it. */
function undo({ catalogue }: ClusterView, plan: AddGroupPlan): Step<AddGroupPlan> {
  const progress = { doneCount: 0, totalCount: plan.machines.length, waitsFor: [] }
  if (catalogue.get(GROUPS, plan.group)) return { progress, end: 'done' }
  const edit = (draft: CatalogueDraft): void => {
    if (draft.get(GROUPS, plan.group)) throw new MqError('busy', `${plan.group} has just joined`)
    // The tombstone makes a running join fail, and `isCancelledGroup` refuses later ones.
    draft.delete(GROUPS, plan.group)
    for (const place of memberLocationsOf(plan)) reassign(draft, place)
  }
  return { progress, edit, end: 'cancelled' }
}

function memberLocationsOf({ group, machines }: AddGroupPlan): MemberLocation[] {
  return machines.map((machine, index) => ({ machine, group, name: machines.length > 1 ? `n${index}` : '' }))
}
