import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { TestEnd } from '../../test/harness/test-end.ts'
import type { QuietRecord, QuietStart } from './quiet-thread.ts'

/** Starts the quiet clients in a thread, so that a load does not delay them. Returns the function that ends them. */
export async function startQuietClients(
  t: TestEnd,
  workerData: QuietStart,
): Promise<() => Promise<readonly QuietRecord[]>> {
  const worker = new Worker(new URL('quiet-thread.js', import.meta.url), { workerData })
  t.after(() => worker.terminate())
  await once(worker, 'message')
  const ended = Promise.allSettled([once(worker, 'message')])
  return async () => {
    worker.postMessage('end')
    const [result] = await ended
    await worker.terminate()
    if (result.status === 'rejected') throw result.reason
    return result.value[0]
  }
}
