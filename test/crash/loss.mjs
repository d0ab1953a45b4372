// `npm run test:crash -- loss`: runs the audit of `ternmq/client` during crashes, with TernMQ and then with RocketMQ.
import { spawnSync } from 'node:child_process'

const AUDIT = ['test/interop/run.mjs', '--only', 'sdk', '--check', 'kill-audit,loss-audit']

const help = `npm run test:crash -- loss [options]
Runs the audit of the client during crashes, with TernMQ and with RocketMQ.
Options: --keep, and the others of npm run test:interop -- --help
`

const words = process.argv.slice(2)
if (words.includes('--help')) process.stdout.write(help)
else {
  for (const target of ['ternmq', 'rocketmq']) {
    const args = [...process.execArgv, ...AUDIT, '--target', target, ...words]
    const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' })
    if (status !== 0) process.exitCode = status ?? 1
  }
}
