import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { type TestEnd, testFolder } from './harness/test-end.ts'
import { scheduleKinds } from './simulation/schedule-kinds.ts'

interface Step {
  readonly name: string
  readonly command: string
  readonly unlessPassed?: { readonly piece: string; readonly paths: readonly string[] }
}

interface Plan {
  readonly stages: Step[][][]
  readonly pieces: Step[]
  readonly passes: Record<string, { readonly commit: string }>
}

const load = (file: string): Promise<Plan> => import(pathToFileURL(resolve('.ci', file)).href)

describe('the steps and pieces of .ci/run', () => {
  it('have different names, call scripts that exist, and name pieces that exist', async () => {
    const [{ stages }, { pieces }] = await Promise.all([load('steps.mjs'), load('pieces.mjs')])
    const all = [...stages.flat(2), ...pieces]
    assert.equal(new Set(all.map(({ name }) => name)).size, all.length)
    const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'))
    const called = all.flatMap(({ command }) => /^npm run --silent (\S+)/.exec(command)?.[1] ?? [])
    assert.deepEqual(
      called.filter((name) => !(name in scripts)),
      [],
    )
    const passed = Object.keys(JSON.parse(readFileSync('.ci/passes.json', 'utf8')))
    const named = [...passed, ...all.flatMap(({ unlessPassed }) => unlessPassed?.piece ?? [])]
    assert.deepEqual(
      named.filter((name) => !pieces.some((piece) => piece.name === name)),
      [],
    )
  })

  it('have each part of the simulation and each long scenario in the long tier', async () => {
    const { pieces } = await load('pieces.mjs')
    // this module has a top-level await, which a test file cannot import statically
    const { scenarios } = await import('./faults/cluster/scenarios.ts')
    const chosenIn = (suite: string) =>
      pieces.flatMap(
        ({ command }) => new RegExp(`-- ${suite} .*--only (\\S+)`).exec(command)?.[1]?.split(',') ?? [],
      )
    const parts = [...scheduleKinds.map(({ name }) => name), 'matrix', 'planted']
    assert.deepEqual(
      parts.filter((name) => !chosenIn('simulation').includes(name)),
      [],
    )
    assert.deepEqual(
      scenarios.filter(({ isLong, name }) => isLong && !chosenIn('cluster').includes(name)),
      [],
    )
  })
})

describe('.ci/run', { skip: process.platform !== 'linux' }, () => {
  const PASS = 'echo "1 passed, 0 failed"'
  const pass = (date: string, seconds = 1) => ({ commit: '00000000', date, seconds })

  /** A repository with the real runner, and with these steps and pieces. */
  function project(t: TestEnd, { stages = [], pieces = [], passes = {} }: Partial<Plan>) {
    const dir = testFolder(t)
    const cwd = join(dir, 'project')
    mkdirSync(cwd)
    cpSync('.ci', join(cwd, '.ci'), { recursive: true })
    const write = (file: string, text: string) => writeFileSync(join(cwd, file), text)
    write('.ci/steps.mjs', `export const setup = () => []\nexport const stages = ${JSON.stringify(stages)}`)
    write('.ci/pieces.mjs', `export const pieces = ${JSON.stringify(pieces)}`)
    write('.ci/environment.mjs', 'export const prepareEnvironment = () => undefined')
    write('.ci/passes.json', JSON.stringify(passes))
    const env = { PATH: process.env.PATH, HOME: dir, TMPDIR: dir }
    const git = (...args: string[]) =>
      execFileSync('git', args, { cwd, env, encoding: 'utf8', stdio: 'pipe' }).trim()
    git('init')
    git('add', '.')
    git('-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '-m', 'first')
    const run = (words: string[], more = {}) => {
      const args = ['.ci/main.mjs', ...words]
      const result = spawnSync(process.execPath, args, { cwd, env: { ...env, ...more }, encoding: 'utf8' })
      return { ...result, begun: [...result.stdout.matchAll(/^--- (\S+) begins/gm)].map(([, name]) => name) }
    }
    const recorded = (): Plan['passes'] => JSON.parse(readFileSync(join(cwd, '.ci/passes.json'), 'utf8'))
    return { commit: git('rev-parse', '--short=8', 'HEAD'), recorded, run, write }
  }

  it('runs the oldest pieces that fit, records only passes, and continues with the others', (t) => {
    const { commit, recorded, run } = project(t, {
      pieces: ['recent', 'old', 'long', 'fails', 'new'].map((name) => ({
        name,
        command: name === 'fails' ? 'echo "seed $SEED"; exit 1' : PASS,
      })),
      passes: { recent: pass('2026-03-01'), old: pass('2026-02-01'), long: pass('2026-01-01', 31 * 60) },
    })
    const first = run(['--oldest', '30'])
    assert.deepEqual(first.begun, ['fails', 'new', 'old', 'recent'])
    assert.equal(first.status, 1)
    assert.match(first.stdout, /\n3 passed, 1 failed, 0 skipped\n$/)
    const seed = /^seed (\d+)$/m.exec(first.stdout)?.[1]
    assert.ok(first.stdout.includes(`To repeat: SEED=${seed} .ci/run fails`), first.stdout)
    const commits = Object.entries(recorded()).map(([name, each]) => `${name} ${each.commit}`)
    assert.deepEqual(commits, ['long 00000000', `new ${commit}`, `old ${commit}`, `recent ${commit}`])

    const second = run(['--oldest', '40'])
    assert.deepEqual(second.begun.slice(0, 2), ['fails', 'long'])
    assert.ok(!second.stdout.includes(`seed ${seed}\n`))
    assert.match(run(['fails'], { SEED: '7' }).stdout, /^seed 7$/m)
  })

  it('records no pass of changed files, and fails if no piece fits or a piece runs no test', (t) => {
    const pieces = [
      { name: 'good', command: PASS },
      { name: 'empty', command: 'true' },
      { name: 'edits', command: `touch untracked.ts; ${PASS}` },
    ]
    const { recorded, run } = project(t, { pieces })
    assert.equal(run(['--oldest', '1']).status, 1)
    assert.equal(run(['empty']).status, 1)
    assert.equal(run(['edits']).status, 0)
    assert.equal(run(['good']).status, 0)
    assert.deepEqual(recorded(), {})
  })

  it('leaves a step out only while its files are as at the last pass of its piece', (t) => {
    const { run, write } = project(t, {
      stages: [[[{ name: 'short', command: PASS, unlessPassed: { piece: 'full', paths: ['page*'] } }]]],
      pieces: [{ name: 'full', command: PASS }],
      passes: { full: pass('2026-01-01') },
    })
    assert.deepEqual(run(['--all']).begun, ['short', 'full'])
    write('other.ts', '')
    assert.deepEqual(run([]).begun, [])
    write('page.ts', '')
    assert.deepEqual(run([]).begun, ['short'])
  })

  it('refuses wrong arguments and a damaged file of passes, with the cause', (t) => {
    const { run, write } = project(t, { pieces: [{ name: 'good', command: PASS }] })
    const refusal = (...words: string[]) => {
      const { status, stderr, stdout } = run(words)
      assert.deepEqual({ status, stdout }, { status: 2, stdout: '' })
      return stderr
    }
    assert.match(refusal('--oldest', '1h'), /must be a number of minutes, got 1h/)
    assert.match(refusal('god'), /no step or piece god. Names: good/)
    write('.ci/passes.json', '{\n<<<<<<< HEAD\n}')
    assert.match(refusal('good'), /Cannot read .ci.passes.json: .* keep the later line/s)
    write('.ci/passes.json', '{ "good": {} }')
    assert.match(refusal('good'), /good must have commit, date and seconds/)
  })
})
