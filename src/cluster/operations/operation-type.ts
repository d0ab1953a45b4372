import type { Draft } from '../../broker/tables/catalogue/section.ts'
import type { Operation, Progress } from '../../protocol/catalogue/operations.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'

/**
 * One kind of operation, at the leader of the keeper. `Plan` is a plain JSON object, and is all that survives a
 * restart.
 */
export interface OperationType<Plan extends object = object> {
  /** Also the name of its verb: `ternmq cluster <name>`. */
  readonly name: string
  /** Such a wait can take days, so only steps that fail count as a lack of progress. */
  readonly waitsForClients?: boolean
  readPlan(fields: JsonFields): Plan
  /**
   * Makes a plan from the options of the verb, and changes nothing.
   * @throws MqError refused, notFound or invalidParameter, with what the operator can do
   */
  propose(options: JsonFields): Proposal<Plan> | Promise<Proposal<Plan>>
  /**
   * Called again and again until it returns an `end`. An error is shown as what the operation waits for. A deposed
   * leader may call it too: its result is then dropped, but its requests arrive, so they must be harmless.
   */
  step(plan: Plan, isCancelled: boolean): Step<Plan> | Promise<Step<Plan>>
}

/** What an operation would do. */
export interface Proposal<Plan> {
  readonly title: string
  readonly plan: Plan
  /** One line each, for people. Without steps there is nothing to do, and no operation starts. */
  readonly steps: readonly string[]
  /** What else the operator should know or do. */
  readonly notes?: readonly string[]
  /** See `Operation`, `groupLock` and `machineLock`. */
  readonly changes: readonly string[]
  readonly needs?: readonly string[]
  /** Committed together with the start. It may throw to refuse that. */
  readonly edit?: (draft: Draft) => void
}

/** The result of a step. `plan`, `edit` and `end` are committed together, unless the operation has changed since. */
export interface Step<Plan> {
  readonly progress: Progress
  /** Default: unchanged. */
  readonly plan?: Plan | undefined
  readonly edit?: ((draft: Draft) => void) | undefined
  /** `done` is also for a cancellation that came too late. */
  readonly end?: 'done' | 'cancelled' | undefined
}

/** The argument of `readPlan`. */
export function planFieldsOf({ plan, title }: Operation): JsonFields {
  return JsonFields.ofBody(Buffer.from(plan), `plan to ${title}`)
}
