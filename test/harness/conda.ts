import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { runTool } from './run-tool.ts'

/** Where the programs from conda-forge are installed. */
export const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'ternmq-ci')

/** Installs `name=version` from conda-forge with micromamba, unless the folder has it. */
export async function installFromConda(wanted: string, folder: string): Promise<void> {
  const stamp = join(folder, 'installed')
  if (existsSync(stamp)) return
  await rm(folder, { recursive: true, force: true })
  await mkdir(CACHE, { recursive: true })
  await runTool('micromamba', ['create', '-q', '-y', '-p', folder, '-c', 'conda-forge', wanted], CACHE)
  await writeFile(stamp, '')
}
