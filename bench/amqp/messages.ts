// A persistent message of 1 KiB that is confirmed, delivered and acknowledged.

import { type Bench, withServers } from '../parts/bench.ts'
import { type Load, runLoad } from './amqp-load.ts'
import { type Label, type Server, type ServerOptions, STARTS } from './servers.ts'

const WINDOW_S = 3
/**
 * The warm-up has several connections, like the windows, because V8 compiles much of its code again after the first
 * ones have closed. Erlang compiles when it loads the code.
 */
const WARM_UP = { ternmq: { rounds: 6, count: 80_000 }, rabbitmq: { rounds: 2, count: 30_000 } } as const

const CASES: Readonly<
  Record<string, { readonly load?: Partial<Load>; readonly server?: Partial<ServerOptions> }>
> = {
  classic: {},
  'classic, SYNC_FLUSH': { server: { settings: { flushDiskType: 'SYNC_FLUSH' } } },
  quorum: { load: { type: 'quorum' } },
  'classic, user and TLS': { server: { isSecure: true } },
  'classic, joined writes': { load: { coalesces: true } },
}

export async function measureMessages({
  labels,
  note,
  runs,
  scaled,
  storeParent,
}: Bench<Label>): Promise<void> {
  const seconds = Math.max(1, scaled(WINDOW_S))
  const warmUp = async (label: Label, server: Server, load: Load): Promise<void> => {
    const { count, rounds } = WARM_UP[label === 'rabbitmq' ? label : 'ternmq']
    for (let round = 0; round < rounds; round++) await runLoad(server, { ...load, count: scaled(count) })
  }
  for (const [name, given] of Object.entries(CASES))
    await withServers(async (t) => {
      const load: Load = { load: 'flow', bodyBytes: 1024, inFlight: 200, ...given.load }
      const servers = new Map<Label, Server>()
      for (const label of labels) servers.set(label, await STARTS[label](t, { storeParent, ...given.server }))
      for (const [label, server] of servers) await warmUp(label, server, load)
      for (let run = 0; run < runs; run++)
        for (const [label, server] of servers) {
          const { clientCpuUs, cpuUs, perS } = await runLoad(server, { ...load, seconds })
          note(label, `${name}: CPU us/msg`, cpuUs, 'at most 0.25')
          note(label, `${name}: msgs/s`, perS, 'at least 2')
          note(label, `${name}: client's CPU %`, (clientCpuUs * perS) / 1e4)
        }
    })
}
