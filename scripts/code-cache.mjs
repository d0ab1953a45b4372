// Runs what scripts/bundle.mjs has bundled, and keeps the code that V8 compiled. Arguments: what to
// run, and the folder.
// - `program`: a server on free ports with a temporary store
// - `commands`: some commands of that server; started by `program`
// - `broker`: a test broker, until a message is consumed
import { execFile } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { codeCacheOf, loadBundledProgram } from '../dist/server/bundled-program.js'

// settings of the user: with NAMESRV_ADDR this broker would register in a real cluster
for (const name of Object.keys(process.env)) {
  if (name === 'NAMESRV_ADDR' || name.startsWith('TERNMQ_')) delete process.env[name]
}

const [, , what, place, address] = process.argv
const folder = pathToFileURL(`${resolve(place)}/`)

const runs = {
  async program() {
    const store = mkdtempSync(join(tmpdir(), 'ternmq-code-cache-'))
    process.on('exit', () => rmSync(store, { recursive: true, force: true }))
    process.env.TERNMQ_RUN_DIR = join(store, 'run')
    const { runCli, scripts } = loadBundledProgram(folder)
    const ports = ['--namesrv-port', '0', '--listen-port', '0', '--http-port', '0']
    const printed = await printedBy(() => runCli(['start', ...ports, '--store-path-root-dir', store]))
    const [, namesrv] = /NAMESRV_ADDR=([\d.:]+\d)/.exec(printed) ?? []
    // in a process of its own: servers set flags of V8, and a cache is only valid for the same flags
    const args = [process.argv[1], 'commands', place, namesrv]
    await promisify(execFile)(process.execPath, args)
    keep(scripts.get('server'), new URL('server.cache', folder))
    // not process.kill: on Windows that ends the process without its handlers
    process.emit('SIGTERM')
  },

  async commands() {
    const { runCli, scripts } = loadBundledProgram(folder)
    await printedBy(async () => {
      await runCli(['-n', address, 'topic', 'create', 'code-cache'])
      await runCli(['-n', address, 'message', 'send', 'code-cache', 'x'])
      await runCli(['-n', address, 'topic', 'list'])
      await runCli(['--help'])
    })
    keep(scripts.get('cli'), new URL('cli.cache', folder))
  },

  async broker() {
    const { script } = await import(new URL('broker-parts.js', folder))
    const { createTestBroker } = await import(new URL('testing.js', folder))
    const broker = await createTestBroker({ topics: ['topic'] })
    const client = await broker.connect()
    await client.producer().send({ topic: 'topic', body: 'x' })
    await client.consumer({ group: 'group', topic: 'topic', from: 'earliest' }).pull({ max: 1 })
    await broker.advance('1s')
    keep(script, new URL('broker.cache', folder))
    await broker.close()
  },
}

/** Runs a function. Returns what it prints on standard output. */
async function printedBy(run) {
  const { write } = process.stdout
  const printed = []
  process.stdout.write = (text) => printed.push(String(text)) > 0
  try {
    await run()
  } finally {
    process.stdout.write = write
  }
  return printed.join('')
}

function keep(script, file) {
  writeFileSync(file, codeCacheOf(new URL(file.href.replace(/cache$/, 'cjs')), script))
  // the program creates files for its own user only
  chmodSync(file, 0o644)
}

await runs[what]()
