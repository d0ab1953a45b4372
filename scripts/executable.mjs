// `npm run executable [-- --target linux-arm64]` builds one file with Node.js, dist/program and its packages.
// It writes only into dist/executable, or to the file of `--out`.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { crc32 } from 'node:zlib'
import { build } from 'esbuild'
import { inject } from 'postject'
import { NODE_VERSION, nodeFile, suffixOf, TARGETS } from './executable/node-binaries.mjs'
import { filesIn, programFolder } from './executable/program-folder.mjs'

/** From Node.js's documentation of single executable applications. */
const INJECTION = {
  sentinelFuse: 'NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2',
  machoSegmentName: 'NODE_SEA',
}

const host = `${process.platform}-${process.arch}`
const { target, out, help } = parseArgs({
  options: { target: { type: 'string', default: host }, out: { type: 'string' }, help: { type: 'boolean' } },
}).values
const unknown = [host, target].find((each) => !Object.hasOwn(TARGETS, each))
const usage = `npm run executable -- [--target ${Object.keys(TARGETS).join('|')}] [--out FILE]`
if (help) process.stdout.write(`${usage}\n`)
else if (unknown !== undefined) {
  process.stderr.write(`There is no build on or for ${unknown}. Usage: ${usage}\n`)
  process.exitCode = 2
} else {
  const work = mkdtempSync(join(tmpdir(), 'ternmq-executable-'))
  await buildIn(work).finally(() => rmSync(work, { recursive: true, force: true }))
}

async function buildIn(work) {
  const nodeFor = (each) => nodeFile(each, `bin/node${suffixOf(each)}`, work)
  // the package for Windows has no licence
  const nodeLicence = nodeFile(suffixOf(host) ? 'linux-x64' : host, 'LICENSE', work)
  const program = programFolder({ target, work, nodeLicence })
  // a code cache is valid only for the V8 and the processor architecture that have written it
  if (target === host)
    execFileSync(nodeFor(host), ['scripts/code-cache.mjs', 'program', program], {
      stdio: ['ignore', 'ignore', 2],
    })
  const blob = await blobOf(program, nodeFor(host), work)
  const folder = target === host ? 'dist/executable' : `dist/executable/${target}`
  const file = out ?? `${folder}/ternmq${suffixOf(target)}`
  const draft = `${file}.draft`
  mkdirSync(dirname(file), { recursive: true })
  copyFileSync(nodeFor(target), draft)
  chmodSync(draft, 0o755)
  const isForMac = target.startsWith('darwin')
  const canSign = isForMac && process.platform === 'darwin'
  if (canSign) execFileSync('codesign', ['--remove-signature', draft])
  await inject(draft, 'NODE_SEA_BLOB', blob, INJECTION)
  if (canSign) execFileSync('codesign', ['--sign', '-', draft])
  renameSync(draft, file)
  process.stdout.write(`${file}: TernMQ for ${target}, with Node.js ${NODE_VERSION}\n`)
  if (isForMac && !canSign)
    process.stdout.write('macOS runs it only after: codesign --force --sign - ternmq\n')
}

/** Returns what Node.js looks for in itself: the launcher, and an `Archive` of src/server/executable/unpack.ts. */
async function blobOf(program, node, work) {
  const contents = filesIn(program).map((path) => [path, readFileSync(join(program, path))])
  const files = contents.map(([path, bytes]) => [path, bytes.length, crc32(bytes)])
  const content = Buffer.concat(contents.map(([, bytes]) => bytes))
  const hash = createHash('sha256').update(JSON.stringify(files)).update(content).digest('hex')
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
  writeFileSync(join(work, 'index'), JSON.stringify({ name: `${version}-${hash.slice(0, 16)}`, files }))
  writeFileSync(join(work, 'content'), content)
  await build({
    entryPoints: ['dist/server/executable/launcher.js'],
    outfile: join(work, 'launcher.cjs'),
    bundle: true,
    platform: 'node',
  })
  const config = {
    main: 'launcher.cjs',
    output: 'blob',
    assets: { index: 'index', content: 'content' },
    disableExperimentalSEAWarning: true,
  }
  writeFileSync(join(work, 'sea.json'), JSON.stringify(config))
  execFileSync(node, ['--experimental-sea-config', 'sea.json'], { cwd: work, stdio: 'pipe' })
  return readFileSync(join(work, 'blob'))
}
