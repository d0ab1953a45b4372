// Measures the least CPU time in which Node.js stores and sends checked bytes, without any protocol. Another process is
// the client.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { measureBytes } from './floors/bytes.ts'
import { measureRequests } from './floors/requests.ts'
import { describeMachine, machineLine } from './measure/machine.ts'
import { table } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { formatSpread, spreadOf } from './measure/spread.ts'

const { values: options } = parseArgs({
  options: { 'store-dir': { type: 'string', default: tmpdir() }, write: { type: 'string' } },
})

const RUNS = 3

const target = new ReportTarget(options, 'floors')
const machine = machineLine(describeMachine('npm run bench -- floors'))
const dir = mkdtempSync(join(options['store-dir'], 'ternmq-floors-'))
try {
  const bytes = table(['work', 'CPU us/KiB'], await rowsOf(measureBytes))
  const requests = table(['requests', 'CPU us/request'], await rowsOf(measureRequests))
  target.write(`${machine}\n\n${bytes}\n\n${requests}`)
} finally {
  rmSync(dir, { recursive: true })
}

async function rowsOf(measure: (file: string) => Promise<Map<string, number>>): Promise<string[][]> {
  const readings = new Map<string, number[]>()
  for (let run = 0; run < RUNS; run++)
    for (const [name, cpuUs] of await measure(join(dir, 'log')))
      readings.set(name, [...(readings.get(name) ?? []), cpuUs])
  return [...readings].map(([name, values]) => [name, formatSpread(spreadOf(values), 2)])
}
