// The options of a command that runs suites, and the suites that they choose.
import { parseArgs } from 'node:util'

/**
 * @param script name of the command in package.json
 * @param more options of this command only
 * @returns undefined after a wrong option, which is reported
 */
export function optionsOf(script, more = {}) {
  try {
    return parseArgs({
      options: {
        target: { type: 'string', default: 'ternmq' },
        only: { type: 'string', default: '' },
        check: { type: 'string', default: '' },
        part: { type: 'string', default: '1/1' },
        short: { type: 'boolean', default: false },
        jobs: { type: 'string', default: '2' },
        keep: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
        ...more,
      },
    }).values
  } catch (error) {
    refuse(`${error.message.split('. ')[0]}. Options: npm run ${script} -- --help`)
    return undefined
  }
}

function refuse(problem) {
  process.stderr.write(`${problem}\n`)
}

/**
 * @param runsByDefault whether a suite runs without `--only`
 * @param otherProblem what is wrong with an option of this command only
 * @returns the suites to run; undefined if an option is wrong, which is reported
 */
export function choose({ options, suites, targetKinds, runsByDefault, otherProblem }) {
  const wanted = list(options.only)
  const [part, partCount] = /^([1-9]\d*)\/(\d+)$/.exec(options.part)?.slice(1).map(Number) ?? []
  const chosen = suites
    .filter((suite) => (wanted.length === 0 ? runsByDefault(suite) : wanted.includes(suite.name)))
    .filter((_, index) => index % partCount === part - 1)
  const checks = list(options.check)
  const checkNames = [...new Set(chosen.flatMap(({ names }) => names()))]
  const problem =
    (part <= partCount ? undefined : `--part must be like 2/3, got ${options.part}`) ??
    unknownName('--target', [options.target], targetKinds) ??
    unknownName(
      '--only',
      wanted,
      suites.map(({ name }) => name),
    ) ??
    unknownName('--check', checks, checkNames) ??
    otherProblem ??
    (/^[1-9]\d*$/.test(options.jobs) ? undefined : `--jobs ${options.jobs} is not a number of suites.`)
  if (problem === undefined)
    return chosen.filter(({ names }) => checks.length === 0 || names().some((name) => checks.includes(name)))
  refuse(problem)
  return undefined
}

/** The first of these names that does not exist, as a message with those that do. */
export function unknownName(option, given, known) {
  const unknown = given.find((name) => !known.includes(name))
  if (unknown === undefined) return undefined
  if (known.length === 0) return `${option} ${unknown}: the chosen suites have no checks to choose from.`
  return `${option}: there is no ${unknown}. Names: ${known.join(' ')}`
}

export function list(text) {
  return text.split(',').filter(Boolean)
}
