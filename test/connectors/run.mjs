// Runs one connector of RocketMQ with its real peer against a broker. See README.md.
import { existsSync } from 'node:fs'
import { chmod, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { print, runSuite } from '#ternmq/test/harness/report.ts'
import { buildJava } from '../interop/runner/build.mjs'
import { killAll } from '../interop/runner/processes.mjs'
import { killTargets, targetKinds } from '../interop/runner/targets.mjs'
import { canal } from './canal/canal.mjs'
import { debezium } from './debezium/debezium.mjs'
import { logback } from './logback/logback.mjs'
import { loggie } from './loggie/loggie.mjs'
import { Broker } from './runner/broker.mjs'
import { runChecks } from './runner/checks.mjs'
import { isolationNeeds, runIsolated, setUpLoopback } from './runner/isolation.mjs'
import { download } from './runner/java.mjs'
import { requireTools } from './runner/tools.mjs'

const connectors = { debezium, canal, loggie, logback }

const help = `npm run test:connectors -- NAME [options]
${Object.entries(connectors)
  .map(([name, { title }]) => `  ${name.padEnd(16)} ${title}`)
  .join('\n')}

  --program FILE   for loggie: ${loggie.given.what}
  --target KIND    ${targetKinds.join(' or ')} (default: ternmq)
  --keep           keep all files

Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

try {
  process.exitCode = await main(process.argv.slice(2))
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exitCode = 2
} finally {
  await Promise.all([killAll(), killTargets()])
}

async function main(args) {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      program: { type: 'string' },
      target: { type: 'string', default: 'ternmq' },
      keep: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
      // the folder of the run; the program passes it to itself
      inside: { type: 'string' },
    },
  })
  if (values.help) {
    process.stdout.write(help)
    return 0
  }
  const name = positionals.join(' ')
  if (!Object.hasOwn(connectors, name))
    throw new Error(
      `${name ? `There is no connector ${name}` : 'Name a connector'}. Names: ${Object.keys(connectors).join(' ')}`,
    )
  if (!targetKinds.includes(values.target))
    throw new Error(`--target must be ${targetKinds.join(' or ')}, got ${values.target}`)
  const run = { name, connector: connectors[name], kind: values.target, file: givenFile(name, values) }
  return values.inside ? check({ ...run, dir: values.inside }) : prepareAndEnter(run, values.keep)
}

/** Path of a connector that no registry has. */
function givenFile(name, values) {
  const { given } = connectors[name]
  if (!given) return undefined
  const path = values[given.option]
  if (path === undefined) throw new Error(`${name} requires --${given.option} FILE: ${given.what}`)
  // npm runs scripts in the folder of the project
  const file = resolve(process.env.INIT_CWD ?? '.', path)
  if (!existsSync(file)) throw new Error(`${file} does not exist. It must be ${given.what}`)
  return file
}

/** Downloads with the network of the machine, then runs the checks without it. */
async function prepareAndEnter({ name, connector, kind }, keep) {
  requireTools([...isolationNeeds, ...connector.needs, ...(kind === 'rocketmq' ? ['java', 'mvn'] : [])])
  const dir = await mkdtemp(join(tmpdir(), `connectors-${name}-`))
  // a database that root starts runs as another user
  await chmod(dir, 0o711)
  if (connector.needs.includes('mvn')) await download(name)
  if (kind === 'rocketmq') await buildJava(dir)
  const code = await runIsolated(import.meta.url, dir)
  if (code === 0 && !keep) await rm(dir, { recursive: true })
  else process.stderr.write(`files and logs: ${dir}\n`)
  return code
}

async function check({ name, connector, kind, file, dir }) {
  setUpLoopback()
  const broker = await Broker.start({ kind, dir: join(dir, 'broker'), ...connector.broker })
  try {
    print(`# ${connector.title}, with ${kind}`)
    await runSuite(name, async (report) =>
      runChecks(name, await connector.checks({ broker, dir, file }), report),
    )
  } finally {
    await broker.close()
  }
  return process.exitCode
}
