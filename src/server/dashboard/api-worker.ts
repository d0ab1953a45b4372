// The program of the thread that runs the verbs of the dashboard. scripts/bundle.mjs makes a bundle of it.

import { parentPort, workerData } from 'node:worker_threads'
import { callVerb } from '../../admin/calls/call-verb.ts'
import { reachWith } from '../../admin/reach.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { type AnswerParts, answer } from '../../dashboard/api/answer.ts'
import type { Reply } from '../../dashboard/exchange.ts'
import { Refusal } from '../../dashboard/refusal.ts'
import { DIALECTS } from '../dialects.ts'
import { api, offeredTools } from '../offers.ts'
import { schemasOf } from '../schemas.ts'
import { CallerClients } from './caller-clients.ts'
import type { FromWorker, ToWorker, WorkerStart } from './worker-messages.ts'

// the response of a call has its errors, so the log of the clients is off
const host = realHost(SILENT_LOG)
const clients = new CallerClients(host)
const { schemasFile, version }: WorkerStart = workerData
const schemas = schemasOf(schemasFile, host.clock)

interface OpenCall {
  readonly stop: AbortController
  /** For each `write` that the connection has not taken yet. */
  readonly unsent: ((() => void) | undefined)[]
}

const calls = new Map<number, OpenCall>()

parentPort?.on('message', (message: ToWorker) => {
  if (message.type === 'call') void serve(message)
  else if (message.type === 'forget') clients.forget(message.owner)
  else if (message.type === 'sent') calls.get(message.id)?.unsent.shift()?.()
  else calls.get(message.id)?.stop.abort(new Refusal(message.kind, message.message))
})

function post(message: FromWorker, moved: ArrayBuffer[] = []): void {
  parentPort?.postMessage(message, moved)
}

async function serve({ id, request, access }: ToWorker & { type: 'call' }): Promise<void> {
  const open: OpenCall = { stop: new AbortController(), unsent: [] }
  const { signal } = open.stop
  const { caller } = request
  const { clock } = host
  const reach = reachWith(host, signal)
  const run: AnswerParts['run'] = (call, listener) => {
    if (call.isChange) post({ id, type: 'change' })
    return clients.use({ caller, access, isOwn: call.isChange }, (client) =>
      callVerb(call, {
        ...listener,
        client,
        clock,
        signal,
        reach,
        schemas,
        dialects: DIALECTS,
        modules: offeredTools,
        user: caller.credentials?.accessKey,
      }),
    )
  }
  calls.set(id, open)
  await answer(request, replyOf(id, open), { api, clock, signal, run, version })
  calls.delete(id)
  post({ id, type: 'done' })
}

function replyOf(id: number, { unsent }: OpenCall): Reply {
  return {
    head: (statusCode, headers) => post({ id, type: 'head', statusCode, headers }),
    write(given, onSent) {
      // a copy can be moved to the other thread, which then copies nothing
      const bytes = new Uint8Array(given)
      unsent.push(onSent)
      post({ id, type: 'write', bytes }, [bytes.buffer])
    },
    end: () => post({ id, type: 'end' }),
    destroy: () => post({ id, type: 'destroy' }),
  }
}
