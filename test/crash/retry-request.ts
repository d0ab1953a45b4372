import { ClientError, type ClientErrorCode } from '#ternmq/client/index.ts'
import { eventually } from '../harness/eventually.ts'

/** How long a broker may take to respond after a start on a busy machine. */
const RESPONSE_MS_MAX = 20_000

/**
 * Repeats a request as long as its error is retriable.
 * @param alsoRetried a further error that a broker may return shortly after its start
 * @throws Error if there is no success in time
 */
export async function retryRequest<Result>(
  request: () => Promise<Result>,
  alsoRetried?: ClientErrorCode,
): Promise<Result> {
  const isFinal = (error: unknown): boolean =>
    !(error instanceof ClientError && (error.retriable || error.code === alsoRetried))
  // in an array, because `false` is a result too
  const attempt = async (): Promise<[Result]> => [await request()]
  const [result] = await eventually(attempt, {
    what: 'a response',
    withinMs: RESPONSE_MS_MAX,
    everyMs: 20,
    isFinal,
  })
  return result
}
