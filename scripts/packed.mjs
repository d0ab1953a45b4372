// Installs the package in new projects, as users do, and uses it there:
// - first-message, git-url: README's first steps, with the packed file and with a git URL
// - windows: the packed file with Node.js for Windows, if Wine is installed (test/windows/wine.mjs)
// - types: TypeScript programs with `import` and with `require`
// - node-test, vitest, jest: the code of docs/clients/testing.md; nest-11, nest-12: the tests of
//   test/nestjs
// Arguments choose: `npm run test:packed -- git-url`. Runs two projects at a time. Requires git and
// the npm registry. The last line is: N passed, N failed.
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { sendOnWindows } from '../test/windows/wine.mjs'
import { sendFirstMessage } from './packed/first-message.mjs'
import { gitUrlOfCheckout } from './packed/git-url.mjs'
import { checkTypes } from './packed/types.mjs'

const INSTALL_MS_MAX = 300_000
const RUN_MS_MAX = 120_000
const run = promisify(execFile)

/** The example of docs/clients/testing.md for vitest and jest. */
const [, snippet] =
  /^```js\n(import [^`]*)^```$/ms.exec(readFileSync('docs/clients/testing.md', 'utf8')) ?? []
if (!snippet) throw new Error('docs/clients/testing.md has no example for vitest and jest')

const projects = {
  'git-url': { packages: [], isFromGit: true, use: sendFirstMessage },
  'first-message': { packages: [], use: sendFirstMessage },
  // skipped without Wine and Node.js for Windows
  windows: { packages: [], use: sendOnWindows },
  types: { packages: ['typescript@5.9', '@types/node@20'], use: checkTypes },
  'node-test': {
    packages: [],
    files: (dir) => {
      cpSync('dist/examples/testing', dir, { recursive: true })
    },
    command: ['node', '--test', 'reminder.test.js'],
  },
  vitest: {
    packages: ['vitest@4.1.12'],
    files: (dir) => writeFileSync(join(dir, 'unpaid.test.js'), snippet),
    command: ['node', 'node_modules/vitest/vitest.mjs', 'run'],
  },
  jest: {
    packages: ['jest@30.5.2'],
    files: (dir) => {
      writeFileSync(join(dir, 'unpaid.test.js'), snippet.replace(/^import .* from 'vitest'.*\n/, ''))
    },
    command: ['node', '--experimental-vm-modules', 'node_modules/jest/bin/jest.js'],
  },
  'nest-11': nest('11.2.10', '11.2.6'),
  'nest-12': nest('12.5.1', '12.1.1'),
}

function nest(version, microservices) {
  const packages = [`@nestjs/common@${version}`, `@nestjs/core@${version}`]
  return {
    packages: [...packages, `@nestjs/microservices@${microservices}`, 'rxjs@7.8.2', 'reflect-metadata@0.2.2'],
    files: (dir) => {
      for (const name of readdirSync('dist/test/nestjs').filter((each) => each.endsWith('.js'))) {
        // the tests import #ternmq/client/index.ts, projects import ternmq/client
        const text = readFileSync(join('dist/test/nestjs', name), 'utf8')
        writeFileSync(join(dir, name), text.replaceAll(/'#ternmq\/(\w+)\/index\.ts'/g, "'ternmq/$1'"))
      }
    },
    command: [
      'node',
      '--test',
      ...['docs', 'listeners', 'spring', 'transactions', 'transport'].map((name) => `${name}.test.js`),
    ],
  }
}

const chosen = process.argv.slice(2)
const unknown = chosen.find((name) => !Object.hasOwn(projects, name))
if (unknown) {
  process.stderr.write(`There is no project ${unknown}. Projects: ${Object.keys(projects).join(', ')}\n`)
  process.exit(2)
}

const dir = mkdtempSync(join(tmpdir(), 'ternmq-packed-'))
let [passed, failed] = [0, 0]
try {
  const { stdout } = await run('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', dir])
  const tarball = join(dir, stdout.trim())
  const waiting = Object.entries(projects).filter(([name]) => chosen.length === 0 || chosen.includes(name))
  const work = async () => {
    for (let next = waiting.shift(); next; next = waiting.shift()) await report(...next, tarball)
  }
  await Promise.all([work(), work()])
} finally {
  rmSync(dir, { recursive: true, force: true })
}
process.stdout.write(`${passed} passed, ${failed} failed\n`)
process.exitCode = failed > 0 ? 1 : 0

async function report(name, project, tarball) {
  const startMs = performance.now()
  const { failure, skipped } = await tryOut(name, project, tarball)
  const seconds = Math.round((performance.now() - startMs) / 1000)
  if (skipped) process.stdout.write(`skipped ${name}: ${skipped}\n`)
  else if (failure) process.stdout.write(`not ok ${name} (${seconds} s)\n${failure}\n`)
  else process.stdout.write(`ok ${name} (${seconds} s)\n`)
  if (failure) failed++
  else if (!skipped) passed++
}

/** Installs the package in a new project and uses it. Returns why it failed or was skipped, if so. */
async function tryOut(name, { packages, files, command, isFromGit, use }, tarball) {
  const cwd = join(dir, name)
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ type: 'module', private: true }))
  try {
    const source = isFromGit ? gitUrlOfCheckout(join(dir, 'checkout')) : tarball
    const install = ['install', '--no-audit', '--no-fund', '--silent', source, ...packages]
    await run('npm', install, { cwd, timeout: INSTALL_MS_MAX })
    if (use) return (await use(cwd)) === 'not installed' ? { skipped: 'not installed' } : {}
    files(cwd)
    const [program, ...args] = command
    await run(program, args, { cwd, timeout: RUN_MS_MAX, env: { ...process.env, NODE_OPTIONS: '' } })
    return {}
  } catch (error) {
    return { failure: `${error.message}\n${error.stdout ?? ''}${error.stderr ?? ''}` }
  }
}
