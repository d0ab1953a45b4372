import { monotonicMs } from '../history.ts'

/** An entry of a history, as the checker reads it (checker/models.go). */
export interface Operation {
  readonly model: 'queue' | 'offset' | 'topic' | 'lock' | 'entry'
  /** Distinguishes the objects of a model. */
  readonly key: string
  /** `denied` is a request for a lock that another client has. */
  readonly kind: 'append' | 'read' | 'write' | 'lock' | 'denied' | 'unlock'
  readonly value: number
  readonly callUs: number
  /** Undefined after an error or without a response: the operation may take effect at any later time. */
  readonly returnUs?: number | undefined
}

export function nowUs(): number {
  return Math.round(monotonicMs() * 1000)
}

/** Numbers of the operations with a result, by model and kind. */
export function countsOf(operations: readonly Operation[]): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { kind, model, returnUs } of operations) {
    const name = `${model} ${kind}`
    if (returnUs !== undefined) counts.set(name, (counts.get(name) ?? 0) + 1)
  }
  return counts
}

/** The kinds of probes that have no result yet. */
export function missingKinds(operations: readonly Operation[]): string[] {
  const counts = countsOf(operations)
  const registers = ['offset write', 'offset read', 'topic write', 'topic read']
  return ['queue read', ...registers, 'lock lock', 'lock denied', 'lock unlock'].filter(
    (name) => !counts.has(name),
  )
}
