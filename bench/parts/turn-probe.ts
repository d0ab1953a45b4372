import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BrokerProcess } from '../../test/harness/broker-process.ts'
import type { ProcessOptions } from '../../test/harness/server-process.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { logProgress } from '../measure/report.ts'
import { poll } from '../peer/interruption.ts'
import { IS_PROFILED, PROBE_SIGNAL, RECORD_FILE, type TurnRecord } from '../turns/turn-record.ts'
import type { Bench } from './bench.ts'

const NAMED_MS_MIN = 20

/**
 * Measures one period in a broker that was started with `options`, with the probe of the bench `turns`.
 * With `BENCH_TURNS_PROFILE=1`, it names the code of long turns.
 */
export class TurnProbe {
  readonly options: ProcessOptions
  readonly #file: string

  constructor(t: TestEnd) {
    this.#file = join(testFolder(t), 'turns.json')
    const probe = new URL('../turns/probe.js', import.meta.url).href
    this.options = {
      nodeArgs: ['--import', probe],
      environment: { [RECORD_FILE]: this.#file, [IS_PROFILED]: process.env[IS_PROFILED] },
    }
  }

  async during(
    { broker }: { readonly broker: BrokerProcess },
    { name, note }: Pick<Bench, 'note'> & { readonly name: string },
    work: () => Promise<void>,
  ): Promise<void> {
    broker.process.signal(PROBE_SIGNAL)
    await work()
    broker.process.signal(PROBE_SIGNAL)
    await poll(() => existsSync(this.#file), { what: 'the record of the turns' })
    const { turns }: TurnRecord = JSON.parse(readFileSync(this.#file, 'utf8'))
    for (const { code, cpuMs, wallMs } of turns)
      if (code !== undefined && cpuMs >= NAMED_MS_MIN)
        logProgress(`${name}: ${wallMs.toFixed(0)} ms, ${cpuMs.toFixed(0)} ms of CPU time in ${code}`)
    const longest = (field: 'wallMs' | 'cpuMs' | 'gcMs'): number =>
      turns.reduce((max, turn) => Math.max(max, turn[field]), 0)
    note('ternmq', `${name}: longest turn, ms`, longest('wallMs'), 'at most 40')
    note('ternmq', `${name}: most CPU time in a turn, ms`, longest('cpuMs'))
    note('ternmq', `${name}: most garbage collection in a turn, ms`, longest('gcMs'))
  }
}
