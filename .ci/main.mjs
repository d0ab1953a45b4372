// Chooses steps of steps.mjs by the arguments of .ci/run, and runs them.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { runStages } from './run-stages.mjs'
import { stages } from './steps.mjs'

const steps = stages.flat(2)
const help = `.ci/run            runs the steps without a *
.ci/run --all      runs all steps
.ci/run STEP...    runs only these steps. In a new clone, also name: install tools clients

${steps.map(({ command, isLong, name }) => `  ${name.padEnd(16)}${isLong ? '*' : ' '} ${command}`).join('\n')}
`

const words = process.argv.slice(2)
const names = words.filter((word) => word !== '--all')
const unknown = names.find((name) => !steps.some((step) => step.name === name))
const isChosen = ({ isLong, name }) =>
  names.length > 0 ? names.includes(name) : !isLong || words.includes('--all')

if (words.includes('--help')) process.stdout.write(help)
else if (unknown !== undefined) {
  process.stderr.write(`There is no step ${unknown}.\n${help}`)
  process.exitCode = 2
} else {
  useCache()
  leaveCertificatesToNpm()
  const isPassed = await runStages(stages.map((lanes) => lanes.map((lane) => lane.filter(isChosen))))
  process.exitCode = isPassed ? 0 : 1
}

/** Installed tools are kept outside of the clone, until their installer changes. */
function useCache() {
  const { env } = process
  const version = createHash('sha256').update(readFileSync('.ci/install-tools')).digest('hex').slice(0, 12)
  env.CI_CACHE = join(env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'ternmq-ci')
  env.CI_TOOLS = join(env.CI_CACHE, `tools-${version}`)
  env.PATH = `${env.PATH}:${env.CI_TOOLS}/bin`
  // Maven ends before the optimizing compiler pays off
  env.MAVEN_OPTS = `-XX:TieredStopAtLevel=1 ${env.MAVEN_OPTS ?? ''}`
}

/**
 * Each Node.js process parses NODE_EXTRA_CA_CERTS at its start, which can take longer than the rest of a
 * command. Only npm reaches other machines, and it ignores the variable if it has a `cafile`.
 */
function leaveCertificatesToNpm() {
  const cafile = execFileSync('npm', ['config', 'get', 'cafile'], { encoding: 'utf8' }).trim()
  if (!existsSync(cafile)) return
  // for steps with another home folder
  process.env.npm_config_cafile = cafile
  delete process.env.NODE_EXTRA_CA_CERTS
}
