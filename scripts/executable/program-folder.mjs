// The folder that the executable unpacks: dist/program with the packages of package.json and all licences.
import {
  copyFileSync,
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join, sep } from 'node:path'
import { licencesOf } from '../licences.mjs'
import { npm } from './node-binaries.mjs'

/** Files of packages that no program loads. Each start reads all other files. */
const UNUSED =
  /\.(md|map|[cm]?ts)$|\/\.|(^|\/)node_modules\/(@[^/]+\/)?[^/]+\/(tests?|docs|benchmarks?|examples?)\//

/** The files with which a process or a thread begins. */
const ENTRIES = ['main.js', 'api-worker.js']

/** Creates `work/program` without code caches, and returns its path. */
export function programFolder({ target, work, nodeLicence }) {
  const folder = join(work, 'program')
  cpSync('dist/program', folder, { recursive: true, filter: (path) => !path.endsWith('.cache') })
  const packages = installPackages(target, work)
  const own = ['LICENSE', 'NOTICE', 'dist/program/LICENSES.txt', 'dist/program/dashboard/LICENSES.txt']
  const texts = [...own, nodeLicence].map((file) => readFileSync(file, 'utf8'))
  writeFileSync(join(folder, 'LICENSES.txt'), [...texts, licencesOf(packages)].join('\n----\n\n'))
  for (const file of filesIn(join(work, 'node_modules')))
    if (UNUSED.test(`node_modules/${file}`)) rmSync(join(work, 'node_modules', file))
  renameSync(join(work, 'node_modules'), join(folder, 'node_modules'))
  copyFileSync(new URL('own-packages.cjs', import.meta.url), join(folder, 'own-packages.cjs'))
  for (const entry of ENTRIES) {
    const code = readFileSync(join(folder, entry), 'utf8').replace(/^#!.*/, '')
    writeFileSync(join(folder, entry), `require('./own-packages.cjs');${code}`)
  }
  return folder
}

/** Returns relative paths with `/`, sorted. */
export function filesIn(folder) {
  return readdirSync(folder, { recursive: true })
    .filter((path) => statSync(join(folder, path)).isFile())
    .map((path) => path.replaceAll(sep, '/'))
    .sort()
}

/** Installs the locked versions with the native modules of a target, and returns their folders. */
function installPackages(target, work) {
  const [os, cpu] = target.split('-')
  for (const file of ['package.json', 'package-lock.json']) copyFileSync(file, join(work, file))
  const system = [`--os=${os}`, `--cpu=${cpu}`, ...(os === 'linux' ? ['--libc=glibc'] : [])]
  npm(['ci', '--omit=dev', '--no-bin-links', '--no-audit', '--no-fund', ...system], work)
  const { packages } = JSON.parse(readFileSync(join(work, 'node_modules/.package-lock.json'), 'utf8'))
  // npm leaves an optional package out if its download fails
  const missing = Object.entries(JSON.parse(readFileSync('package-lock.json', 'utf8')).packages).find(
    ([path, each]) =>
      !each.dev && each.os?.includes(os) && each.cpu?.includes(cpu) && !/musl/.test(path) && !packages[path],
  )
  if (missing) throw new Error(`npm could not install ${missing[0]}`)
  return Object.keys(packages).map((path) => join(work, path))
}
