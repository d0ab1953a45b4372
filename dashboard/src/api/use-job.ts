import { useCallback, useEffect, useRef, useState } from 'react'
import { type Input, type Result, stream, type Update } from './http.ts'
import { checkSession } from './queries.ts'

/** Of the rows and warnings of a running verb, the page keeps the newest. */
const KEPT_MAX = 200

export interface JobState<Row, Fields> {
  readonly phase: 'new' | 'running' | 'done' | 'stopped' | 'failed'
  readonly input?: Input
  readonly rows: readonly Row[]
  readonly rowCount: number
  readonly warnings: readonly string[]
  /** Rows that the server has left out, because the page did not read fast enough. */
  readonly droppedCount: number
  readonly progress?: { readonly done: number; readonly total: number }
  readonly result?: Result<Row, Fields>
  readonly error?: unknown
}

export interface Job<Row, Fields> extends JobState<Row, Fields> {
  /** Resolves when the verb has ended, also with an error. */
  start(input: Input): Promise<void>
  stop(): void
}

const NEW: JobState<never, never> = { phase: 'new', rows: [], rowCount: 0, warnings: [], droppedCount: 0 }

/** Runs a verb on demand and follows it. It is stopped when the component is removed. */
export function useJob<Row = never, Fields = never>(verb: string): Job<Row, Fields> {
  const [state, setState] = useState<JobState<Row, Fields>>(NEW)
  const running = useRef<AbortController>(undefined)
  useEffect(() => () => running.current?.abort(), [])

  const start = useCallback(
    async (input: Input): Promise<void> => {
      running.current?.abort()
      const controller = new AbortController()
      running.current = controller
      const { signal } = controller
      const update = (next: (old: JobState<Row, Fields>) => JobState<Row, Fields>): void => {
        if (running.current === controller) setState(next)
      }
      setState({ ...NEW, phase: 'running', input })
      try {
        const onUpdates = (updates: readonly Update<Row>[]): void => update((old) => updated(old, updates))
        const result = await stream<Row, Fields>(verb, input, { signal, onUpdates })
        update((old) => ({ ...old, phase: 'done', result }))
      } catch (error) {
        checkSession(error)
        update((old) => (signal.aborted ? { ...old, phase: 'stopped' } : { ...old, phase: 'failed', error }))
      }
    },
    [verb],
  )
  const stop = useCallback(() => running.current?.abort(), [])
  return { ...state, start, stop }
}

function updated<Row, Fields>(
  old: JobState<Row, Fields>,
  updates: readonly Update<Row>[],
): JobState<Row, Fields> {
  const rows = updates.flatMap((each) => (each.type === 'row' ? [each.row] : []))
  const warnings = updates.flatMap((each) => (each.type === 'warning' ? [each.text] : []))
  const progress = updates.findLast((each) => each.type === 'progress')
  return {
    ...old,
    rows: [...old.rows, ...rows].slice(-KEPT_MAX),
    rowCount: old.rowCount + rows.length,
    warnings: [...old.warnings, ...warnings].slice(-KEPT_MAX),
    droppedCount: updates.reduce(
      (sum, each) => sum + (each.type === 'dropped' ? each.count : 0),
      old.droppedCount,
    ),
    ...(progress && { progress }),
  }
}
