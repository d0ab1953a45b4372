import { cpSync, existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Mount } from './container.ts'
import { run, type Variables } from './programs.ts'
import type { Scene } from './scene.ts'

/** `installed` is the state after `npm ci`. */
export type CloneState = 'fresh' | 'installed'

/** Where the terminals of a machine begin, and what its container needs for that. */
export interface WorkFolder {
  readonly path: string
  readonly mounts: readonly Mount[]
  readonly env: Variables
}

const PATH = '/root/ternmq'

/** Copies the files of this clone to a machine. An installed clone gets the present packages and build, which saves minutes. */
export async function makeClone(scene: Scene, root: string, state: CloneState): Promise<WorkFolder> {
  const files = await run(['git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard'])
  for (const file of files.split('\0').filter((each) => existsSync(each)))
    cpSync(file, join(root, PATH, file))
  if (state === 'fresh') return { path: PATH, mounts: [], env: {} }
  cpSync(join(scene.packageDir, 'dist'), join(root, PATH, 'dist'), { recursive: true })
  return {
    path: PATH,
    mounts: [{ source: resolve('node_modules'), target: `${PATH}/node_modules`, isReadOnly: true }],
    // `npx ternmq` runs the script `prepare`, which would build the rest of dist/
    env: { CI_BUILT: PATH },
  }
}
