// Lets disk code be written once as a generator, and then run either with blocking calls or with promises.

interface IoCall {
  readonly blocking: () => unknown
  readonly promised: () => unknown
}

export type IoSteps<Result> = Generator<IoCall, Result, unknown>

/** Makes the blocking or the asynchronous call, depending on how the generator is run. Throws its error. */
export function* syncOrAsync<Result>(
  blocking: () => Result,
  promised: () => Result | Promise<Result>,
): IoSteps<Result> {
  return (yield { blocking, promised }) as Result
}

export function runBlocking<Result>(waits: IoSteps<Result>): Result {
  let step = waits.next()
  while (!step.done) {
    let result: unknown
    try {
      result = step.value.blocking()
    } catch (error) {
      step = waits.throw(error)
      continue
    }
    step = waits.next(result)
  }
  return step.value
}

export async function runAsync<Result>(waits: IoSteps<Result>): Promise<Result> {
  let step = waits.next()
  while (!step.done) {
    let result: unknown
    try {
      result = await step.value.promised()
    } catch (error) {
      step = waits.throw(error)
      continue
    }
    step = waits.next(result)
  }
  return step.value
}
