// Is the second start of the executable at most 1.2 times as slow as that of the package? Estimate: 20 ms
// more, to check its unpacked files. Measures from exec to the first output, in alternating runs. Run
// `npm run executable` first. --node is the Node.js for the package, by default that of this bench. Build
// the package with the same one, or it has no valid code cache.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpus } from 'node:os'
import { parseArgs } from 'node:util'

const { values: options } = parseArgs({
  options: {
    runs: { type: 'string', default: '15' },
    node: { type: 'string', default: process.execPath },
  },
})

const PACKAGE = [options.node, 'dist/program/main.js']
const EXECUTABLE = ['dist/executable/ternmq']

process.stdout.write(
  `${cpus()[0]?.model}; median (least to most) of ${options.runs} runs, after one for warm-up\n`,
)
await compare(['start', '--temporary'], /^{"namesrv"/)
await compare(['--help'], /^Usage/)

async function compare(args: readonly string[], expected: RegExp): Promise<void> {
  const packageMs: number[] = []
  const executableMs: number[] = []
  for (let run = 0; run <= Number(options.runs); run++) {
    packageMs.push(await msToOutput([...PACKAGE, ...args], expected))
    executableMs.push(await msToOutput([...EXECUTABLE, ...args], expected))
  }
  const [ofPackage, ofExecutable] = [summaryOf(packageMs.slice(1)), summaryOf(executableMs.slice(1))]
  const ratio = (ofExecutable.median / ofPackage.median).toFixed(2)
  process.stdout.write(
    `${args.join(' ')}: package ${ofPackage.text}, executable ${ofExecutable.text}, ratio ${ratio}\n`,
  )
}

async function msToOutput([program = '', ...args]: readonly string[], expected: RegExp): Promise<number> {
  const fromMs = performance.now()
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'ignore'] })
  const closed = once(child, 'close')
  const [output] = await Promise.race([once(child.stdout, 'data'), closed])
  const ms = performance.now() - fromMs
  child.kill()
  await closed
  assert.match(String(output), expected)
  return ms
}

function summaryOf(times: readonly number[]): { median: number; text: string } {
  const sorted = times.map(Math.round).sort((one, other) => one - other)
  const median = sorted[sorted.length >> 1] ?? Number.NaN
  return { median, text: `${median} ms (${sorted[0]} to ${sorted.at(-1)})` }
}
