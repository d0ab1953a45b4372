import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { GET_CONSUMER_GROUPS, GET_OBSTACLES, VACATE_VHOSTS } from '../../protocol/catalogue/drain-calls.ts'
import { CLOSED_GROUPS } from '../../protocol/catalogue/drains.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { planOf } from '../../protocol/catalogue/slot-plan.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import type { OperationType, Proposal, Step } from '../operations/operation-type.ts'
import { type DrainView, setState } from './drain-view.ts'
import { listSentence } from './sentences.ts'
import { Substitutes } from './substitutes.ts'

/**
 * Lock that allows one group drain at a time, as two could move topics to each other. Member moves are not locked out,
 * because a drain can take days.
 */
const DRAIN_LOCK = 'the drain of broker groups'

/** Default time for clients to notice new routes. They refresh routes every 30 s, and rebalance every 20 s. */
const GRACE_MS = 60_000

/** A draining group pauses this many times as long as its last count of leftover messages took. */
const PAUSE_FACTOR = 10

const DRAIN_PHASES = ['add', 'announce', 'open', 'close', 'empty', 'finish'] as const

interface DrainGroupPlan {
  readonly group: string
  readonly graceMs: number
  readonly phase: (typeof DRAIN_PHASES)[number] | 'undo'
  /** When the current phase of the drain began. */
  readonly sinceMs: number
}

type Outcome = Omit<Step<DrainGroupPlan>, 'progress'> & { readonly waitsFor?: readonly string[] }

/**
 * Redirects a group's sends to other groups, and waits until its messages are consumed (docs/operations/scaling.md).
 */
export class DrainGroup implements OperationType<DrainGroupPlan> {
  readonly name = 'drain-group'
  readonly waitsForClients = true
  readonly #view: DrainView
  #lastCount: { readonly untilMs: number; readonly remains: readonly string[] } = { untilMs: 0, remains: [] }

  constructor(view: DrainView) {
    this.#view = view
  }

  readPlan(fields: JsonFields): DrainGroupPlan {
    const phase = fields.word('phase', [...DRAIN_PHASES, 'undo'])
    return {
      group: fields.text('group'),
      graceMs: fields.integer('graceMs'),
      phase,
      sinceMs: fields.integer('sinceMs'),
    }
  }

  async propose(options: JsonFields): Promise<Proposal<DrainGroupPlan>> {
    const [view, group] = [this.#view, options.text('name')]
    const { state } = view.entryOf(group)
    const plan: DrainGroupPlan = {
      group,
      graceMs: options.integer('grace', GRACE_MS),
      phase: 'add',
      sinceMs: 0,
    }
    const common = { title: `drain group ${group}`, plan, changes: [DRAIN_LOCK] }
    if (options.flag('undo', false)) {
      const steps = state === 'active' ? [] : [`${group}: take topics and sends again`]
      return { ...common, title: `undo the drain of group ${group}`, plan: { ...plan, phase: 'undo' }, steps }
    }
    if (state === 'drained') return { ...common, steps: [] }
    const keeper = await view.nextKeeper(group)
    await this.#checkObstacles(group, options.flag('allowReorder', false))
    const lacking = await new Substitutes(view, group).topicsWithoutSubstitute()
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
        ...(planOf(view.catalogue).eligibleGroups.length > 1
          ? []
          : [`${view.pinningClients} of ${group} can create no topics until it is removed`]),
        ...(await view.remainsOf(group, 0)),
        `afterwards, run ternmq cluster remove-group ${group}`,
      ],
      edit: (draft) => setState(draft, group, 'draining'),
    }
  }

  async step(plan: DrainGroupPlan, isCancelled: boolean): Promise<Step<DrainGroupPlan>> {
    const { waitsFor = [], ...step } = await this.#advance(plan, isCancelled)
    const doneCount = plan.phase === 'undo' ? 0 : DRAIN_PHASES.indexOf(plan.phase)
    return { ...step, progress: { doneCount, totalCount: DRAIN_PHASES.length, waitsFor } }
  }

  async #checkObstacles(group: string, allowsReorder: boolean): Promise<void> {
    const { hosts, ordered, pinned } = await this.#view.ask(group, GET_OBSTACLES, {})
    const reasons = [
      ...listSentence(
        'Virtual hosts with queues or sessions cannot move',
        hosts,
        'Empty and delete those first',
      ),
      ...listSentence(
        `Topics that ${this.#view.pinningClients} have used cannot move`,
        pinned,
        'Delete them first',
      ),
      ...listSentence(
        'New messages of these ordered topics could overtake older ones',
        allowsReorder ? [] : ordered,
        'Accept that with --allow-reorder. To keep the order, stop their producers until the backlog on all groups is consumed and the drain is done',
      ),
    ]
    if (reasons.length > 0)
      throw new MqError('refused', `the drain of ${group} is refused. ${reasons.join('. ')}`)
  }

  async #advance(plan: DrainGroupPlan, isCancelled: boolean): Promise<Outcome> {
    const { graceMs, group, phase, sinceMs } = plan
    const { catalogue, host } = this.#view
    if (!catalogue.get(GROUPS, group)) return { end: 'cancelled' }
    if (isCancelled || phase === 'undo') return this.#undo(plan)
    if (phase === 'empty' || phase === 'finish') return this.#waitUntilEmpty(plan)
    const substitutes = new Substitutes(this.#view, group)
    const edit = phase === 'open' ? substitutes.openEdit() : phase === 'add' && (await substitutes.addEdit())
    if (edit) return { edit }
    const leftMs =
      phase === 'announce' && substitutes.all.length > 0 ? sinceMs + graceMs - host.clock.nowMs() : 0
    if (leftMs > 0) return { waitsFor: [`consumers get ${graceMs / 1000} s to find the new queues`] }
    await substitutes.addReaders()
    if (phase === 'close') await this.#view.gatherConsumerGroups(group)
    return {
      plan: {
        ...plan,
        phase: DRAIN_PHASES[DRAIN_PHASES.indexOf(phase) + 1] ?? phase,
        sinceMs: Math.floor(host.clock.nowMs()),
      },
      // Close the group one step after its substitute queues open, so that the NameServers always know a writable
      // queue.
      edit: phase === 'close' ? (draft) => draft.set(CLOSED_GROUPS, group, {}) : undefined,
    }
  }

  /** Waits until the group is empty. Only a count made after it is marked drained, and so refuses sends, is final. */
  async #waitUntilEmpty(plan: DrainGroupPlan): Promise<Outcome> {
    const { graceMs, group, phase } = plan
    const { clock } = this.#view.host
    const beganMs = clock.monoMs()
    if (this.#lastCount.remains.length === 0 || beganMs >= this.#lastCount.untilMs) {
      const remains = await this.#view.remainsOf(group, phase === 'empty' ? graceMs : 0)
      this.#lastCount = { remains, untilMs: beganMs + PAUSE_FACTOR * (clock.monoMs() - beganMs) }
    }
    if (this.#lastCount.remains.length > 0) return { waitsFor: this.#lastCount.remains }
    if (phase === 'empty')
      return { plan: { ...plan, phase: 'finish' }, edit: (draft) => setState(draft, group, 'drained') }
    await this.#view.ask(group, VACATE_VHOSTS, {})
    return { end: 'done', edit: await this.#view.handOver(group) }
  }

  async #undo({ group, phase }: DrainGroupPlan): Promise<Outcome> {
    const reopen = (draft: CatalogueDraft): void => {
      // A group that was removed meanwhile stays closed.
      if (!draft.get(GROUPS, group)) return
      setState(draft, group, 'active')
      draft.delete(CLOSED_GROUPS, group)
    }
    if (this.#view.entryOf(group).state !== 'active') return { edit: reopen }
    const edit = new Substitutes(this.#view, group).undoEdit()
    if (!edit) return { end: phase === 'undo' ? 'done' : 'cancelled' }
    // Wait until the group has applied the change: it must accept sends again before its substitutes stop.
    await this.#view.ask(group, GET_CONSUMER_GROUPS, { topics: [] })
    return { edit }
  }
}
