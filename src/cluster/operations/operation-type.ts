import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import type { Operation, OperationProgress } from '../../protocol/catalogue/operations.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'

/**
 * One kind of cluster operation, run by the keeper's leader. `Plan` is plain JSON, and is all that survives a restart.
 */
export interface OperationType<Plan extends object = object> {
  /** The operation's name, which is also its CLI command: `ternmq cluster <name>`. */
  readonly name: string
  /** Whether the operation waits for clients. That can take days, so only failing steps count as a lack of progress. */
  readonly waitsForClients?: boolean
  readPlan(fields: JsonFields): Plan
  /**
   * Makes a plan from the command's options, and changes nothing.
   * @throws MqError refused, notFound or invalidParameter, with advice for the operator
   */
  propose(options: JsonFields): Proposal<Plan> | Promise<Proposal<Plan>>
  /**
   * Called repeatedly until it returns an `end`. An error is shown as what the operation waits for. A deposed leader
   * may also call it: its result is dropped, but its requests arrive, so they must be harmless.
   */
  step(plan: Plan, isCancelled: boolean): Step<Plan> | Promise<Step<Plan>>
}

/** What an operation would do. */
export interface Proposal<Plan> {
  readonly title: string
  readonly plan: Plan
  /** The steps as lines for the operator. Without steps, no operation starts. */
  readonly steps: readonly string[]
  /** What else the operator should know or do. */
  readonly notes?: readonly string[]
  /** Locks on the groups and machines that the operation changes (`groupLock`, `machineLock`). */
  readonly changes: readonly string[]
  readonly needs?: readonly string[]
  /** A catalogue edit that is committed with the operation's start. It may throw to refuse the start. */
  readonly edit?: (draft: CatalogueDraft) => void
}

/** The result of a step. `plan`, `edit` and `end` are committed together, unless the operation has changed since. */
export interface Step<Plan> {
  readonly progress: OperationProgress
  /** The updated plan. Default: unchanged. */
  readonly plan?: Plan | undefined
  readonly edit?: ((draft: CatalogueDraft) => void) | undefined
  /** Set to end the operation. `done` is also used if a cancellation came too late. */
  readonly end?: 'done' | 'cancelled' | undefined
}

/** Parses an operation's stored plan into the fields for `readPlan`. */
export function planFieldsOf({ plan, title }: Operation): JsonFields {
  return JsonFields.ofBody(Buffer.from(plan), `plan to ${title}`)
}
