// CPU time per delivered message of 256 bytes.
import { type Bench, withServers } from '../parts/bench.ts'
import { type Load, runLoad } from './mqtt-load.ts'
import { type Label, STARTS } from './servers.ts'

/** V8 optimizes during the load. */
const WARM_DELIVERIES = { ternmq: 400_000, 'ternmq-node20': 400_000, aedes: 50_000, mosquitto: 0 } as const
const WARM_S_MAX = 16
const WINDOW_S = 2
const PAIRS = { publishers: 10, burst: 20 }

const CASES: Readonly<Record<string, Partial<Load> & { ratioMax?: number; isSecure?: boolean }>> = {
  'QoS 0': { ...PAIRS, ratioMax: 0.5 },
  'QoS 1': { ...PAIRS, qos: 1, ratioMax: 0.5 },
  'QoS 1, user and TLS': { ...PAIRS, qos: 1, ratioMax: 0.5, isSecure: true },
  'QoS 1, single messages': { ...PAIRS, qos: 1, burst: 1, ratioMax: 1 },
  'one to 1,000': { subscribers: 1000, ratioMax: 1 },
  'one to 1,000, bursts of 10': { subscribers: 1000, burst: 10, ratioMax: 0.25 },
}

export async function measureMessages({
  labels,
  note,
  runs,
  scaled,
  storeParent,
}: Bench<Label>): Promise<void> {
  for (const [name, { isSecure = false, ratioMax, ...load }] of Object.entries(CASES))
    await withServers(async (t) => {
      const windows: (() => Promise<void>)[] = []
      for (const label of labels.filter((each) => !isSecure || each !== 'aedes')) {
        const server = await STARTS[label](t, { storeParent, isSecure })
        const flow = await runLoad(t, server, { load: 'flow', seconds: WINDOW_S, ...load })
        let left = scaled(WARM_DELIVERIES[label])
        for (let second = 0; second < WARM_S_MAX && left > 0; second += WINDOW_S)
          left -= WINDOW_S * (await flow.next()).perS
        windows.push(async () => {
          const { cpuUs, perS } = await flow.next()
          note(label, `${name}: CPU us/delivery`, cpuUs, ratioMax ? `at most ${ratioMax} of Mosquitto` : '')
          note(label, `${name}: deliveries/s`, Math.round(perS))
        })
      }
      for (let run = 0; run < runs; run++) for (const window of windows) await window()
    })
}
