// The script in the single executable. Node.js loads native modules and threads only from files, so it
// unpacks the program, and runs that (docs/decisions/0067-the-executable-unpacks-itself.md).
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { getAsset, getRawAsset } from 'node:sea'
import { messageOf } from '../../base/errors.ts'
import { cacheFolderCandidates, fillFirstUsableFolder } from './cache-folder.ts'
import { type Archive, unpack } from './unpack.ts'

const folder = unpackProgram()
if (folder === undefined) process.exitCode = 1
else if (process.argv[2] === '--licenses') process.stdout.write(readFileSync(join(folder, 'LICENSES.txt')))
else createRequire(join(folder, 'main.js'))('./main.js')

/** Unpacks the program and returns its folder. On failure, prints the reason and returns undefined. */
function unpackProgram(): string | undefined {
  const { name, files }: { name: string; files: Archive['files'] } = JSON.parse(getAsset('index', 'utf8'))
  const archive = { files, content: Buffer.from(getRawAsset('content') as ArrayBuffer) }
  try {
    return fillFirstUsableFolder(cacheFolderCandidates(process.env), name, (path) => unpack(archive, path))
  } catch (error) {
    process.stderr.write(`ternmq: ${messageOf(error)}\n`)
    return undefined
  }
}
