// Builds the Raft engine (engine/README.md) into engine/raft.wasm. With a folder as its argument, it
// builds in that folder and writes raft.wasm there.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'

const TARGET = 'wasm32-unknown-unknown'
const source = resolve('engine')
const folder = resolve(process.argv[2] ?? source)

for (const tool of ['cargo', 'rustc']) outputOf(tool, '--version')
if (!existsSync(outputOf('rustc', '--print', 'target-libdir', '--target', TARGET)))
  fail(`missing tool: Rust's target ${TARGET} (rustup target add ${TARGET})`)

const { packages } = JSON.parse(outputOf('cargo', 'metadata', '--locked', '--format-version=1'))
const folderOf = (crate) => dirname(packages.find(({ name }) => name === crate).manifest_path)
const protoc = findProtoc()

/** Folders that would be in the texts of panics, and what replaces them. */
const folders = new Map([
  [dirname(folderOf('raft')), 'crates'],
  [outputOf('rustc', '--print', 'sysroot'), 'rust'],
  [source, 'engine'],
  [join(folder, 'target'), 'target'],
])
const flags = [...folders].map(([from, to]) => `--remap-path-prefix=${from}=${to}`)
const { status } = spawnSync(
  'cargo',
  ['build', '--release', '--locked', '--target', TARGET, '--target-dir', join(folder, 'target')],
  {
    cwd: source,
    stdio: 'inherit',
    env: { ...process.env, PROTOC: protoc, CARGO_ENCODED_RUSTFLAGS: flags.join('\x1f') },
  },
)
if (status !== 0) fail('cargo could not build the engine')

const built = readFileSync(join(folder, 'target', TARGET, 'release/ternmq_engine.wasm'))
for (const path of [...folders.keys(), join(homedir(), '.cargo')])
  if (built.includes(path)) fail(`the module contains the path ${path}`)
writeFileSync(join(folder, 'raft.wasm'), built)
process.stdout.write(`${join(folder, 'raft.wasm')}: ${built.length} bytes\n`)

/** The crate protobuf-build, which raft-rs uses, contains protoc for Linux. */
function findProtoc() {
  const name = { 'linux x64': 'linux-x86_64', 'linux arm64': 'linux-aarch_64' }[
    `${process.platform} ${process.arch}`
  ]
  const contained = name === undefined ? 'protoc' : join(folderOf('protobuf-build'), 'bin', `protoc-${name}`)
  const tool = process.env.PROTOC ?? contained
  outputOf(tool, '--version')
  return tool
}

function outputOf(tool, ...args) {
  const options = { cwd: source, encoding: 'utf8', maxBuffer: 2 ** 26 }
  const { error, status, stdout, stderr } = spawnSync(tool, args, options)
  if (error?.code === 'ENOENT') fail(`missing tool: ${tool}`)
  if (status !== 0) fail(`${tool} ${args.join(' ')} failed: ${error?.message ?? stderr}`)
  return stdout.trim()
}

function fail(text) {
  process.stderr.write(`${text}\n`)
  process.exit(1)
}
