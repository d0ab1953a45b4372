// Builds raft.wasm and lz4.wasm. The texts of panics contain source paths, so each folder gets a fixed name.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fail, outputOf } from '../tool.mjs'
import { cratesOf } from './crates.mjs'

const TARGET = 'wasm32-unknown-unknown'
/** Cargo's hashes, which are part of the modules, depend on the machine that compiles. */
const HOST = 'x86_64-unknown-linux-gnu'

const rustc = (...args) => outputOf(process.env.RUSTC ?? 'rustc', args, { cwd: 'engine' })
const rustcField = (name) => new RegExp(`^${name}: (.*)$`, 'm').exec(rustc('-vV'))?.[1]

export function requireRust() {
  const [, pinned] = /^channel = "(.*)"$/m.exec(readFileSync('engine/rust-toolchain.toml', 'utf8'))
  const [wanted, found] = [`${pinned} on ${HOST}`, `${rustcField('release')} on ${rustcField('host')}`]
  if (found !== wanted) fail(`rustc must be ${wanted}, got ${found}. See engine/README.md`)
  if (!existsSync(rustc('--print', 'target-libdir', '--target', TARGET)))
    fail(`missing tool: Rust's target ${TARGET}. In engine/, run: rustup target add ${TARGET}`)
}

export function buildRaft(work) {
  const crates = cratesOf('engine')
  const env = { PROTOC: join(crates['protobuf-build'].folder, 'bin/protoc-linux-x86_64') }
  const folders = { crates: dirname(crates.raft.folder) }
  return build({ cwd: 'engine', library: 'ternmq_engine', folders, env, work })
}

export function buildLz4(work) {
  const folders = { lz4_flex: cratesOf('engine/lz4').lz4_flex.folder }
  return build({ cwd: 'engine/lz4', library: 'ternmq_lz4', folders, work })
}

function build({ cwd, library, folders, env, work }) {
  // with the component rust-src, the compiler names this folder instead of the standard library's usual path
  const rustSource = join(rustc('--print', 'sysroot'), 'lib/rustlib/src/rust')
  const names = { ...folders, target: work, [`/rustc/${rustcField('commit-hash')}`]: rustSource }
  const flags = Object.entries(names).map(([name, folder]) => `--remap-path-prefix=${folder}=${name}`)
  outputOf('cargo', ['build', '--quiet', '--release', '--locked', '--target', TARGET, '--target-dir', work], {
    cwd,
    env: { ...process.env, ...env, CARGO_ENCODED_RUSTFLAGS: flags.join('\x1f') },
  })
  return readFileSync(join(work, TARGET, `release/${library}.wasm`))
}
