import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { Draft } from '../../broker/tables/catalogue/section.ts'
import { GET_OBSTACLES, GET_READERS, VACATE_HOSTS } from '../../protocol/catalogue/drain-orders.ts'
import { CLOSED_GROUPS } from '../../protocol/catalogue/drains.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { planOf } from '../../protocol/catalogue/slot-plan.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import type { OperationType, Proposal, Step } from '../operations/operation-type.ts'
import { type DrainView, setState } from './drain-view.ts'
import { listed } from './sentences.ts'
import { Substitutes } from './substitutes.ts'

/** Two drains at once could choose each other's groups. Members may move meanwhile: a drain can take days. */
const DRAIN_LOCK = 'the drain of broker groups'

/** Clients renew their routes every 30 s, and rebalance every 20 s. */
const GRACE_MS = 60_000

/** A group spends at most about a tenth of its time on counting. */
const PAUSE_FACTOR = 10

const PHASES = ['add', 'announce', 'open', 'close', 'empty', 'finish'] as const

interface Plan {
  readonly group: string
  readonly graceMs: number
  readonly phase: (typeof PHASES)[number] | 'undo'
  /** When the phase began. */
  readonly sinceMs: number
}

type Outcome = Omit<Step<Plan>, 'progress'> & { readonly waitsFor?: readonly string[] }

/** Moves the sends of a group to the others, and waits until its messages are consumed (docs/operations/scaling.md). */
export class DrainGroup implements OperationType<Plan> {
  readonly name = 'drain-group'
  readonly waitsForClients = true
  readonly #view: DrainView
  #last: { readonly untilMs: number; readonly remains: readonly string[] } = { untilMs: 0, remains: [] }

  constructor(view: DrainView) {
    this.#view = view
  }

  readPlan(fields: JsonFields): Plan {
    const phase = fields.word('phase', [...PHASES, 'undo'])
    return {
      group: fields.text('group'),
      graceMs: fields.integer('graceMs'),
      phase,
      sinceMs: fields.integer('sinceMs'),
    }
  }

  async propose(options: JsonFields): Promise<Proposal<Plan>> {
    const [view, group] = [this.#view, options.text('name')]
    const { state } = view.entryOf(group)
    const plan: Plan = { group, graceMs: options.integer('grace', GRACE_MS), phase: 'add', sinceMs: 0 }
    const common = { title: `drain group ${group}`, plan, changes: [DRAIN_LOCK] }
    if (options.flag('undo', false)) {
      const steps = state === 'active' ? [] : [`${group}: take topics and sends again`]
      return { ...common, title: `undo the drain of group ${group}`, plan: { ...plan, phase: 'undo' }, steps }
    }
    if (state === 'drained') return { ...common, steps: [] }
    const keeper = await view.nextKeeper(group)
    await this.#check(group, options.flag('allowReorder', false))
    const lacking = await new Substitutes(view, group).lacking()
    return {
      ...common,
      steps: [
        `${group}: take no new topics`,
        ...(lacking.length > 0 ? [`add queues on other groups for ${firstFew(lacking).join(', ')}`] : []),
        `${group}: leave the routes of producers`,
        `${group}: wait until its messages are consumed`,
        ...(group === view.catalogue.group ? [`hand the catalogue to ${keeper}`] : []),
      ],
      notes: [
        'producers that choose a queue by a key will choose other queues',
        ...(planOf(view.catalogue).heirs.length > 1
          ? []
          : [`${view.pinningClients} of ${group} can create no topics until it is removed`]),
        ...(await view.remainsOf(group, 0)),
        `afterwards, run ternmq cluster remove-group ${group}`,
      ],
      edit: (draft) => setState(draft, group, 'draining'),
    }
  }

  async step(plan: Plan, isCancelled: boolean): Promise<Step<Plan>> {
    const { waitsFor = [], ...step } = await this.#advance(plan, isCancelled)
    const doneCount = plan.phase === 'undo' ? 0 : PHASES.indexOf(plan.phase)
    return { ...step, progress: { doneCount, totalCount: PHASES.length, waitsFor } }
  }

  async #check(group: string, allowsReorder: boolean): Promise<void> {
    const { hosts, ordered, pinned } = await this.#view.ask(group, GET_OBSTACLES, {})
    const reasons = [
      ...listed('Virtual hosts with queues or sessions cannot move', hosts, 'Empty and delete those first'),
      ...listed(
        `Topics that ${this.#view.pinningClients} have used cannot move`,
        pinned,
        'Delete them first',
      ),
      ...listed(
        'New messages of these ordered topics could overtake older ones',
        allowsReorder ? [] : ordered,
        'Accept that with --allow-reorder. To keep the order, stop their producers until the backlog on all groups is consumed and the drain is done',
      ),
    ]
    if (reasons.length > 0)
      throw new MqError('refused', `the drain of ${group} is refused. ${reasons.join('. ')}`)
  }

  async #advance(plan: Plan, isCancelled: boolean): Promise<Outcome> {
    const { graceMs, group, phase, sinceMs } = plan
    const { catalogue, host } = this.#view
    if (!catalogue.get(GROUPS, group)) return { end: 'cancelled' }
    if (isCancelled || phase === 'undo') return this.#undo(plan)
    if (phase === 'empty' || phase === 'finish') return this.#empty(plan)
    const substitutes = new Substitutes(this.#view, group)
    const edit = phase === 'open' ? substitutes.opening() : phase === 'add' && (await substitutes.adding())
    if (edit) return { edit }
    const leftMs =
      phase === 'announce' && substitutes.all.length > 0 ? sinceMs + graceMs - host.clock.nowMs() : 0
    if (leftMs > 0) return { waitsFor: [`consumers get ${graceMs / 1000} s to find the new queues`] }
    await substitutes.addReaders()
    if (phase === 'close') await this.#view.gatherReaders(group)
    return {
      plan: {
        ...plan,
        phase: PHASES[PHASES.indexOf(phase) + 1] ?? phase,
        sinceMs: Math.floor(host.clock.nowMs()),
      },
      // one step after the substitutes are open, so that the NameServers always know a writable queue
      edit: phase === 'close' ? (draft) => draft.set(CLOSED_GROUPS, group, {}) : undefined,
    }
  }

  /** A drained group refuses sends, so only the count after that change is final. */
  async #empty(plan: Plan): Promise<Outcome> {
    const { graceMs, group, phase } = plan
    const { clock } = this.#view.host
    const beganMs = clock.monoMs()
    if (this.#last.remains.length === 0 || beganMs >= this.#last.untilMs) {
      const remains = await this.#view.remainsOf(group, phase === 'empty' ? graceMs : 0)
      this.#last = { remains, untilMs: beganMs + PAUSE_FACTOR * (clock.monoMs() - beganMs) }
    }
    if (this.#last.remains.length > 0) return { waitsFor: this.#last.remains }
    if (phase === 'empty')
      return { plan: { ...plan, phase: 'finish' }, edit: (draft) => setState(draft, group, 'drained') }
    await this.#view.ask(group, VACATE_HOSTS, {})
    return { end: 'done', edit: await this.#view.handOver(group) }
  }

  async #undo({ group, phase }: Plan): Promise<Outcome> {
    const reopen = (draft: Draft): void => {
      // a group that was removed meanwhile stays closed
      if (!draft.get(GROUPS, group)) return
      setState(draft, group, 'active')
      draft.delete(CLOSED_GROUPS, group)
    }
    if (this.#view.entryOf(group).state !== 'active') return { edit: reopen }
    const edit = new Substitutes(this.#view, group).undoing()
    if (!edit) return { end: phase === 'undo' ? 'done' : 'cancelled' }
    // the group must take sends again before its substitutes stop
    await this.#view.ask(group, GET_READERS, { topics: [] })
    return { edit }
  }
}
