// Installs the package in new projects, as users do, and uses it there:
// - first-message, git-url: README's first steps, with the packed file and with a git URL
// - windows: the packed file with Node.js for Windows, if Wine is installed (test/windows/wine.mjs)
// - types: TypeScript programs with `import` and with `require`
// - node-test, vitest, jest: tests with the test broker; bun: the client, and the refusal of the server
// - nest-11, nest-12: the tests of test/nestjs; nest-new-*: an application as the NestJS CLI creates it
// Arguments choose: `npm run test:packed -- git-url`. `--short` leaves out git-url and nest-new-*, which
// build whole projects. Runs two projects at a time. Requires git and the npm registry.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expectExit, runSuite } from '#ternmq/test/harness/report.ts'
import { sendOnWindows } from '../test/windows/wine.mjs'
import { checkBun } from './packed/bun.mjs'
import { sendFirstMessage } from './packed/first-message.mjs'
import { gitUrlOfCheckout } from './packed/git-url.mjs'
import { checkJest, checkNodeTest, checkOneCopy, checkVitest } from './packed/loaders.mjs'
import { checkNewNestProject } from './packed/nest-new.mjs'
import { install, runIn } from './packed/run.mjs'
import { checkTypes } from './packed/types.mjs'

/** The slowest ones are first. */
const projects = {
  'git-url': { isFromGit: true, isLong: true, use: sendFirstMessage },
  'nest-new-11': nestNew('11.0.24', []),
  'nest-new-12-cjs': nestNew12('cjs'),
  'nest-new-12-esm': nestNew12('esm'),
  'first-message': { use: sendFirstMessage },
  windows: { use: checkWindows },
  types: { packages: ['typescript@5.9', '@types/node@20'], use: checkTypes },
  'node-test': { use: checkNodeTest },
  vitest: { packages: ['vitest@4.1.12'], use: checkVitest },
  jest: { packages: ['jest@30.5.2'], use: checkJest },
  bun: { packages: ['bun@1.5.0'], use: checkBun },
  'nest-11': nest('11.2.10', '11.2.6'),
  'nest-12': nest('12.5.1', '12.1.1'),
}

const isShort = process.argv.includes('--short')
const chosen = process.argv.slice(2).filter((word) => word !== '--short')
const isChosen = (name) => (chosen.length > 0 ? chosen.includes(name) : !(isShort && projects[name].isLong))
const unknown = chosen.find((name) => !Object.hasOwn(projects, name))
if (unknown) {
  process.stderr.write(`There is no project ${unknown}. Projects: ${Object.keys(projects).join(', ')}\n`)
  process.exit(2)
}

await runSuite('packed', async (report) => {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-packed-'))
  try {
    await runIn('.', ['npm', 'pack', '--ignore-scripts', '--silent', '--pack-destination', dir])
    const tarball = join(dir, readdirSync(dir)[0])
    const waiting = Object.keys(projects).filter(isChosen)
    const work = async () => {
      for (let name = waiting.shift(); name; name = waiting.shift())
        await report.check(name, (t) => tryOut(projects[name], { cwd: join(dir, name), t, tarball }))
    }
    await Promise.all([work(), work()])
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
})
expectExit()

/** Installs the package in a new project and uses it. */
async function tryOut({ packages = [], isFromGit, nodeMin = 0, use }, place) {
  const { cwd, t, tarball } = place
  if (Number.parseInt(process.versions.node, 10) < nodeMin) return t.skip(`requires Node.js ${nodeMin}`)
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ type: 'module', private: true }))
  await install(cwd, [isFromGit ? gitUrlOfCheckout(`${cwd}-checkout`) : tarball, ...packages])
  await use(place)
}

async function checkWindows({ cwd, t }) {
  if ((await sendOnWindows(cwd)) === 'not installed') t.skip('requires Wine and Node.js for Windows')
}

function nestNew(version, flags) {
  const packages = [`@nestjs/cli@${version}`]
  return { packages, isLong: true, use: (place) => checkNewNestProject(place, flags) }
}

/** NestJS 12 consists of ES modules, which Jest can `require` only under Node.js 24. Its CLI needs 22. */
function nestNew12(type) {
  return { ...nestNew('12.0.15', ['--type', type, '--no-observe', '--skip-skills']), nodeMin: 24 }
}

function nest(version, microservices) {
  const packages = [`@nestjs/common@${version}`, `@nestjs/core@${version}`]
  return {
    packages: [...packages, `@nestjs/microservices@${microservices}`, 'rxjs@7.8.2', 'reflect-metadata@0.2.2'],
    use: runNestTests,
  }
}

async function runNestTests({ cwd }) {
  const harness = new URL('../dist/test/harness/', import.meta.url).href
  for (const name of readdirSync('dist/test/nestjs').filter((each) => each.endsWith('.js'))) {
    // the tests import #ternmq/client/index.ts, projects import ternmq/client
    const text = readFileSync(join('dist/test/nestjs', name), 'utf8').replaceAll('../harness/', harness)
    writeFileSync(join(cwd, name), text.replaceAll(/'#ternmq\/(\w+)\/index\.ts'/g, "'ternmq/$1'"))
  }
  const tests = ['docs', 'listeners', 'spring', 'transactions', 'transport'].map((name) => `${name}.test.js`)
  await runIn(cwd, ['node', '--test', ...tests])
  await checkOneCopy(cwd, 'node', ['ternmq', 'ternmq/client', 'ternmq/testing', 'ternmq/nestjs'])
}
