// `npm run advisories` looks up the locked npm packages and crates in their advisory databases.
import { spawnSync } from 'node:child_process'
import { outputOf } from './tool.mjs'

const audits = [
  // with the development packages, because the build bundles some of them
  ['npm', 'audit'],
  // protobuf's recursive decoder is not in the module: see engine/README.md, "Advisories"
  ['cargo-audit', 'audit', '--file', 'engine/Cargo.lock', '--ignore', 'RUSTSEC-2024-0437'],
  ['cargo-audit', 'audit', '--file', 'engine/lz4/Cargo.lock'],
  ['cargo-audit', 'audit', '--file', 'engine/http2/Cargo.lock'],
]

outputOf('cargo-audit', ['--version'])
const failed = audits.filter(([tool, ...args]) => spawnSync(tool, args, { stdio: 'inherit' }).status !== 0)
for (const words of failed) process.stdout.write(`not ok ${words.join(' ')}\n`)
process.stdout.write(`${audits.length - failed.length} passed, ${failed.length} failed\n`)
process.exitCode = failed.length > 0 ? 1 : 0
