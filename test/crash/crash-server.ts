import { BrokerProcess } from '../harness/broker-process.ts'
import { accepts } from '../harness/free-ports.ts'
import type { TestEnd } from '../harness/test-end.ts'

export type FlushMode = 'async' | 'sync'

/** Prepares the server of the crash test. Its files are small, so that the test covers rolling to new ones. */
export function crashServer(
  t: TestEnd,
  { args, dir, flush }: { readonly args: readonly string[]; readonly dir: string; readonly flush: FlushMode },
): Promise<BrokerProcess> {
  const settings = {
    logLevel: 'warn',
    flushDiskType: flush === 'sync' ? 'SYNC_FLUSH' : 'ASYNC_FLUSH',
    mappedFileSizeCommitLog: 4 * 1024 * 1024,
    mappedFileSizeConsumeQueue: 20_000,
    maxHashSlotNum: 5000,
    maxIndexNum: 20_000,
  }
  return BrokerProcess.create(t, { args, dir, settings })
}

/** Starts the server, and waits only for its ports: clients also connect before it is ready. */
export async function startListening(server: BrokerProcess): Promise<void> {
  const { broker, namesrv } = server.ports
  await server.spawn().reached(async () => (await accepts(namesrv)) && accepts(broker), 'opening its ports')
}
