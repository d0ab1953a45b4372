// Prints the results of steps.

/** Lists all steps again, because only the end of a long log may be shown. The last line has the counts. */
export function printSummary(results, logDir) {
  const sum = (field) => results.reduce((total, result) => total + result[field], 0)
  print(`\n${results.map(lineOf).join('\n')}`)
  print(`--- all steps: ${Math.round(process.uptime())} s, CPU ${sum('cpuS')} s`)
  for (const { name, output, seed } of results.filter(({ failed }) => failed > 0)) {
    print(`--- failed in ${name}. To repeat: ${seed ? `SEED=${seed} ` : ''}.ci/run ${name}`)
    print(failuresOf(output))
  }
  if (sum('failed') > 0) print(`--- logs: ${logDir}`)
  print(`${sum('passed')} passed, ${sum('failed')} failed, ${sum('skipped')} skipped`)
}

export function lineOf({ beganS, cpuS, failed, name, wallS }) {
  const [wall, cpu, began] = [wallS, cpuS, beganS].map((seconds) => `${String(seconds).padStart(4)} s`)
  return `--- ${name.padEnd(28)}${wall}, CPU ${cpu}, began at ${began}: ${failed > 0 ? 'FAILED' : 'ok'}`
}

/** The failed tests and their causes, without stacks. The end of the output if it lists no causes. */
function failuresOf(output) {
  const lines = output.split('\n').filter((line) => !/^ +at |^ *$/.test(line))
  const names = new Set(lines.filter((line) => /^ *(not ok|✖) /.test(line)))
  const from = lines.indexOf('✖ failing tests:')
  return [...names, ...(from < 0 ? lines.slice(-20) : lines.slice(from + 1, from + 60))].join('\n')
}

export function print(text) {
  process.stdout.write(`${text}\n`)
}
