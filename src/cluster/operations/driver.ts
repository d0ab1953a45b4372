import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import {
  hasEnded,
  OPERATIONS,
  type Operation,
  type OperationProgress,
  type OperationStatus,
  type PlannedOperation,
} from '../../protocol/catalogue/operations.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import { type OperationType, type Proposal, planFieldsOf, type Step } from './operation-type.ts'

/** Number of ended operations that stay in the catalogue. Keeping the newest one prevents reuse of its id. */
const ENDED_MAX = 20

const WAIT_FOR_THIS_GROUP = { reach: 'here' } as const

interface OperationDriverParts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly catalogue: Pick<Catalogue, 'all' | 'change' | 'get'>
  readonly types: readonly OperationType[]
}

/** Starts, advances and cancels cluster operations at the keeper's leader. All durable state is in the catalogue. */
export class OperationDriver {
  readonly #parts: OperationDriverParts
  readonly #progress = new Map<string, OperationProgress>()
  /** Monotonic time of each operation's last progress. */
  readonly #advancedMs = new Map<string, number>()
  readonly #stepping = new Set<string>()

  constructor(parts: OperationDriverParts) {
    this.#parts = parts
  }

  /** Returns all operations, oldest first. */
  list(): OperationStatus[] {
    const monoMs = this.#parts.host.clock.monoMs()
    return this.#all().map(([id, { plan: _, ...operation }]) => ({
      id: Number(id),
      ...operation,
      progress: hasEnded(operation) ? undefined : this.#progress.get(id),
      idleMs: hasEnded(operation) ? undefined : Math.round(monoMs - (this.#advancedMs.get(id) ?? monoMs)),
    }))
  }

  /** @throws MqError refused after a conflict with another operation, also in a dry run; the errors of `propose` */
  async start(type: string, options: JsonFields, isDryRun: boolean): Promise<PlannedOperation> {
    const { catalogue, host } = this.#parts
    // Ignore only operations that ended before planning. One that ends during planning may invalidate the plan.
    const ended = new Set(this.#all().flatMap(([id, operation]) => (hasEnded(operation) ? id : [])))
    const proposal = await this.#typeOf(type).propose(options)
    const { changes, needs = [], notes = [], plan, steps, title } = proposal
    const check = (): void => {
      for (const [id, other] of this.#all()) if (!ended.has(id)) checkConflict(proposal, id, other)
    }
    check()
    if (isDryRun || steps.length === 0) return { title, steps, notes }
    const operation = {
      type,
      title,
      changes,
      needs,
      plan: JSON.stringify(plan),
      startedMs: host.clock.nowMs(),
    }
    const id = await catalogue.change((draft) => {
      check()
      // Two simultaneous starts choose the same number, so the later one conflicts and runs this edit again.
      const next = Number(this.#all().at(-1)?.[0] ?? 0) + 1
      draft.set(OPERATIONS, String(next), { ...operation, state: 'running', endedMs: 0 })
      proposal.edit?.(draft)
      for (const old of [...ended].slice(0, 1 - ENDED_MAX)) draft.delete(OPERATIONS, old)
      return next
    }, WAIT_FOR_THIS_GROUP)
    host.log.info({ id, title }, 'an operation has started')
    return { id, title, steps, notes }
  }

  /**
   * @param isForced ends the operation at once, without undoing anything
   * @throws MqError notFound; refused if the operation is done
   */
  async cancel(id: number, isForced: boolean): Promise<void> {
    await this.#parts.catalogue.change((draft) => {
      const operation = draft.get(OPERATIONS, String(id))
      if (!operation)
        throw new MqError('notFound', `operation ${id} does not exist. See ternmq cluster operations`)
      if (operation.state === 'done')
        throw new MqError('refused', `operation ${id} (${operation.title}) is done already`)
      if (!hasEnded(operation))
        this.#write(draft, String(id), { ...operation, state: isForced ? 'cancelled' : 'cancelling' })
    }, WAIT_FOR_THIS_GROUP)
  }

  /** Takes a step of each operation whose previous step has returned. Never rejects. */
  async tick(): Promise<void> {
    const open = new Map(this.#all().filter(([, operation]) => !hasEnded(operation)))
    for (const byId of [this.#progress, this.#advancedMs])
      for (const id of byId.keys()) if (!open.has(id)) byId.delete(id)
    await Promise.all([...open].map(([id, operation]) => this.#stepping.has(id) || this.#step(id, operation)))
  }

  async #step(id: string, operation: Operation): Promise<void> {
    const { clock } = this.#parts.host
    this.#stepping.add(id)
    if (!this.#advancedMs.has(id)) this.#advancedMs.set(id, clock.monoMs())
    try {
      const type = this.#typeOf(operation.type)
      const step = await type.step(type.readPlan(planFieldsOf(operation)), operation.state === 'cancelling')
      if (step.plan || step.edit || step.end) await this.#commit(id, operation, step)
      const hasCopied = (step.progress.bytesLeft ?? 0) < (this.#progress.get(id)?.bytesLeft ?? 0)
      if (step.plan || hasCopied || type.waitsForClients) this.#advancedMs.set(id, clock.monoMs())
      this.#progress.set(id, step.progress)
    } catch (error) {
      this.#progress.set(id, {
        doneCount: 0,
        totalCount: 1,
        ...this.#progress.get(id),
        waitsFor: [messageOf(error)],
      })
    } finally {
      this.#stepping.delete(id)
    }
  }

  async #commit(id: string, before: Operation, { edit, end, plan }: Step<object>): Promise<void> {
    const { catalogue, host } = this.#parts
    const isCurrent = await catalogue.change((draft) => {
      const present = draft.get(OPERATIONS, id)
      if (present?.state !== before.state || present.plan !== before.plan) return false
      edit?.(draft)
      this.#write(draft, id, {
        ...present,
        state: end ?? present.state,
        plan: plan ? JSON.stringify(plan) : present.plan,
      })
      return true
    }, WAIT_FOR_THIS_GROUP)
    if (isCurrent && end) host.log.info({ id, title: before.title }, `an operation is ${end}`)
  }

  #write(draft: CatalogueDraft, id: string, operation: Operation): void {
    draft.set(OPERATIONS, id, {
      ...operation,
      endedMs: hasEnded(operation) ? this.#parts.host.clock.nowMs() : 0,
    })
  }

  #all(): [string, Operation][] {
    const { catalogue } = this.#parts
    const all = [...catalogue.all(OPERATIONS)]
    // Read through `get`, which caches the parsed operation, so that an idle tick parses nothing.
    for (const [id] of all) catalogue.get(OPERATIONS, id)
    return all.sort(([one], [other]) => Number(one) - Number(other))
  }

  #typeOf(name: string): OperationType {
    const type = this.#parts.types.find((each) => each.name === name)
    if (type) return type
    throw new MqError(
      'refused',
      `the leader of the catalogue does not know the operation ${name}. Upgrade it`,
    )
  }
}

function checkConflict({ changes, needs = [] }: Proposal<object>, id: string, other: Operation): void {
  const shared =
    other.changes.find((lock) => changes.includes(lock) || needs.includes(lock)) ??
    other.needs.find((lock) => changes.includes(lock))
  if (shared === undefined) return
  const advice = hasEnded(other)
    ? 'It has just ended, so try again'
    : `Wait for it, or run: ternmq cluster cancel ${id}`
  throw new MqError('refused', `operation ${id} (${other.title}) uses ${shared}. ${advice}`)
}
