import assert from 'node:assert/strict'
import type { Clock } from '#ternmq/base/host.ts'
import { isLinearizable, type Operation, type SequentialModel } from '../linear/linearizability.ts'
import { type LockOperation, lockFor } from '../linear/lock.ts'
import { type RegisterOperation, register } from '../linear/register.ts'

/** How long a lock of the broker lasts after the last request for it. */
export const LOCK_MS = 60_000

/** An operation whose result may still change. */
type Open<Op extends Operation<unknown, unknown>> = { -readonly [Key in keyof Op]: Op[Key] }

/** I16: requests for topic settings and locks, with their responses. */
export class Histories {
  readonly #clock: Pick<Clock, 'monoMs'>
  readonly #registers = new Map<string, Set<Open<RegisterOperation>>>()
  readonly #locks = new Map<string, Set<Open<LockOperation>>>()
  #count = 0
  readonly #broker: () => object | undefined
  /** The broker that served at the last look. */
  #seen: { readonly broker: object; readonly at: number; readonly atMs: number } | undefined

  /** @param broker returns the broker if it is ready. Each start has another one, also within a process. */
  constructor(clock: Pick<Clock, 'monoMs'>, broker: () => object | undefined) {
    this.#clock = clock
    this.#broker = broker
  }

  /** Returns a unique number. */
  nextNumber(): number {
    return this.#count++
  }

  /**
   * Called when a client writes or reads a value.
   * @returns a function to call with the result; `undefined` if the request was refused
   */
  requestRegister(name: string, put: string | undefined): (output: string | undefined) => void {
    const operation: Open<RegisterOperation> = { ...this.#called(), input: { put }, output: undefined }
    const history = getOrMake(this.#registers, name)
    // a read without a response proves nothing
    if (put !== undefined) history.add(operation)
    return (output) => this.#returns(history, operation, output)
  }

  /**
   * Called when a client requests or releases a lock.
   * @returns a function to call with the result: whether the client has the lock; `undefined` if
   *   the request was refused
   */
  requestLock(name: string, kind: 'lock' | 'unlock', client: string): (output: boolean | undefined) => void {
    const operation: Open<LockOperation> = {
      ...this.#called(),
      input: { kind, client },
      output: undefined,
    }
    const history = getOrMake(this.#locks, name).add(operation)
    return (output) => {
      operation.returnedMs = this.#clock.monoMs()
      this.#returns(history, operation, output)
    }
  }

  #called() {
    return {
      calledAt: this.#count++,
      returnedAt: Number.POSITIVE_INFINITY,
      calledMs: this.#clock.monoMs(),
      returnedMs: Number.POSITIVE_INFINITY,
    }
  }

  #returns<Op extends Operation<unknown, unknown>>(
    history: Set<Open<Op>>,
    operation: Open<Op>,
    output: Op['output'],
  ): void {
    operation.output = output
    operation.returnedAt = this.#count++
    if (output === undefined) history.delete(operation)
    else history.add(operation)
  }

  /**
   * Called often. Notes a restart since the last call, which has ended all locks.
   * @param isCalm whether all faults have long ended
   */
  watchBroker(isCalm: boolean): void {
    const [before, broker] = [this.#seen, this.#broker()]
    if (!broker) return
    // between the numbers of two requests
    const [at, atMs] = [this.#count - 0.5, this.#clock.monoMs()]
    this.#seen = { broker, at, atMs }
    if (!before || before.broker === broker) return
    assert(!isCalm, 'I16: the broker has started again without a fault, and has lost its locks')
    for (const history of this.#locks.values())
      history.add({
        input: { kind: 'restart', client: '' },
        output: true,
        ...{ calledAt: before.at, calledMs: before.atMs, returnedAt: this.#count++, returnedMs: atMs },
      })
  }

  /**
   * Called when the network works and has delivered everything. A request without a response has
   * been executed by now, or never will be.
   */
  networkSettled(): void {
    for (const operation of [...this.#locks.values()].flatMap((history) => [...history]))
      operation.returnedMs = Math.min(operation.returnedMs, this.#clock.monoMs())
  }

  /** @throws AssertionError if no order of the requests explains the responses */
  check(): void {
    for (const [name, history] of this.#registers) hold(name, register, [...history])
    for (const [name, history] of this.#locks) hold(name, lockFor(LOCK_MS), [...history])
  }
}

function hold<State, Op extends Operation<unknown, unknown>>(
  name: string,
  model: SequentialModel<State, Op>,
  history: readonly Op[],
): void {
  if (isLinearizable(model, history)) return
  // report the shortest part of the history that is already wrong
  const returns = history.map(({ returnedAt }) => returnedAt).filter(Number.isFinite)
  const wrongAt = returns
    .sort((one, other) => one - other)
    .find((end) => !isLinearizable(model, until(history, end)))
  const lines = until(history, wrongAt ?? Number.POSITIVE_INFINITY).map(
    ({ calledAt, input, output, returnedAt }) =>
      `${calledAt}-${returnedAt} ${JSON.stringify(input)}: ${output ?? 'unknown'}`,
  )
  assert.fail(`I16: no order of the requests explains the responses for ${name}:\n  ${lines.join('\n  ')}`)
}

/** The history as known at this point. */
function until<Op extends Operation<unknown, unknown>>(history: readonly Op[], end: number): Op[] {
  return history
    .filter(({ calledAt }) => calledAt <= end)
    .map((each) =>
      each.returnedAt <= end ? each : { ...each, output: undefined, returnedAt: Number.POSITIVE_INFINITY },
    )
}

function getOrMake<Value>(sets: Map<string, Set<Value>>, name: string): Set<Value> {
  const known = sets.get(name) ?? new Set()
  sets.set(name, known)
  return known
}
