import { execFileSync } from 'node:child_process'
import {
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import type { Mount } from './container.ts'
import type { Variables } from './programs.ts'

/** All programs besides Node.js and npm. Debian's slim images have these, and no curl, git or compiler. */
const PROGRAMS = [
  'sh',
  'env',
  'cat',
  'chmod',
  'date',
  'install',
  'kill',
  'ln',
  'mkdir',
  'mv',
  'sleep',
  'touch',
]

export const NPM = '/usr/local/lib/node_modules/npm'

export const BASE_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Read before the test replaces them for itself. */
const namesOfMachine = ['/etc/hosts', '/etc/resolv.conf'].map((path) => [path, readFileSync(path)] as const)

/**
 * Fills a folder with a stand-in for the image `node`: Node.js, npm and the libraries of this machine, a few
 * programs, and the user node.
 * @returns the mounts that a container with this root needs
 */
export function makeBaseImage(root: string): Mount[] {
  for (const folder of ['usr/bin', 'usr/local/bin', 'etc', 'root', 'home/node'])
    mkdirSync(join(root, folder), { recursive: true })
  mkdirSync(join(root, 'tmp'))
  execFileSync('chmod', ['1777', join(root, 'tmp')])
  chownSync(join(root, 'home/node'), 1000, 1000)
  symlinkSync('usr/bin', join(root, 'bin'))
  for (const name of PROGRAMS) copyFileSync(programPath(name), join(root, 'usr/bin', name))
  symlinkSync(`${NPM}/bin/npm-cli.js`, join(root, 'usr/local/bin/npm'))
  const users = 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\n'
  writeFileSync(join(root, 'etc/passwd'), users)
  writeFileSync(join(root, 'etc/group'), 'root:x:0:\nnode:x:1000:\n')
  writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files dns\n')
  const libraries = ['/lib', '/lib64', '/usr/lib', '/usr/lib64'].filter((path) => existsSync(path))
  return [
    ...libraries.map((path) => ({ source: path, target: path })),
    { source: process.execPath, target: '/usr/local/bin/node' },
    { source: dirname(dirname(programPath('npm'))), target: NPM },
  ].map((mount) => ({ ...mount, isReadOnly: true }))
}

/** What npm needs in a container to reach the registry of this machine. */
export function registryAccess(folder: string): { mounts: Mount[]; env: Variables } {
  const mounts = namesOfMachine.map(([target, content], index) => {
    const source = join(folder, `names-${index}`)
    writeFileSync(source, content)
    return { source, target, isReadOnly: true }
  })
  const registry = execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim()
  const env = { npm_config_registry: registry, npm_config_update_notifier: 'false' }
  const source = process.env.npm_config_cafile ?? process.env.NODE_EXTRA_CA_CERTS
  if (!source) return { mounts, env }
  const target = '/etc/registry-ca.pem'
  return {
    mounts: [...mounts, { source, target, isReadOnly: true }],
    env: { ...env, NODE_EXTRA_CA_CERTS: target },
  }
}

function programPath(name: string): string {
  const paths = (process.env.PATH ?? '').split(':').map((folder) => join(folder, name))
  const path = paths.find((each) => existsSync(each))
  if (path === undefined) throw new Error(`missing ${name}`)
  return realpathSync(path)
}
