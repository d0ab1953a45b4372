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
 * @param isShort runs only the first bug of each part. The others must still fit the program
 * @returns how many bugs were found (`passed`) and not found (`failed`)
 */
export async function findPlantedBugs(
  print: (line: string) => void,
  only = '',
  isShort = false,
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
      const isRun = !isShort || bug === bugs.find(({ part }) => part === bug.part)
      const result = outdatedResult(bug, dir) ?? (isRun ? await tryOne(bug, dir) : undefined)
      if (!result) continue
      print(`${result.isFound ? 'ok' : 'not ok'} planted: ${bug.name}: ${result.text}`)
      if (result.isFound) passed++
      else failed++
    }
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
  return { passed, failed }
}

function outdatedResult({ file, find }: PlantedBug, dir: string): Result | undefined {
  if (readFileSync(join(dir, 'dist', file), 'utf8').split(find).length === 2) return undefined
  return {
    isFound: false,
    text: `planted-bugs.ts is outdated: dist/${file} must contain this text once: ${find}`,
  }
}

async function tryOne(
  { cell = '', file, find, replace, part, seed: known }: PlantedBug,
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
    const advice = output === first ? '' : ' (write it into planted-bugs.ts, which saves the search)'
    return { isFound: true, text: `found by seed ${seed}${advice}: ${reason?.slice(0, 160)}` }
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
