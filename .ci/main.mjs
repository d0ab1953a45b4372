// Chooses steps (steps.mjs) and pieces of the long tier (pieces.mjs) by the arguments of .ci/run, and runs them.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { prepareEnvironment } from './environment.mjs'
import { cleanCommit, hasChanged, PASSES_FILE, readPasses, recordPass } from './passes.mjs'
import { pieces } from './pieces.mjs'
import { runStep, stopSteps } from './run-step.mjs'
import { oldestFirst, PIECE_MINUTES_MAX, runPieces, runStages } from './schedule.mjs'
import { setup, stages } from './steps.mjs'
import { print, printSummary } from './summary.mjs'

const USAGE = `.ci/run                   runs the steps that each change must pass
.ci/run --oldest MINUTES  runs pieces of the long tier for this time, beginning with those that passed longest ago
.ci/run --all             runs all steps, and then all pieces
.ci/run NAME...           runs only these steps and pieces. SEED=N repeats the seed of a piece
.ci/run --help            lists the steps, and the pieces with their last passes`

const steps = stages.flat(2)
const { help, all, minutes, names, passes } = readRequest()
const results = []

if (help) printHelp()
else await main()

/** Ends the process with a message if the arguments or the file of passes are wrong. */
function readRequest() {
  try {
    const { values, positionals } = parseArgs({
      options: { oldest: { type: 'string' }, all: { type: 'boolean' }, help: { type: 'boolean' } },
      allowPositionals: true,
    })
    const known = [...setup({}).flat(2), ...steps, ...pieces].map(({ name }) => name)
    const unknown = positionals.find((name) => !known.includes(name))
    if (unknown !== undefined)
      throw new Error(`There is no step or piece ${unknown}. Names: ${known.join(' ')}`)
    if (!/^[1-9]\d*$/.test(values.oldest ?? '1'))
      throw new Error(`--oldest must be a number of minutes, got ${values.oldest}`)
    if (!/^\d+$/.test(process.env.SEED ?? '0'))
      throw new Error(`SEED must be a number, got ${process.env.SEED}`)
    if ([values.oldest, values.all, positionals[0]].filter(Boolean).length > 1)
      throw new Error('Give only one of --oldest, --all and names')
    return {
      ...values,
      minutes: values.oldest && Number(values.oldest),
      names: positionals,
      passes: readPasses(),
    }
  } catch (error) {
    process.stderr.write(`${error.message}\n${USAGE}\n`)
    return process.exit(2)
  }
}

async function main() {
  const isWhole = names.length === 0 && !minutes
  const chosenStages = stages.map((lanes) =>
    lanes.map((lane) => lane.filter((step) => (isWhole ? isDue(step) : names.includes(step.name)))),
  )
  const chosenPieces = oldestFirst(pieces, passes).filter(
    ({ name }) => all || minutes || names.includes(name),
  )
  const logDir = mkdtempSync(join(tmpdir(), 'ternmq-ci-'))
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130))
  process.once('exit', stopSteps)
  prepareEnvironment()
  const run = async (step) => {
    const result = await runStep(step, logDir)
    results.push(result)
    return result
  }
  const isLong = chosenPieces.length > 0
  const commit = cleanCommit()
  if (isLong && !commit)
    print('--- The working tree has changes that are not committed, so no pass is recorded.')
  const isReady = await runStages([...setup({ isClean: isWhole, isLong }), ...chosenStages], run)
  const hasPieces = !isReady || !isLong || (await runLongTier(chosenPieces, commit, run))
  printSummary(results, logDir)
  const isPassed = results.every(({ failed }) => failed === 0)
  if (isPassed) rmSync(logDir, { recursive: true })
  process.exitCode = isPassed && hasPieces ? 0 : 1
}

function isDue({ name, unlessPassed }) {
  const pass = unlessPassed && passes[unlessPassed.piece]
  if (!pass || hasChanged(pass.commit, unlessPassed.paths)) return true
  print(
    `--- ${name} is left out: its files are unchanged since ${unlessPassed.piece} passed on ${pass.commit}`,
  )
  return false
}

/** The minutes begin after the setup. @returns false if no piece fits into them */
async function runLongTier(chosen, commit, run) {
  const endS = process.uptime() + 60 * (minutes ?? Number.POSITIVE_INFINITY)
  const left = await runPieces(chosen, {
    passes,
    secondsLeft: () => endS - process.uptime(),
    run: async (piece) => {
      const result = await run(piece)
      if (result.failed > 0) return
      // some suites read their files from the working tree, which can change during a run
      if (commit && cleanCommit() === commit) recordPass(result, commit)
      else print(`--- The pass of ${piece.name} is not recorded, because the working tree has changed.`)
      if (result.wallS > 60 * PIECE_MINUTES_MAX)
        print(
          `--- ${piece.name} took over ${PIECE_MINUTES_MAX} minutes. Split it, unless the machine was busy.`,
        )
    },
  })
  if (left.length === chosen.length)
    print(`--- No piece fits. Give at least ${PIECE_MINUTES_MAX + 1} minutes.`)
  else if (left.length > 0) print(`--- No time was left for: ${left.map(({ name }) => name).join(' ')}`)
  if (hasChanged('HEAD', [PASSES_FILE]))
    print(`--- Commit ${PASSES_FILE}, so that other machines can continue.`)
  return left.length < chosen.length
}

function printHelp() {
  const row = (name, { command, node }, more = '') =>
    `  ${name.padEnd(28)}${more}${command.replace(' --silent', '')}${node ? ` (Node.js ${node})` : ''}`
  const lastPass = (pass) =>
    pass
      ? `${pass.date.slice(0, 10)} ${pass.commit} ${String(Math.ceil(pass.seconds / 60)).padStart(2)} min`
      : 'never'
  print(`${USAGE}\n\nSteps:`)
  for (const step of steps) print(row(step.name, step))
  print('\nPieces of the long tier, with their last passes:')
  for (const piece of oldestFirst(pieces, passes))
    print(row(piece.name, piece, lastPass(passes[piece.name]).padEnd(28)))
}
