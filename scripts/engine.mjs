// `npm run engine` builds the WebAssembly modules with pinned compilers (engine/README.md).
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { sha256Of, writeChecksums } from './checksums.mjs'
import { buildHttp2, requireClang } from './engine/http2-module.mjs'
import { buildLz4, buildRaft, requireRust } from './engine/rust-modules.mjs'
import { fail } from './tool.mjs'

const modules = {
  raft: { requireTools: requireRust, build: buildRaft },
  lz4: { requireTools: requireRust, build: buildLz4 },
  http2: { requireTools: requireClang, build: buildHttp2 },
}
const all = Object.keys(modules)

const help = `npm run engine -- [--check] [${all.join('] [')}]
Builds the named modules, or all, into engine/, and writes engine/SHA256SUMS.
  --check    writes nothing, and fails if a new build differs from the module in engine/`

const words = process.argv.slice(2)
const unknown = words.find((word) => ![...all, '--check', '--help'].includes(word))
const named = all.filter((name) => words.includes(name))
const chosen = named.length > 0 ? named : all

if (unknown !== undefined) fail(`There is no module or option ${unknown}.\n${help}`, 2)
else if (words.includes('--help')) process.stdout.write(`${help}\n`)
else {
  for (const name of chosen) modules[name].requireTools()
  if (words.includes('--check')) check()
  else write()
}

function write() {
  const built = chosen.map((name) => [`engine/${name}.wasm`, build(name)])
  for (const [file, bytes] of built) {
    writeFileSync(file, bytes)
    process.stdout.write(`${file}: ${bytes.length} bytes\n`)
  }
  const files = all.map((name) => `${name}.wasm`)
  writeChecksums('engine', files)
}

function check() {
  let failed = 0
  for (const name of chosen) {
    const file = `engine/${name}.wasm`
    const [built, committed] = [build(name), readFileSync(file)].map(sha256Of)
    if (built === committed) process.stdout.write(`ok ${file} ${built}\n`)
    else {
      failed++
      process.stdout.write(`not ok ${file} has the SHA-256 ${committed}, and a new build has ${built}. `)
      process.stdout.write(`If its source has changed, run: npm run engine -- ${name}\n`)
    }
  }
  process.stdout.write(`${chosen.length - failed} passed, ${failed} failed\n`)
  process.exitCode = failed > 0 ? 1 : 0
}

function build(name) {
  const work = realpathSync(mkdtempSync(join(tmpdir(), `ternmq-${name}-`)))
  process.once('exit', () => rmSync(work, { recursive: true, force: true }))
  return modules[name].build(work)
}
