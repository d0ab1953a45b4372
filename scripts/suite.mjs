// `npm run test:browser`, `test:crash` and `test:faults`. A first word chooses another suite of the
// same kind.
import { spawnSync } from 'node:child_process'
import { runProgram } from './run-program.mjs'

/** By kind and suite: the program to run. */
const suites = {
  browser: { '': 'dist/test/browser/run.js' },
  crash: { '': 'dist/test/crash/run.js', replication: 'dist/test/crash/replication/run.js' },
  monitoring: { '': 'dist/test/monitoring/run.js' },
  tiering: { '': 'dist/test/tiering/run.js' },
  deploy: { '': 'dist/test/deploy/run.js' },
  faults: {
    '': 'dist/test/faults/run.js',
    simulation: 'dist/test/simulation/run.js',
    engine: 'dist/test/engine/run.js',
    h2spec: 'dist/test/h2spec/run.js',
    cluster: 'dist/test/faults/cluster/run.js',
  },
}

const audit = ['test/interop/run.mjs', '--only', 'sdk', '--check', 'kill-audit,loss-audit']

const [kind, ...words] = process.argv.slice(2)
const name = words[0] === undefined || words[0].startsWith('-') ? '' : words.shift()
if (kind === 'crash' && name === 'loss') runAudit()
else if (Object.hasOwn(suites[kind], name)) {
  const help = ['npm', 'run', `test:${kind}`, '--', ...(name === '' ? [] : [name]), '--help'].join(' ')
  await runProgram({ file: suites[kind][name], args: words, help })
} else {
  const others = [...Object.keys(suites[kind]), ...(kind === 'crash' ? ['loss'] : [])].filter(Boolean)
  process.stderr.write(
    `There is no suite ${name}. Suites: ${others.join(', ')}; without a name, the default one.\n`,
  )
  process.exitCode = 2
}

/** Runs the audit with TernMQ, then with RocketMQ. */
function runAudit() {
  if (words.includes('--help')) {
    process.stdout.write(
      'npm run test:crash -- loss [options]\n' +
        'Runs the audit of the client during crashes, with TernMQ and with RocketMQ.\n' +
        'Options: --keep, and the others of npm run test:interop -- --help\n',
    )
    return
  }
  for (const target of ['ternmq', 'rocketmq']) {
    const { status } = spawnSync(
      process.execPath,
      [...process.execArgv, ...audit, '--target', target, ...words],
      {
        stdio: 'inherit',
      },
    )
    if (status !== 0) process.exitCode = status ?? 1
  }
}
