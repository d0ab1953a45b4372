import { type JsonBody, JsonFields } from '../json/json-fields.ts'
import type { EntryKind } from './entry.ts'

const STATES = ['running', 'cancelling', 'done', 'cancelled'] as const

/** A change of the cluster that takes several steps, such as the drain of a machine. */
export interface Operation {
  /** The name of the operation's `OperationType`. */
  readonly type: string
  readonly title: string
  readonly state: (typeof STATES)[number]
  /** Exclusive locks, such as `group broker-a` and `machine m1`, held until the operation ends. */
  readonly changes: readonly string[]
  /** Shared locks: resources that other operations may need too, but not change. */
  readonly needs: readonly string[]
  /** JSON with the operation's steps and their states. Only its `OperationType` reads it. */
  readonly plan: string
  readonly startedMs: number
  /** When the operation ended; 0 until then. */
  readonly endedMs: number
}

/** The cluster operations, by their id, which counts from 1. */
export const OPERATIONS: EntryKind<Operation> = {
  name: 'operation',
  read: (fields) => ({ ...readSummary(fields), plan: fields.text('plan') }),
}

export function hasEnded({ state }: Pick<Operation, 'state'>): boolean {
  return state === 'done' || state === 'cancelled'
}

export function groupLock(name: string): string {
  return `group ${name}`
}

export function machineLock(name: string): string {
  return `machine ${name}`
}

/** Whether a broker group's last operation was a cancelled attempt to add it, so that its brokers will be stopped. */
export function isCancelledGroup(operations: Iterable<[string, Operation]>, group: string): boolean {
  const own = [...operations].filter(([, { changes }]) => changes.includes(groupLock(group)))
  const last = own.sort(([one], [other]) => Number(other) - Number(one))[0]?.[1]
  return last?.type === 'add-group' && last.state === 'cancelled'
}

/** The progress of a cluster operation. It is not stored. */
export interface OperationProgress {
  readonly doneCount: number
  readonly totalCount: number
  /** Bytes that must still be copied, as far as they are known. */
  readonly bytesLeft?: number | undefined
  /** One sentence for each thing that the operation waits for. */
  readonly waitsFor: readonly string[]
}

/** A cluster operation as admin tools show it. `progress` is missing until the current leader has run a step. */
export interface OperationStatus extends Omit<Operation, 'plan'> {
  readonly id: number
  readonly progress?: OperationProgress | undefined
  /** Time since the operation last advanced under the current leader. */
  readonly idleMs?: number | undefined
}

/** Response to TERN_PLAN_OPERATION and TERN_START_OPERATION. */
export interface PlannedOperation {
  /** The operation's id. Undefined in a dry run, and if there is nothing to do. */
  readonly id?: number | undefined
  readonly title: string
  readonly steps: readonly string[]
  readonly notes: readonly string[]
}

/** @throws MqError badBody */
export function decodePlannedOperation(body: JsonBody): PlannedOperation {
  const fields = JsonFields.ofBody(body, 'planned operation')
  return {
    id: fields.optionalInteger('id'),
    title: fields.text('title'),
    steps: fields.texts('steps'),
    notes: fields.texts('notes'),
  }
}

/**
 * Reads the response to TERN_GET_OPERATIONS.
 * @throws MqError badBody
 */
export function decodeOperations(body: JsonBody): OperationStatus[] {
  return JsonFields.ofBody(body, 'operations').objects('operations', (fields) => {
    const progress = fields.optionalObject('progress')
    const [id, idleMs] = [fields.integer('id'), fields.optionalInteger('idleMs')]
    return { id, idleMs, ...readSummary(fields), progress: progress && readProgress(progress) }
  })
}

function readSummary(fields: JsonFields): Omit<Operation, 'plan'> {
  return {
    type: fields.text('type'),
    title: fields.text('title'),
    state: fields.word('state', STATES),
    changes: fields.texts('changes'),
    needs: fields.texts('needs'),
    startedMs: fields.integer('startedMs'),
    endedMs: fields.integer('endedMs'),
  }
}

function readProgress(fields: JsonFields): OperationProgress {
  return {
    doneCount: fields.integer('doneCount'),
    totalCount: fields.integer('totalCount'),
    bytesLeft: fields.optionalInteger('bytesLeft'),
    waitsFor: fields.texts('waitsFor'),
  }
}
