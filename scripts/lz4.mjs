// Builds the LZ4 decoder (engine/README.md) into engine/lz4.wasm, or into the file that is its argument.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

const TARGET = 'wasm32-unknown-unknown'
const options = { cwd: 'engine/lz4', encoding: 'utf8' }

const { packages } = JSON.parse(
  execFileSync('cargo', ['metadata', '--locked', '--format-version=1'], options),
)
const crate = dirname(packages.find(({ name }) => name === 'lz4_flex').manifest_path)
// the compiler that cargo uses
const sysroot = execFileSync(process.env.RUSTC ?? 'rustc', ['--print', 'sysroot'], options).trim()
// these folders would be in the texts of panics
const flags = [`--remap-path-prefix=${crate}=lz4_flex`, `--remap-path-prefix=${sysroot}=rust`]
const folder = mkdtempSync(join(tmpdir(), 'ternmq-lz4-'))
try {
  execFileSync('cargo', ['build', '--release', '--locked', '--target', TARGET, '--target-dir', folder], {
    ...options,
    env: { ...process.env, CARGO_ENCODED_RUSTFLAGS: flags.join('\x1f') },
  })
  writeFileSync(
    process.argv[2] ?? 'engine/lz4.wasm',
    readFileSync(join(folder, TARGET, 'release/ternmq_lz4.wasm')),
  )
} finally {
  rmSync(folder, { recursive: true })
}
