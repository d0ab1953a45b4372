// Finds the programs that a run requires.
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

/** The Debian package of each program. */
const packages = {
  unshare: 'util-linux',
  setpriv: 'util-linux',
  ip: 'iproute2',
  hostname: 'hostname',
  tar: 'tar',
  java: 'openjdk-17-jdk-headless',
  javac: 'openjdk-17-jdk-headless',
  mvn: 'maven',
  go: 'golang-go',
  php: 'php-cli and php-stomp',
  initdb: 'postgresql',
  postgres: 'postgresql',
  psql: 'postgresql-client',
  mariadbd: 'mariadb-server-core',
  'mariadb-install-db': 'mariadb-server-core',
  mariadb: 'mariadb-client-core',
}

/** Debian has one folder per version of PostgreSQL, outside of PATH. */
const POSTGRES = '/usr/lib/postgresql'

/** @returns undefined if the program is not installed */
export function pathOf(tool) {
  const versions = existsSync(POSTGRES) ? readdirSync(POSTGRES).sort((a, b) => b - a) : []
  const folders = [
    ...(process.env.PATH ?? '').split(':').filter(Boolean),
    ...['/usr/sbin', '/sbin', ...versions.map((version) => join(POSTGRES, version, 'bin'))],
  ]
  return folders.map((folder) => join(folder, tool)).find(existsSync)
}

/** @throws Error that names all missing programs */
export function requireTools(tools) {
  if (process.platform !== 'linux') throw new Error(`The run requires Linux. This is ${process.platform}.`)
  const missing = tools.filter((tool) => pathOf(tool) === undefined)
  if (missing.length > 0)
    throw new Error(`Missing: ${missing.map((tool) => `${tool} (Debian: ${packages[tool]})`).join(', ')}`)
}
