// Sets the variables that all steps get.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

export function prepareEnvironment() {
  useCache()
  leaveCertificatesToNpm()
  // see scripts/build.mjs
  process.env.CI_BUILT = process.cwd()
}

/** Installed tools are kept outside of the clone, until their installer changes. */
function useCache() {
  const { env } = process
  const version = createHash('sha256').update(readFileSync('.ci/install-tools')).digest('hex').slice(0, 12)
  env.CI_CACHE = join(env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'ternmq-ci')
  env.CI_TOOLS = join(env.CI_CACHE, `tools-${version}`)
  env.PATH = `${env.PATH}:${env.CI_TOOLS}/bin`
  // Maven ends before the optimizing compiler pays off
  env.MAVEN_OPTS = `-XX:TieredStopAtLevel=1 ${env.MAVEN_OPTS ?? ''}`
}

/**
 * Each Node.js process parses NODE_EXTRA_CA_CERTS at its start, which can take longer than the rest of a
 * command. Only npm reaches other machines, and it ignores the variable if it has a `cafile`.
 */
function leaveCertificatesToNpm() {
  const cafile = execFileSync('npm', ['config', 'get', 'cafile'], { encoding: 'utf8' }).trim()
  if (!existsSync(cafile)) return
  // for steps with another home folder
  process.env.npm_config_cafile = cafile
  delete process.env.NODE_EXTRA_CA_CERTS
}
