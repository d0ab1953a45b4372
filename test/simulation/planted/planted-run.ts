import { spawn } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type PlantedBug, plantedBugs } from './planted-bugs.ts'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))

const FAILURE = /^not ok \w+, seed (\d+): (.*)/m

interface Result {
  readonly isFound: boolean
  readonly text: string
}

/** Whether the copy needs this file of `dist/`. */
const isPart = (path: string): boolean =>
  !/\/dist\/(program|entry-points|types|bench|examples|admin|nestjs|scripts|test\/(?!simulation))/.test(
    path,
  ) && !/\.(map|d\.ts)$/.test(path)

/**
 * Puts each bug in a copy of the built program and runs the simulation that must find it.
 * @returns how many bugs were found (`passed`) and not found (`failed`)
 */
export async function findPlantedBugs(
  print: (line: string) => void,
  only = '',
): Promise<{ passed: number; failed: number }> {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-planted-'))
  let passed = 0
  let failed = 0
  try {
    cpSync(join(ROOT, 'dist'), join(dir, 'dist'), {
      recursive: true,
      filter: (path) => isPart(path.replaceAll('\\', '/')),
    })
    cpSync(join(ROOT, 'package.json'), join(dir, 'package.json'))
    symlinkSync(join(ROOT, 'node_modules'), join(dir, 'node_modules'), 'junction')
    const bugs = plantedBugs.filter(({ name }) => name.includes(only))
    for (const bug of bugs) {
      const misfit = misfitOf(bug)
      const result = misfit === undefined ? await tryOne(bug, dir) : { isFound: false, text: misfit }
      print(`${result.isFound ? 'ok' : 'not ok'} planted: ${bug.name}: ${result.text}`)
      if (result.isFound) passed++
      else failed++
    }
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
  return { passed, failed }
}

/** Returns why the bug cannot be put into the built program, or undefined if it can. */
export function misfitOf({ file, find }: PlantedBug): string | undefined {
  if (readFileSync(join(ROOT, 'dist', file), 'utf8').split(find).length === 2) return undefined
  return `planted-bugs.ts is outdated: dist/${file} must contain this text once: ${find}`
}

async function tryOne(
  { cell = '', file, find, replace, part, seed: known = 0 }: PlantedBug,
  dir: string,
): Promise<Result> {
  const path = join(dir, 'dist', file)
  const sound = readFileSync(path, 'utf8')
  writeFileSync(
    path,
    sound.replace(find, () => replace),
  )
  try {
    const run = (...args: string[]): Promise<string> =>
      outputOf(join(dir, 'dist/test/simulation/run.js'), ['--only', part, '--cell', cell, '--first', ...args])
    const first = await run('--seed', String(known), '--count', '1')
    const output = FAILURE.test(first) ? first : await run()
    const [, seed, reason] = output.match(FAILURE) ?? []
    if (seed === undefined) return { isFound: false, text: `not found: ${output.slice(-500)}` }
    return { isFound: true, text: `found by seed ${seed}: ${reason?.slice(0, 160)}` }
  } finally {
    writeFileSync(path, sound)
  }
}

/** Runs a program with this version of Node.js. */
function outputOf(program: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [...process.execArgv, program, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const chunks: Buffer[] = []
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => chunks.push(chunk))
    child.once('error', reject)
    child.once('close', () => resolve(Buffer.concat(chunks).toString()))
  })
}
