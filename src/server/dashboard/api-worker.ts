// The entry point of the worker thread that runs the dashboard's admin commands. scripts/bundle.mjs bundles it.

import { parentPort, workerData } from 'node:worker_threads'
import { callVerb } from '../../admin/calls/call-verb.ts'
import { reachWith } from '../../admin/reach.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { type AnswerParts, answer } from '../../dashboard/api/answer.ts'
import type { Reply } from '../../dashboard/exchange.ts'
import { HttpError } from '../../dashboard/http-error.ts'
import { DIALECTS } from '../dialects.ts'
import { api, loadModuleTools } from '../offers.ts'
import { schemaLoaderOf } from '../schemas.ts'
import { CallerClients } from './caller-clients.ts'
import type { FromWorker, ToWorker, WorkerStart } from './worker-messages.ts'

// Client logging is off, because each API response already reports its errors.
const host = realHost(SILENT_LOG)
const clients = new CallerClients(host)
const { schemasFile, version }: WorkerStart = workerData
const schemas = schemaLoaderOf(schemasFile, host.clock)

interface ActiveCall {
  readonly stop: AbortController
  /** The callbacks of the response writes that the HTTP connection has not yet confirmed, oldest first. */
  readonly unsent: ((() => void) | undefined)[]
}

const calls = new Map<number, ActiveCall>()

parentPort?.on('message', (message: ToWorker) => {
  if (message.type === 'call') void handleCall(message)
  else if (message.type === 'forget') clients.forget(message.owner)
  else if (message.type === 'sent') calls.get(message.id)?.unsent.shift()?.()
  else calls.get(message.id)?.stop.abort(new HttpError(message.kind, message.message))
})

function postToMainThread(message: FromWorker, moved: ArrayBuffer[] = []): void {
  parentPort?.postMessage(message, moved)
}

async function handleCall({ id, request, access }: ToWorker & { type: 'call' }): Promise<void> {
  const open: ActiveCall = { stop: new AbortController(), unsent: [] }
  const { signal } = open.stop
  const { caller } = request
  const { clock } = host
  const reach = reachWith(host, signal)
  const run: AnswerParts['run'] = (call, listener) => {
    if (call.isChange) postToMainThread({ id, type: 'change' })
    return clients.use({ caller, access, isOwn: call.isChange }, (client) =>
      callVerb(call, {
        ...listener,
        client,
        clock,
        signal,
        reach,
        schemas,
        dialects: DIALECTS,
        modules: loadModuleTools,
        user: caller.credentials?.accessKey,
      }),
    )
  }
  calls.set(id, open)
  await answer(request, replyOf(id, open), { api, clock, signal, run, version })
  calls.delete(id)
  postToMainThread({ id, type: 'done' })
}

function replyOf(id: number, { unsent }: ActiveCall): Reply {
  return {
    head: (statusCode, headers) => postToMainThread({ id, type: 'head', statusCode, headers }),
    write(given, onSent) {
      // The bytes get their own buffer, which can be transferred to the main thread without another copy.
      const bytes = new Uint8Array(given)
      unsent.push(onSent)
      postToMainThread({ id, type: 'write', bytes }, [bytes.buffer])
    },
    end: () => postToMainThread({ id, type: 'end' }),
    destroy: () => postToMainThread({ id, type: 'destroy' }),
  }
}
