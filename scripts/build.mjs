// Builds dist/ if sources, build settings, dependencies or Node.js differ from those of the last
// build. The page of the dashboard is built only if it has changed. Prints a message only when it builds.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { writeCommandIndex } from './command-index.mjs'

const STAMP = 'dist/.build'
const PAGE_STAMP = 'dist/.build-page'

/** Folders with sources, and where their compiled files are. */
const sources = {
  src: 'dist',
  bench: 'dist/bench',
  examples: 'dist/examples',
  scripts: 'dist/scripts',
  test: 'dist/test',
}
/** Settings of the build. npm lists the installed packages in the last of these files. */
const settings = [
  'package.json',
  'tsconfig.json',
  'tsconfig.base.json',
  'node_modules/.package-lock.json',
].filter((path) => existsSync(path))

/** Folders in dist/ that the bundlers and the site's generator write. */
const bundled = ['page', 'program', 'entry-points', 'types', 'site']

writeCommandIndex()
const pageStamp = hashOf([...settings, 'scripts/bundle-page.mjs', ...filesIn('dashboard', /\.\w+$/)])
const stamp = `${hashOf(settings)}\n${hashOf([...sourceFiles(), ...filesIn('engine', /\.wasm$/)])}\n${pageStamp}`
const last = stampIn(STAMP)
// .ci/run builds once. Its steps run side by side and on several versions of Node.js, so none may build again.
if (last !== stamp && process.env.CI_BUILT !== process.cwd()) {
  process.stderr.write('Building TernMQ. This can take a minute.\n')
  rmSync(STAMP, { force: true })
  // the compiler does not see all changes of settings
  if (!last.startsWith(hashOf(settings))) rmSync('dist/.tsbuildinfo', { recursive: true, force: true })
  removeStale()
  run('node_modules/typescript/bin/tsc', '-b')
  if (stampIn(PAGE_STAMP) !== pageStamp || !existsSync('dist/page')) {
    rmSync(PAGE_STAMP, { force: true })
    run('scripts/bundle-page.mjs')
    writeFileSync(PAGE_STAMP, pageStamp)
  }
  run('scripts/bundle.mjs')
  writeFileSync(STAMP, stamp)
}

function stampIn(file) {
  return existsSync(file) ? readFileSync(file, 'utf8') : ''
}

/** Runs a program of Node.js with its output on standard error. Ends this process if it fails. */
function run(...args) {
  const { status } = spawnSync(process.execPath, args, { stdio: ['ignore', 2, 2] })
  if (status !== 0) process.exit(status ?? 1)
}

function hashOf(files) {
  const hash = createHash('sha256').update(process.version)
  for (const file of files) hash.update(`\n${file}\n`).update(readFileSync(file))
  return hash.digest('hex')
}

function sourceFiles() {
  return Object.keys(sources).flatMap((folder) => filesIn(folder, /\.(ts|mjs|json)$/))
}

/**
 * Removes compiled files whose sources were renamed or deleted: tests among them would still run.
 */
function removeStale() {
  for (const [folder, compiled] of Object.entries(sources)) {
    if (!existsSync(compiled)) continue
    const others = folder === 'src' ? [...bundled, 'bench', 'examples', 'scripts', 'test'] : []
    for (const file of filesIn(compiled, /\.js$/)) {
      const name = file.slice(compiled.length + 1, -'.js'.length)
      if (others.includes(name.split(sep)[0]) || existsSync(join(folder, `${name}.ts`))) continue
      for (const end of ['.js', '.js.map', '.d.ts', '.d.ts.map'])
        rmSync(join(compiled, `${name}${end}`), { force: true })
    }
  }
}

/** Does not enter the folders of downloads, which a running suite can be changing. */
function filesIn(folder, pattern) {
  return readdirSync(folder, { withFileTypes: true })
    .flatMap((entry) => {
      const path = join(folder, entry.name)
      if (!entry.isDirectory()) return pattern.test(entry.name) ? [path] : []
      return ['node_modules', 'target'].includes(entry.name) ? [] : filesIn(path, pattern)
    })
    .sort()
}
