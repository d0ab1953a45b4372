import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { runTool } from '../harness/run-tool.ts'

/**
 * Builds the engine from its source in `folder`.
 * @param cacheDir keeps the result for later runs with the same source and compiler
 */
export async function rebuiltEngine(folder: string, cacheDir: string = folder): Promise<Buffer<ArrayBuffer>> {
  const sources = readdirSync('engine/src', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.rs'))
    .map((name) => join('engine/src', name))
  const hash = createHash('sha256').update(await runTool('rustc', ['-vV'], 'engine'))
  for (const file of ['scripts/engine.mjs', 'engine/Cargo.toml', 'engine/Cargo.lock', ...sources.sort()])
    hash.update(`\n${file}\n`).update(readFileSync(file))
  const cached = join(cacheDir, `raft-${hash.digest('hex')}.wasm`)
  if (!existsSync(cached)) {
    await runTool(process.execPath, ['scripts/engine.mjs', folder], '.')
    mkdirSync(cacheDir, { recursive: true })
    copyFileSync(join(folder, 'raft.wasm'), `${cached}.${process.pid}`)
    renameSync(`${cached}.${process.pid}`, cached)
  }
  return readFileSync(cached)
}
